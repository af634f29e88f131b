import { EventEmitter } from 'node:events';
import type { ExecutionContext } from '@nestjs/common';
import { transportOf } from './transports.js';

type Listener = (...args: unknown[]) => void;

/** What Node's request has. A serverless adapter may imitate only a part of it. */
type Request = EventEmitter & {
  readonly errored?: Error | null;
  readonly socket?: EventEmitter & { readonly destroyed?: boolean };
};

/** A request passes here once for each of its locks. */
const replaying = new WeakSet<EventEmitter>();

/**
 * Call this when a request gets its lock after its client has left. The handler then starts after the connection's last
 * events. A handler that waits for one of them, as a long poll does, would hold its lock for ever. So listeners that
 * come too late get the event anyway.
 */
export function replayMissedClose(execution: ExecutionContext): void {
  const connection = transportOf(execution)?.connectionOf(execution);
  if (connection?.destroyed !== true || !(connection instanceof EventEmitter)) return;

  replay(connection);

  const { req: request } = connection as { readonly req?: Request };
  if (request?.socket?.destroyed === true) replay(request.socket);
  // A request whose body was read has closed long before, also without a lock. Only an aborted one has an error.
  if (request?.errored) replay(request, request.errored);
}

function replay(emitter: EventEmitter, error?: Error): void {
  if (replaying.has(emitter)) return;
  replaying.add(emitter);

  emitter.on('newListener', (event: unknown, listener: Listener) => {
    // Node only adds the listener after this event.
    if (event === 'close') queueMicrotask(() => callOnce(emitter, event, listener));
    else if (event === 'error' && error !== undefined) queueMicrotask(() => callOnce(emitter, event, listener, error));
  });
}

/** Removes the listener first, because Node may not have emitted the real event yet. */
function callOnce(emitter: EventEmitter, event: string, listener: Listener, ...args: unknown[]): void {
  if (!emitter.listeners(event).includes(listener)) return;

  emitter.off(event, listener);
  listener.apply(emitter, args);
}
