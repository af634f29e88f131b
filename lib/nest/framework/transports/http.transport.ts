import { STATUS_CODES } from 'node:http';
import { HttpException, type ArgumentsHost, type ExecutionContext } from '@nestjs/common';
import { METHOD_METADATA, PATH_METADATA } from '@nestjs/common/constants.js';
import { BaseExceptionFilter } from '@nestjs/core';
import type { RedisLockError } from '../../../api/errors/redis-lock.error.js';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { HEADERS, parameterNamesIn, PAYLOAD, QUERY, ROUTE_PARAMS } from '../reflection/nest-metadata.js';
import { responseFor, tagAsLockError } from './error-responses.js';
import type { Closable, KeyRoot, Transport } from './transport.interface.js';

/** What the responses of Express and Node have in common. */
export interface NodeResponse extends Closable {
  readonly statusCode: number;
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  once(event: 'close' | 'finish', listener: () => void): unknown;
  setHeader(name: string, value: string): unknown;
}

/** An Express or Fastify response. Fastify keeps Node's response as `raw`. */
export type HttpResponse = (Partial<NodeResponse> & { readonly raw?: NodeResponse }) | null | undefined;

/**
 * The request fields that a key can use. `LockKeyContext` declares them, and the compiler requires the same fields in
 * `keyRoots` and in `withRequest()`.
 */
export type RequestField = Exclude<
  keyof LockKeyContext,
  'transport' | 'args' | 'target' | 'execution' | 'request' | 'data'
>;

export const http: Transport = {
  name: 'http',
  handlerMarks: [PATH_METADATA, METHOD_METADATA],
  keyRoots: {
    params: { parameter: ROUTE_PARAMS, namesIn: paramsOf },
    query: { parameter: QUERY, isFromClient: true },
    body: { parameter: PAYLOAD, isFromClient: true },
    user: {},
    headers: { parameter: HEADERS, isFromClient: true },
    ip: { isValue: true },
  } satisfies Record<RequestField, KeyRoot>,
  dataOf: () => undefined,
  connectionOf: responseOf,
  toException: toHttpException,
  respond(error, host, app) {
    const exception = toHttpException(error, host);
    const filter = app.filterFor(exception) ?? new BaseExceptionFilter(app.httpAdapter);
    return filter.catch(exception, host) as unknown;
  },
};

/** Express has the route's pattern in `route`, and Fastify in `routeOptions`. */
type RoutedRequest = { params?: object; route?: { path: string }; routeOptions?: { url?: string } };

/** The names of the route's parameters. Optional ones may be missing from the request, so the pattern is read too. */
function paramsOf(execution: ExecutionContext): readonly string[] {
  const { params = {}, route, routeOptions } = execution.switchToHttp().getRequest<RoutedRequest>();
  const path = String(route?.path ?? routeOptions?.url);
  return [...Object.keys(params), ...parameterNamesIn(path)];
}

/** Converts a lock error into an `HttpException`, and sets the `Retry-After` header if the error says when to retry. */
function toHttpException(error: RedisLockError, host: ArgumentsHost): HttpException {
  const { retryAfterMs = Infinity } = error as { readonly retryAfterMs?: number };
  const response = retryAfterMs === Infinity ? undefined : responseOf(host);
  if (response?.headersSent === false) {
    response.setHeader('Retry-After', String(Math.max(1, Math.ceil(retryAfterMs / 1_000))));
  }

  return httpExceptionOf(error);
}

export function httpExceptionOf(error: RedisLockError): HttpException {
  const { status, message } = responseFor(error);
  const body = { statusCode: status, error: STATUS_CODES[status], message, code: error.code };
  return tagAsLockError(error, new HttpException(body, status));
}

/**
 * Thrown when a client disconnects while its request waits for a lock. Nobody receives it. nginx logs such requests as
 * 499, and the separate status keeps them out of the metrics of real responses.
 */
export const CLIENT_GONE = new HttpException('The client closed the request.', 499);

export function nodeResponse(response: HttpResponse): NodeResponse | undefined {
  // Performance: Express is tested first. Its responses have no `raw`, so reading that would search their whole
  // prototype chain in each request.
  if (typeof response?.once === 'function') return response as NodeResponse;
  return typeof response?.raw?.once === 'function' ? response.raw : undefined;
}

/**
 * Returns Node's HTTP response, or `undefined` if the call is not an HTTP request. The context type is no proof: some
 * packages call handlers with the type `http` but without a response.
 */
export function responseOf(host: ArgumentsHost): NodeResponse | undefined {
  // Performance: each call of `switchToHttp()` creates three functions.
  return host.getType() === 'http' ? nodeResponse(host.getArgByIndex<HttpResponse>(1)) : undefined;
}
