import { EventEmitter } from 'node:events';
import type { ExecutionContext } from '@nestjs/common';
import { grpcCallOf } from './grpc-call.js';
import { transportOf } from './transports.js';

type Listener = (...args: unknown[]) => void;

/** The events that a connection emits when its client disconnects, with each event's arguments. */
type LastEvents = Readonly<Record<string, readonly unknown[]>>;

/** The members of Node's `IncomingMessage` that are read here. A serverless adapter's request may lack any of them. */
interface Request {
  readonly aborted?: boolean;
  readonly errored?: Error | null;
  readonly socket?: { readonly destroyed?: boolean };
}

const OF_NODE: LastEvents = { close: [] };
const OF_GRPC: LastEvents = { cancelled: [], close: [] };
/** 1006 is the close code for a connection that ended without a close frame. The socket keeps the real code private. */
const OF_WEBSOCKET: LastEvents = { close: [1006, Buffer.alloc(0)] };
/** No `close` here: on a Socket.IO socket, any other event is one of the app's own messages, even one named `close`. */
const OF_SOCKET_IO: LastEvents = { disconnecting: ['transport close'], disconnect: ['transport close'] };

/** The emitters that are already patched. A request with several locks calls `replayMissedClose()` once for each. */
const replaying = new WeakSet<EventEmitter>();

/**
 * Call this if a client has disconnected while its request waited for a lock. The handler then starts after the
 * connection has emitted `close`. A handler that waits for that event, as a long poll does, would hold its lock
 * forever. So this makes the connection replay its closing events to each listener that is added later.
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
  // Only replay the request's events if it was aborted. A request whose body was read completely emits `close` at that
  // point, so the handler would have missed that event even without a lock.
  if (request?.aborted !== true) return;
  replay(request, { ...OF_NODE, aborted: [], ...(request.errored && { error: [request.errored] }) });
}

/**
 * Patches the emitter so that each new listener for one of the `events` is called once, in a microtask.
 *
 * Node's `newListener` event cannot be used for this, because Socket.IO throws if it is emitted. `once()` needs no
 * patch, because it calls `on()`.
 */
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

/**
 * Calls the listener, unless it has been removed. Removes it first, so that it does not run a second time if the real
 * event is still to come.
 */
function callOnce(emitter: EventEmitter, event: string, listener: Listener, args: readonly unknown[]): void {
  if (!emitter.rawListeners(event).includes(listener)) return;

  emitter.off(event, listener);
  listener.call(emitter, ...args);
}
