import { EventEmitter } from 'node:events';
import type { ExecutionContext } from '@nestjs/common';
import { grpcCallOf } from './grpc-call.js';
import { transportOf } from './transports.js';

type Listener = (...args: unknown[]) => void;

/** The events by which a connection reports that its client has left, with their arguments. */
type LastEvents = Readonly<Record<string, readonly unknown[]>>;

/** What Node's request has. A serverless adapter may imitate only a part of it. */
interface Request {
  readonly aborted?: boolean;
  readonly errored?: Error | null;
  readonly socket?: { readonly destroyed?: boolean };
}

const OF_NODE: LastEvents = { close: [] };
const OF_GRPC: LastEvents = { cancelled: [], close: [] };
/** 1006 is the code for a connection that has ended without a close frame. The real code is not public. */
const OF_WEBSOCKET: LastEvents = { close: [1006, Buffer.alloc(0)] };
/** Any other event of such a socket is a message of the app, even `close`. */
const OF_SOCKET_IO: LastEvents = { disconnecting: ['transport close'], disconnect: ['transport close'] };

/** A request passes here once for each of its locks. */
const replaying = new WeakSet<EventEmitter>();

/**
 * Call this when a request gets its lock after its client has left. The handler then starts after the connection's last
 * events. A handler that waits for one of them, as a long poll does, would hold its lock for ever. So listeners that
 * come too late get the event anyway.
 */
export function replayMissedClose(execution: ExecutionContext): void {
  const call = grpcCallOf(execution);
  if (call !== undefined) {
    replay(call, OF_GRPC);
  } else if (execution.getType() === 'ws') {
    const client = execution.switchToWs().getClient<{ readonly connected?: unknown }>();
    replay(client, client.connected === false ? OF_SOCKET_IO : OF_WEBSOCKET);
  } else {
    replayOnNodeStreams(transportOf(execution)?.connectionOf(execution));
  }
}

/** @param connection - an HTTP response, or a socket. */
function replayOnNodeStreams(connection: object | undefined): void {
  replay(connection, OF_NODE);

  const { req: request } = (connection ?? {}) as { readonly req?: Request };
  if (request?.socket?.destroyed === true) replay(request.socket, OF_NODE);
  // A request whose body was read has closed long before, also without a lock.
  if (request?.aborted !== true) return;
  replay(request, { ...OF_NODE, aborted: [], ...(request.errored && { error: [request.errored] }) });
}

/** Node's `newListener` event is of no use here, because Socket.IO throws if it is emitted. `once()` calls `on()`. */
function replay(emitter: unknown, events: LastEvents): void {
  if (!isEmitter(emitter) || replaying.has(emitter)) return;
  replaying.add(emitter);

  for (const method of ['on', 'addListener', 'prependListener'] as const) {
    const add = emitter[method].bind(emitter);
    emitter[method] = (event: string, listener: Listener): EventEmitter => {
      const args = Object.hasOwn(events, event) ? events[event] : undefined;
      if (args !== undefined) queueMicrotask(() => callOnce(emitter, event, listener, args));
      return add(event, listener);
    };
  }
}

function isEmitter(value: unknown): value is EventEmitter {
  return value instanceof EventEmitter;
}

/** Removes the listener first, because the real event may not have been emitted yet. */
function callOnce(emitter: EventEmitter, event: string, listener: Listener, args: readonly unknown[]): void {
  if (!emitter.rawListeners(event).includes(listener)) return;

  emitter.off(event, listener);
  listener.call(emitter, ...args);
}
