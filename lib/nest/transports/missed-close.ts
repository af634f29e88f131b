import { EventEmitter } from 'node:events';
import type { ExecutionContext } from '@nestjs/common';
import { grpcCallOf } from './grpc-call.js';
import { transportOf } from './transports.js';

type Listener = (...args: unknown[]) => void;

/** What Node's request has. A serverless adapter may imitate only a part of it. */
interface Request {
  readonly aborted?: boolean;
  readonly errored?: Error | null;
  readonly socket?: { readonly destroyed?: boolean };
}

/** The events by which Node, gRPC and Socket.IO report that a client has left. */
const LAST_EVENTS = new Set<unknown>(['close', 'aborted', 'cancelled', 'disconnecting', 'disconnect']);

/** A request passes here once for each of its locks. */
const replaying = new WeakSet<EventEmitter>();

/**
 * Call this when a request gets its lock after its client has left. The handler then starts after the connection's last
 * events. A handler that waits for one of them, as a long poll does, would hold its lock for ever. So listeners that
 * come too late get the event anyway.
 */
export function replayMissedClose(execution: ExecutionContext): void {
  const connection =
    execution.getType() === 'ws'
      ? execution.switchToWs().getClient<unknown>()
      : (grpcCallOf(execution) ?? transportOf(execution)?.connectionOf(execution));
  replay(connection);

  const { req: request } = (connection ?? {}) as { readonly req?: Request };
  if (request?.socket?.destroyed === true) replay(request.socket);
  // A request whose body was read has closed long before, also without a lock.
  if (request?.aborted === true) replay(request, request.errored ?? undefined);
}

/** Node's `newListener` event is of no use here, because Socket.IO throws if it is emitted. `once()` calls `on()`. */
function replay(emitter: unknown, error?: Error): void {
  if (!isEmitter(emitter) || replaying.has(emitter)) return;
  replaying.add(emitter);

  const on = emitter.on.bind(emitter);
  const onAndReplay = (event: string, listener: Listener): EventEmitter => {
    if (LAST_EVENTS.has(event)) queueMicrotask(() => callOnce(emitter, event, listener));
    else if (event === 'error' && error !== undefined) queueMicrotask(() => callOnce(emitter, event, listener, error));
    return on(event, listener);
  };
  Object.assign(emitter, { on: onAndReplay, addListener: onAndReplay });
}

function isEmitter(value: unknown): value is EventEmitter {
  return value instanceof EventEmitter;
}

/** Removes the listener first, because the real event may not have been emitted yet. */
function callOnce(emitter: EventEmitter, event: string, listener: Listener, ...args: unknown[]): void {
  if (!emitter.rawListeners(event).includes(listener)) return;

  emitter.off(event, listener);
  listener.apply(emitter, args);
}
