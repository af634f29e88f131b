import { finished, Stream, type Writable } from 'node:stream';
import type { LockedMethod } from '../locked-method.js';
import { EVENT_STREAM, parametersOf, PASSTHROUGH } from '../../nest/nest-metadata.js';
import { responseOf } from '../../nest/transports/http.transport.js';
import type { Execution } from './intercepted-call.js';

/** The number of `@Res()` among the parameters. Source: RouteParamtypes of @nestjs/common. */
const RESPONSE = '1';

/**
 * Resolves when the answer of a handler has ended, or its client has disconnected, if that may be long after the handler
 * has returned `value`: a stream, work for an interceptor, or nothing because it answers by itself. `undefined` when the
 * answer is sent at once. Without an HTTP response, only a Node stream shows its own end.
 */
export function responseEnd(execution: Execution, method: LockedMethod, value: unknown): Promise<void> | undefined {
  const response = responseOf(execution);
  if (response === undefined) return value instanceof Stream ? endOf(value) : undefined;
  if (response.writableEnded || response.destroyed) return undefined;
  const sender = (method.sender ??= senderOf(execution, method.propertyKey));
  const isLong = isStream(value) || isWork(value) || sender === 'method' || (sender === 'nest' && response.headersSent);
  return isLong ? endOf(response) : undefined;
}

function endOf(stream: object): Promise<void> {
  return new Promise((resolve) => void finished(stream as Writable, () => resolve()));
}

/** The method answers by itself with `@Res()`. It may return long before, as when it pipes a stream. */
function senderOf(execution: Execution, name: string | symbol): LockedMethod['sender'] {
  if (Reflect.getMetadata(EVENT_STREAM, execution.getHandler()) === true) return 'events';
  const controller = execution.getClass();
  const hasResponse = parametersOf(controller, name).some(([kind]) => kind === RESPONSE);
  return hasResponse && Reflect.getMetadata(PASSTHROUGH, controller, name) !== true ? 'method' : 'nest';
}

/**
 * Whether a handler returned functions, which nobody can send: an interceptor calls them. A handler of ts-rest returns
 * one function, or an object with one for each route.
 */
function isWork(value: unknown): boolean {
  if (typeof value === 'function') return true;
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return false;
  const fields: unknown[] = Object.values(value);
  return fields.length > 0 && fields.every((field) => typeof field === 'function');
}

/** The methods of streams. Their classes are Nest's, Node's and the web's, and an app may have several copies of them. */
type StreamLike = Readonly<Partial<Record<'getStream' | 'getReader' | 'pipe' | symbol, unknown>>> & {
  readonly body?: { readonly getReader?: unknown } | null;
};

/** Whether Nest sends the value piece by piece. */
function isStream(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { getStream, getReader, pipe, body, [Symbol.asyncIterator]: iterate } = value as StreamLike;
  return [getStream, getReader, pipe, body?.getReader, iterate].some((method) => typeof method === 'function');
}
