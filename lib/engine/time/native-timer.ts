/*
 * The package's only use of `setTimeout()`. The tests of an app replace that function in two ways:
 *
 * - Fake timers call back when the test advances them. The package follows them, so that a test can let a lease expire.
 * - A stub calls back at once, to skip the app's own delays, or it never calls back. Under it, a lease would renew in an
 *   endless loop, and a waiter would give up at once or never. So the package ignores a stub, and uses a timer of Node.
 *
 * The time of the callback cannot tell them apart, because some fake timers leave `performance.now()` alone.
 */
import * as imported from 'node:timers';
import { unmocked } from '../util/builtin.js';

export interface NativeTimer {
  ref(): unknown;
  unref(): unknown;
}

const timers = unmocked('node:timers', imported);

/** A timer of Node that takes the place of a stub's. It is an interval, because a stub may be in `node:timers` too. */
class StandIn implements NativeTimer {
  readonly #interval: NodeJS.Timeout;

  constructor(callback: () => void, delay: number) {
    this.#interval = timers.setInterval(() => {
      this.clear();
      callback();
    }, delay);
  }

  ref(): void {
    this.#interval.ref();
  }

  unref(): void {
    this.#interval.unref();
  }

  clear(): void {
    timers.clearInterval(this.#interval);
  }
}

/** Like `setTimeout()`. It reads that global at each call, so fake timers take effect whenever they are installed. */
export function setNativeTimer(callback: () => void, delay: number): NativeTimer {
  if (setTimeout === timers.setTimeout) return setTimeout(callback, delay);

  const trial = { isFollowed: false, hasFired: false };
  const timer = setTimeout(() => {
    trial.hasFired = true;
    if (trial.isFollowed) callback();
  }, delay);

  trial.isFollowed = !trial.hasFired && isFakeTimer(timer);
  if (trial.isFollowed) return timer;

  clearTimeout(timer);
  return new StandIn(callback, delay);
}

export function clearNativeTimer(timer: NativeTimer | undefined): void {
  if (timer instanceof StandIn) timer.clear();
  else clearTimeout(timer as NodeJS.Timeout | undefined);
}

/**
 * Recognises a fake timer by its fields, which a spy passes on and Node's own timers lack. Those of sinon, and so of Jest
 * and Vitest, have `refed`. Jest's legacy timers and those of `node:test` have an `id`.
 */
function isFakeTimer(timer: unknown): boolean {
  return typeof timer === 'object' && timer !== null && 'unref' in timer && ('refed' in timer || 'id' in timer);
}
