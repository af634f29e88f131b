// Special case: the response is still being sent after the handler has returned, and the lock is held until it ends.
import { Socket } from 'node:net';
import type { ExecutionContext } from '@nestjs/common';
import { isEventStream, sendsOwnResponse } from '../../framework/reflection/nest-metadata.js';
import { closeOf } from '../../framework/transports/connection-close.js';
import { responseOf, type NodeResponse } from '../../framework/transports/http.transport.js';
import { isNodeStream, streamOf, type ResultStream } from '../call/result-stream.js';
import { watchStream } from '../call/stream-watch.js';
import { chainEndOf, isDeferredWork } from '../compat/deferred-work.js';
import type { LockedMethod } from '../method/locked-method.js';

/** Who writes an HTTP response: Nest, the method itself through `@Res()`, or Nest's stream of server-sent events. */
type ResponseSender = 'nest' | 'method' | 'events';

/** Performance: caches who writes each handler's responses, so that requests do not read Nest's metadata again. */
const senders = new WeakMap<LockedMethod, ResponseSender>();

/** Caches one promise per response, so that all locks of a request share one `finish` listener, as in `closeOf()`. */
const finishes = new WeakMap<NodeResponse, Promise<void>>();

/**
 * Returns a promise for the end of the response, if the lock must be held until then. That applies when:
 *
 * - the handler's result, `value`, is a stream. Outside HTTP, the stream alone decides, as in a direct call.
 * - `value` is code that ts-rest or oRPC will run later.
 * - the handler writes the response itself.
 *
 * The promise also resolves if the client disconnects. Returns `undefined` for a response that is sent at once, and
 * with `until: 'return'`.
 */
export function responseEnd(
  execution: ExecutionContext,
  method: LockedMethod,
  value: unknown,
): Promise<unknown> | undefined {
  if (method.policy.until === 'return') return undefined;

  const response = responseOf(execution);
  if (response === undefined) return overOf(method, streamOf(method, value));
  if (response.writableEnded) return undefined;

  // ts-rest and oRPC run the returned work in an interceptor, which continues if the client disconnects. So after a
  // disconnect, also wait for the handler's interceptors to finish.
  if (isDeferredWork(value)) {
    return Promise.race([finishOf(response), Promise.all([disconnectOf(response), chainEndOf(execution)])]);
  }
  if (response.destroyed) return undefined;

  const sender = senderOf(execution, method);
  const isWrittenByMethod = sender === 'method' || (sender === 'nest' && response.headersSent);
  if (!isSentInPieces(value) && !isWrittenByMethod) return undefined;

  return endOf(response).then(() => closeAfterResponse(method, value));
}

/** Returns a promise for the end of the response, if a failed handler had already started to write it. */
export function responseEndAfterError(execution: ExecutionContext, method: LockedMethod): Promise<unknown> | undefined {
  const hasBegun = responseOf(execution)?.headersSent === true;
  return hasBegun ? responseEnd(execution, method, undefined) : undefined;
}

/** Returns a promise for the end of the HTTP response if the request has no real socket, as in a serverless app. */
export function serverlessResponseEnd(execution: ExecutionContext): Promise<unknown> | undefined {
  const response = responseOf(execution);
  if (response === undefined) return undefined;

  const { socket } = execution.switchToHttp().getRequest<{ readonly socket?: unknown }>();
  return socket instanceof Socket ? undefined : endOf(response);
}

function overOf(method: LockedMethod, stream: ResultStream | undefined): Promise<void> | undefined {
  return stream && new Promise((resolve) => watchStream(method, stream, resolve));
}

/**
 * If the handler's stream is destroyed but not closed yet, returns a promise for its end. That happens after a
 * disconnect, while the stream's source still works on a chunk or cleans up. Any other stream needs no wait, because
 * nothing reads it after the response.
 */
function closeAfterResponse(method: LockedMethod, value: unknown): Promise<void> | undefined {
  const stream = streamOf(method, value);
  const isClosing = stream !== undefined && isNodeStream(stream) && stream.destroyed === true && !stream.closed;
  return isClosing ? overOf(method, stream) : undefined;
}

function endOf(response: NodeResponse): Promise<unknown> {
  return Promise.race([finishOf(response), disconnectOf(response)]);
}

/** Only a real server emits `close`. A serverless-express 5.0 response ends with `finish`. */
function finishOf(response: NodeResponse): Promise<void> {
  return finishes.getOrInsertComputed(response, () => new Promise((resolve) => void response.once('finish', resolve)));
}

function disconnectOf(response: NodeResponse): Promise<void> {
  return (response.destroyed ?? response.stream?.destroyed) === true ? Promise.resolve() : closeOf(response);
}

function senderOf(execution: ExecutionContext, method: LockedMethod): ResponseSender {
  const cached = senders.get(method);
  if (cached !== undefined) return cached;

  const sender = readSender(execution, method.propertyKey);
  senders.set(method, sender);
  return sender;
}

function readSender(execution: ExecutionContext, name: string | symbol): ResponseSender {
  if (isEventStream(execution.getHandler())) return 'events';
  return sendsOwnResponse(execution.getClass(), name) ? 'method' : 'nest';
}

/** The members that identify a Nest, Node or web stream. `instanceof` would fail if a package is installed twice. */
type StreamLike = Readonly<Partial<Record<'getStream' | 'getReader' | 'pipe' | symbol, unknown>>> & {
  readonly body?: { readonly getReader?: unknown } | null;
};

/**
 * True for a result that is sent in chunks: a stream, a Fetch API `Response` or an async iterable. For the last two,
 * only the end of the HTTP response shows that they are finished.
 */
function isSentInPieces(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;

  const { getStream, getReader, pipe, body, [Symbol.asyncIterator]: iterate } = value as StreamLike;
  return (
    typeof getStream === 'function' ||
    typeof getReader === 'function' ||
    typeof pipe === 'function' ||
    typeof body?.getReader === 'function' ||
    typeof iterate === 'function'
  );
}
