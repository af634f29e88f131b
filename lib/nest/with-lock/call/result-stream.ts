// A method that returns a stream is still working while that stream is open. This file says which results are streams,
// and what a lost lock does to one. stream-watch.ts says when a stream is over.
import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import { addAbortSignal, type Duplex } from 'node:stream';
import { ReadableStream, WritableStream } from 'node:stream/web';
import { StreamableFile } from '@nestjs/common';
import type { LockHandle } from '../../../locks/engine/holder/lock-handle.js';
import { listenForAbort, stopListening } from '../../../util/abort-listeners.js';
import { ignoreFailure } from '../../framework/reflection/thenable.js';
import type { LockedMethod } from '../method/locked-method.js';

/**
 * A stream of Node, or of a package such as readable-stream, streamx or minipass. Each has only some of the members.
 */
export type NodeStream = EventEmitter & Partial<Omit<Duplex, keyof EventEmitter>>;

export type ResultStream = NodeStream | ReadableStream | WritableStream;

/** Returns the stream for which the method keeps its lock, if `result` is one. */
export function streamOf({ policy }: LockedMethod, result: unknown): ResultStream | undefined {
  if (typeof result !== 'object' || result === null || policy.until === 'return') return undefined;
  // Performance: most results are arrays or plain objects, so skip the four `instanceof` checks for them.
  if (Array.isArray(result) || Object.getPrototypeOf(result) === Object.prototype) return undefined;

  const value: unknown = result instanceof StreamableFile ? result.getStream() : result;
  if (value instanceof EventEmitter) return carriesData(value) && !isConnection(value) ? value : undefined;
  return value instanceof ReadableStream || value instanceof WritableStream ? value : undefined;
}

/** A response of superagent inherits from `Stream` too, but is neither readable nor writable, and never ends. */
function carriesData({ pipe, readable, writable }: NodeStream): boolean {
  return typeof pipe === 'function' && typeof (readable ?? writable) === 'boolean';
}

/**
 * True for a network connection. A method such as `connect()` returns one for later use, so it must not keep the lock.
 * A child process's `stdout` is a `Socket` too, but has no remote address, and so counts as an ordinary stream.
 */
function isConnection(stream: NodeStream): boolean {
  return stream instanceof Socket && (stream.connecting || stream.remoteAddress !== undefined);
}

export function isNodeStream(stream: ResultStream): stream is NodeStream {
  return stream instanceof EventEmitter;
}

/** Implements `onLost: 'reject'` for a stream that the caller already has. Returns a function that stops listening. */
export function failOnLoss({ policy }: LockedMethod, lock: LockHandle, stream: ResultStream): (() => void) | undefined {
  if (policy.onLost !== 'reject') return undefined;

  // The lock must not keep a dropped stream alive.
  const weak = new WeakRef(stream);
  const { signal } = lock;
  const handler = {
    handleEvent(): void {
      const open = weak.deref();
      if (open !== undefined && !lock.isReleased) failStream(open, signal.reason as Error);
    },
  };

  if (signal.aborted) handler.handleEvent();
  else listenForAbort(signal, handler);
  return () => stopListening(signal, handler);
}

/** Stops the stream, so that its reader gets an error. The error does not end the process if nobody listens for it. */
export function failStream(stream: ResultStream, error: Error): void {
  if (isNodeStream(stream)) {
    stream.on('error', () => undefined);
    stream.destroy?.(error);
    // `pipe()` does not check whether its source is destroyed, so a destination that is attached later would wait for
    // ever. Replace `pipe()` with a version that emits the error and destroys the destination.
    const value = (destination: NodeStream): NodeStream => {
      process.nextTick(() => {
        stream.emit('error', error);
        destination.destroy?.();
      });
      return destination;
    };
    Reflect.defineProperty(stream, 'pipe', { value, writable: true, configurable: true });
  } else if (stream instanceof ReadableStream && !stream.locked) {
    // To a later reader, a cancelled web stream would look like an empty one. So cancel it through a reader that is
    // never released. The stream then stays locked, and a later `getReader()` throws.
    ignoreFailure(stream.getReader().cancel(error));
  } else {
    addAbortSignal(AbortSignal.abort(error), stream);
  }
}
