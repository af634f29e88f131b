import { errorMonitor } from 'node:events';
import { finished, type Duplex } from 'node:stream';
import { WritableStream } from 'node:stream/web';
import { nativeClock, type Timer } from '../../engine/time/clock.js';
import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { LockedMethod } from '../method/locked-method.js';
import { failStream, isNodeStream, type NodeStream, type ResultStream } from './result-stream.js';

/**
 * How long a stream may have no reader. This equals the default `ttl`, so a dropped stream blocks its key for as long as
 * a crashed process would. It does not follow a shorter `ttl`, because `ttl` never limits work.
 */
const MAX_UNREAD_MS = 30_000;

/** No event reports that a stream has lost its reader. This is short beside the default `wait` of the next caller. */
const CHECK_INTERVAL_MS = 250;

/** All locks on a stream share its listeners, because Node warns of a leak from the eleventh on. */
const watches = new WeakMap<ResultStream, StreamWatch>();

/**
 * Calls `onOver` once the stream that `method` has returned is over. That is the case when the stream:
 *
 * - has closed or failed, or has ended and will not close;
 * - was garbage-collected;
 * - was piped only to destinations that broke off, as a response does when its client hangs up. `pipe()` leaves the
 *   source open then, so the watch destroys it, as `pipeline()` would;
 * - has had no reader for `MAX_UNREAD_MS`. The watch fails it, so that a late reader cannot run it without its lock.
 *
 * A slow reader keeps the lock, however long it pauses. The watch never reads, and never handles the stream's own errors.
 */
export function watchStream(method: LockedMethod, stream: ResultStream, onOver: () => void): void {
  const watch = watches.get(stream) ?? new StreamWatch(method.target, stream);
  watches.set(stream, watch);
  watch.add(onOver);
}

/** No field or callback of this class may hold the stream strongly, or a dropped one would never be collected. */
class StreamWatch {
  readonly #stream: WeakRef<ResultStream>;
  /** `undefined` once the stream is over. */
  #listeners: (() => void)[] | undefined = [];
  /** Where the stream's pipes led when it last had any. `pipe()` forgets a destination that closes. */
  #destinations: readonly NodeStream[] = [];
  #unreadMs = 0;
  #noticesCalls = false;
  #timer: Timer;

  constructor(
    private readonly target: string,
    stream: ResultStream,
  ) {
    this.#stream = new WeakRef(stream);

    const end = (): void => this.#end();
    finished(stream as Duplex, { error: false }, end);
    if (isNodeStream(stream)) {
      stream.on(errorMonitor, end);
      // A client may come and go between two checks. `pipe()` resumes its source.
      stream.on('resume', () => this.#noteDestinations());
    }
    this.#checkLater();
  }

  add(onOver: () => void): void {
    if (this.#listeners === undefined) onOver();
    else this.#listeners.push(onOver);
  }

  #checkLater(): void {
    this.#timer = nativeClock.setTimer(CHECK_INTERVAL_MS, () => this.#check(), 'background');
  }

  #check(): void {
    const stream = this.#stream.deref();
    if (stream === undefined) lockLog.streamNotRead(this.target);
    if (stream === undefined || hasEndedSilently(stream)) {
      this.#end();
      return;
    }

    this.#checkLater();
    this.#noteDestinations();
    if (isNodeStream(stream) && this.#isCutOff(stream)) stream.destroy?.();

    if (mayBeInUse(stream)) {
      this.#unreadMs = 0;
      return;
    }

    // Counting checks, and not time, leaves out a stall of the event loop, during which nobody could read.
    this.#unreadMs += CHECK_INTERVAL_MS;
    if (this.#unreadMs >= MAX_UNREAD_MS) this.#giveUp(stream);
    else if (isNodeStream(stream) && !this.#noticesCalls) this.#noticeCalls(stream);
  }

  #noteDestinations(): void {
    const stream = this.#stream.deref();
    const ends = stream !== undefined && isNodeStream(stream) ? pipeEndsOf(stream) : [];
    // When a response closes, the pipes end at the `Transform` before it. The response is still the destination.
    if (ends.length > 0 && (ends.some(takesData) || ends.every(hasBrokenOff))) this.#destinations = ends;
  }

  #isCutOff(stream: NodeStream): boolean {
    const hasLostDestinations = this.#destinations.length > 0 && this.#destinations.every(hasBrokenOff);
    const hasNewReader = pipeEndsOf(stream).length === 0 && isReadWithoutPause(stream);
    return hasLostDestinations && !hasNewReader;
  }

  /**
   * Some uses of a stream need no listener, so their calls are the only sign: a loop over `read()`, and writes to a
   * `Transform` that has no output.
   */
  #noticeCalls(stream: NodeStream): void {
    this.#noticesCalls = true;
    this.#notice(stream, 'read', (chunk) => chunk !== null);
    this.#notice(stream, 'write', () => stream.readableLength === 0);
  }

  #notice(stream: NodeStream, name: 'read' | 'write', isUse: (result: unknown) => boolean): void {
    const method: unknown = Reflect.get(stream, name);
    if (typeof method !== 'function') return;

    const value = (...args: unknown[]): unknown => {
      const result: unknown = Reflect.apply(method, stream, args);
      if (isUse(result)) this.#unreadMs = 0;
      return result;
    };
    Reflect.defineProperty(stream, name, { value, writable: true, configurable: true });
  }

  #giveUp(stream: ResultStream): void {
    const isClosing = isNodeStream(stream) && stream.destroyed === true;
    if (!isClosing) lockLog.streamNotRead(this.target);

    // A Mongoose cursor may be in use through its own `next()`. Destroying it would cut that loop short.
    if (!isClosing && !('next' in stream)) failStream(stream, notReadError(this.target));
    this.#end();
  }

  #end(): void {
    const listeners = this.#listeners ?? [];
    this.#listeners = undefined;
    nativeClock.clearTimer(this.#timer);
    for (const listener of listeners) listener();
  }
}

function notReadError(target: string): RedisLockOptionsError {
  const message =
    `The stream from ${target} was destroyed to release its lock, because it had no reader for ` +
    `${MAX_UNREAD_MS / 1_000} s. Read it right after the call, or pass until: 'return' if it needs no lock.`;
  return new RedisLockOptionsError({ option: target, message });
}

/**
 * A stream with `emitClose: false` has no event for `destroy()`, and older streams do not have `closed`. A `Transform`
 * never closes if it ends its output before its input, or if it has no output and so no reader.
 */
function hasEndedSilently(stream: ResultStream): boolean {
  if (!isNodeStream(stream)) return false;
  if (isDestroyed(stream)) return stream.closed !== false;

  const isDone = stateOf(stream)?.ended === true && stream.writableFinished !== false;
  const isDrained = isDone && stream.readableLength === 0 && !mayBeInUse(stream);
  return passesOn(stream) && (stream.readableEnded === true || isDrained);
}

/** False only if the stream is known to have no reader. A writer cannot be seen, so a writable stream is in use. */
function mayBeInUse(stream: ResultStream): boolean {
  if (!isNodeStream(stream)) return stream instanceof WritableStream || stream.locked;
  if (isDestroyed(stream)) return false;
  if (isTransforming(stream)) return true;

  const ends = pipeEndsOf(stream);
  return ends.length > 0 ? ends.some(takesData) : hasReader(stream);
}

/** True while this stream, or one that it is piped to, is a `Transform` at work on a chunk or on its flush. */
function isTransforming(stream: NodeStream): boolean {
  const { writableLength = 0, writableCorked = 0, readableLength = 0, readableHighWaterMark = 0 } = stream;
  const isFlushing = stream.writableEnded === true && stream.writableFinished === false;
  const hasInput = isFlushing || (writableLength > 0 && writableCorked === 0);
  // With a full buffer, it waits for a reader. With its output ended, it often never finishes its last chunk.
  const hasRoom = readableLength < readableHighWaterMark && stateOf(stream)?.ended !== true;

  return (passesOn(stream) && hasInput && hasRoom) || pipesOf(stream).filter(passesOn).some(isTransforming);
}

function takesData(destination: NodeStream): boolean {
  return !isDestroyed(destination) && (!passesOn(destination) || hasReader(destination));
}

function isReadWithoutPause(stream: NodeStream): boolean {
  return stateOf(stream)?.flowing === true || stream.listenerCount('readable') > 0;
}

function hasReader(stream: NodeStream): boolean {
  const showsReaders = stateOf(stream)?.flowing !== undefined && stream.readable === true;
  return !showsReaders || isReadWithoutPause(stream) || stream.listenerCount('data') > 0;
}

/** The last streams that the data reaches through `pipe()`. */
function pipeEndsOf(stream: NodeStream): NodeStream[] {
  return pipesOf(stream).flatMap((next) => {
    const ends = passesOn(next) ? pipeEndsOf(next) : [];
    return ends.length > 0 ? ends : next;
  });
}

function pipesOf(stream: NodeStream): NodeStream[] {
  return [stateOf(stream)?.pipes ?? []].flat();
}

/** True for a `Transform`, which stalls its source unless it has a reader of its own. */
function passesOn(stream: NodeStream): boolean {
  return '_transform' in stream && !isDestroyed(stream);
}

function hasBrokenOff(destination: NodeStream): boolean {
  return isDestroyed(destination) && destination.writableEnded !== true;
}

/** An HTTP/2 response has no `destroyed`, but its stream has. */
function isDestroyed(stream: NodeStream & { readonly stream?: NodeStream }): boolean {
  return (stream.destroyed ?? stream.stream?.destroyed) === true;
}

/** No public member lists a stream's pipes. Source: Node 26, and readable-stream 2 to 4, of which 2 and 3 have no array for one pipe. */
interface ReadableState {
  readonly flowing?: boolean | null;
  /** True once the last chunk is in the buffer. */
  readonly ended?: boolean;
  readonly pipes?: NodeStream | NodeStream[] | null;
}

function stateOf(stream: NodeStream): ReadableState | undefined {
  return Reflect.get(stream, '_readableState') as ReadableState | undefined;
}
