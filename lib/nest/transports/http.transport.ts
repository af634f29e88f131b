import { STATUS_CODES } from 'node:http';
import { HttpException, type ArgumentsHost, type ExecutionContext } from '@nestjs/common';
import { BaseExceptionFilter } from '@nestjs/core';
import type { RedisLockError } from '../../errors/redis-lock.error.js';
import { METHOD, PATH, PAYLOAD } from '../nest-metadata.js';
import { responseFor, tagAsLockError } from './error-responses.js';
import type { Closable, Transport } from './transport.interface.js';

/** What the responses of Express and Node have in common. */
interface NodeResponse extends Closable {
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  setHeader(name: string, value: string): unknown;
}

/** Fastify keeps Node's response as `raw`. */
export type HttpResponse = (Partial<NodeResponse> & { readonly raw?: NodeResponse }) | null | undefined;

export const http: Transport = {
  name: 'http',
  handlerMarks: [PATH, METHOD],
  keyRoots: {
    params: { parameter: '5', namesIn: paramsOf },
    query: { parameter: '4', isFromClient: true },
    body: { parameter: PAYLOAD, isFromClient: true },
    user: {},
    headers: { parameter: '6', isFromClient: true },
    ip: { isValue: true },
  },
  dataOf: () => undefined,
  connectionOf: responseOf,
  toException: toHttpException,
  respond(error, host, app) {
    const exception = toHttpException(error, host);
    const filter = app.filterFor(exception) ?? new BaseExceptionFilter(app.httpAdapter);
    return filter.catch(exception, host) as unknown;
  },
};

/** A request as Express or Fastify makes it. */
type RoutedRequest = { params?: object; route?: { path: string }; routeOptions?: { url?: string } };

/** The parameters of the route. A client may leave out some, which are then missing in the request. */
function paramsOf(execution: ExecutionContext): readonly string[] {
  const { params = {}, route, routeOptions } = execution.switchToHttp().getRequest<RoutedRequest>();
  const path = String(route?.path ?? routeOptions?.url);
  return [...Object.keys(params), ...Array.from(path.matchAll(/[:*](\w+)/gu), ([, name = '']) => name)];
}

/** Also tells the client when to try again, if that is known. */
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
 * Thrown when the client disconnected while its request waited. Nobody reads it. nginx logs this as 499, and its own
 * status keeps it out of the counts of real answers.
 */
export const CLIENT_GONE = new HttpException('The client closed the request.', 499);

export function nodeResponse(response: HttpResponse): NodeResponse | undefined {
  // Express first: for a missing `raw`, JavaScript would search all prototypes of its response in each request.
  if (typeof response?.once === 'function') return response as NodeResponse;
  return typeof response?.raw?.once === 'function' ? response.raw : undefined;
}

/** The response to the HTTP client; `undefined` in a context that another package made and calls `http`. */
export function responseOf(host: ArgumentsHost): NodeResponse | undefined {
  return host.getType() === 'http' ? nodeResponse(host.switchToHttp().getResponse<HttpResponse>()) : undefined;
}
