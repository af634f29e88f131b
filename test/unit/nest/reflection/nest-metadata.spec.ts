import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import * as common from '@nestjs/common/constants.js';
import { RouteParamtypes } from '@nestjs/common/enums/route-paramtypes.enum.js';
import * as messages from '@nestjs/microservices/constants.js';
import { PatternHandler } from '@nestjs/microservices/enums/pattern-handler.enum.js';
import * as sockets from '@nestjs/websockets/constants.js';
import * as ours from '../../../../lib/nest/reflection/nest-metadata.js';

it.each<[keyof typeof ours, unknown]>([
  ['PATH', common.PATH_METADATA],
  ['METHOD', common.METHOD_METADATA],
  ['PASSTHROUGH', common.RESPONSE_PASSTHROUGH_METADATA],
  ['EVENT_STREAM', common.SSE_METADATA],
  ['PARAMETERS', common.ROUTE_ARGS_METADATA],
  ['REQUEST', String(RouteParamtypes.REQUEST)],
  ['RESPONSE', String(RouteParamtypes.RESPONSE)],
  ['PAYLOAD', String(RouteParamtypes.BODY)],
  ['QUERY', String(RouteParamtypes.QUERY)],
  ['ROUTE_PARAMS', String(RouteParamtypes.PARAM)],
  ['HEADERS', String(RouteParamtypes.HEADERS)],
  ['PIPES', common.PIPES_METADATA],
  ['INTERCEPTORS', common.INTERCEPTORS_METADATA],
  ['FILTERS', common.EXCEPTION_FILTERS_METADATA],
  ['CAUGHT_CLASSES', common.FILTER_CATCH_EXCEPTIONS],
  ['MESSAGE_PATTERN', messages.PATTERN_METADATA],
  ['MESSAGE_KIND', messages.PATTERN_HANDLER_METADATA],
  ['EVENT_HANDLER', PatternHandler.EVENT],
  ['GATEWAY', sockets.GATEWAY_METADATA],
  ['SOCKET_MESSAGE', sockets.MESSAGE_MAPPING_METADATA],
])('%s is the same as in the installed version of Nest', (name, value) => {
  expect(value).toBeDefined();
  expect(ours[name]).toBe(value);
});
