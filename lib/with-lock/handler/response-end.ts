import { finished, Stream, type Writable } from 'node:stream';
import { isEventStream, sendsOwnResponse } from '../../nest/nest-metadata.js';
import { responseOf } from '../../nest/transports/http.transport.js';
import type { LockedMethod, ResponseSender } from '../locked-method.js';
import type { Execution } from './intercepted-call.js';

/**
 * Some responses end long after the handler has returned `value`: it is a stream, or work for an interceptor, or the
 * handler writes the response itself. Outside of HTTP, only the end of a Node stream can be observed.
 *
 * @returns a promise that resolves when such a response has ended or its client has disconnected, or `undefined` if the
 *   response is sent at once.
 */
export function responseEnd(execution: Execution, method: LockedMethod, value: unknown): Promise<void> | undefined {
  const response = responseOf(execution);
  if (response === undefined) return value instanceof Stream ? endOf(value) : undefined;
  if (response.writableEnded || response.destroyed) return undefined;

  method.state.sender ??= senderOf(execution, method.propertyKey);
  const { sender } = method.state;
  const isWrittenByMethod = sender === 'method' || (sender === 'nest' && response.headersSent);
  const isSentLater = isStream(value) || isDeferredWork(value);
  return isSentLater || isWrittenByMethod ? endOf(response) : undefined;
}

function endOf(stream: object): Promise<void> {
  return new Promise((resolve) => {
    finished(stream as Writable, () => resolve());
  });
}

function senderOf(execution: Execution, name: string | symbol): ResponseSender {
  if (isEventStream(execution.getHandler())) return 'events';
  return sendsOwnResponse(execution.getClass(), name) ? 'method' : 'nest';
}

/**
 * Whether a handler returned functions. Those cannot be sent, so an interceptor must be going to call them. A handler
 * of ts-rest returns one function, or an object with one for each route.
 */
function isDeferredWork(value: unknown): boolean {
  if (typeof value === 'function') return true;
  if (typeof value !== 'object' || value === null) return false;

  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return false;

  const fields: unknown[] = Object.values(value);
  return fields.length > 0 && fields.every((field) => typeof field === 'function');
}

/** Streams are recognised by their methods. They come from Nest, Node or the web API, possibly in several copies. */
type StreamLike = Readonly<Partial<Record<'getStream' | 'getReader' | 'pipe' | symbol, unknown>>> & {
  readonly body?: { readonly getReader?: unknown } | null;
};

/** Whether Nest sends the value piece by piece. */
function isStream(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;

  const { getStream, getReader, pipe, body, [Symbol.asyncIterator]: iterate } = value as StreamLike;
  return [getStream, getReader, pipe, body?.getReader, iterate].some((method) => typeof method === 'function');
}
