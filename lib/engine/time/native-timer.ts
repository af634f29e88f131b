/*
 * The package's only use of `setTimeout()`. The tests of an app replace that function in three ways:
 *
 * - Fake timers call back when the test advances them. The package follows them, so that a test can let a lease expire.
 * - A wrapper sets a timer of Node with a shorter delay. The package follows it too, so that a `wait` or a `maxHold`
 *   shrinks with the app's own delays.
 * - A stub calls back before it returns, or what it returns is not a timer. Under it, a lease would renew in an endless
 *   loop. So a timer of Node stands in, which shortens a long delay but lets the event loop turn.
 */
import * as imported from 'node:timers';
import { promisify } from 'node:util';
import { unmocked } from '../util/builtin.js';

export interface NativeTimer {
  ref(): unknown;
  unref(): unknown;
}

/** The longest delay under a stub. Jest and Vitest give a test 5 s. */
const MAX_STUBBED_DELAY_MS = 1_000;

const timers = unmocked('node:timers', imported);

/** Like `setTimeout()`. It reads that global at each call, so fake timers take effect whenever they are installed. */
export function setNativeTimer(callback: () => void, delay: number): NativeTimer {
  // A stub may be in `node:timers` too, but it lacks the version for promises.
  const isNodeSetTimeout = setTimeout === timers.setTimeout && promisify.custom in setTimeout;
  return isNodeSetTimeout ? setTimeout(callback, delay) : new ReplacedTimer(callback, delay);
}

export function clearNativeTimer(timer: NativeTimer | undefined): void {
  if (timer instanceof ReplacedTimer) timer.clear();
  else clearTimeout(timer as NodeJS.Timeout | undefined);
}

/** A timer that was set while `setTimeout()` was not Node's own. */
class ReplacedTimer implements NativeTimer {
  /** `'following'` lasts until the replacement calls back. `'standing in'` means that a timer of Node has taken over. */
  #state: 'new' | 'following' | 'standing in' | 'over' = 'new';
  #timer: Partial<NodeJS.Timeout> | undefined;
  #keepsAlive = true;

  constructor(
    private readonly callback: () => void,
    delay: number,
  ) {
    const dueAt = performance.now() + delay;
    let hasCalledBack = false as boolean;
    const timer = setTimeout(() => {
      hasCalledBack = true;
      if (this.#state === 'following') this.#onCallback(dueAt - performance.now());
    }, delay) as NodeJS.Timeout | undefined;

    if (hasCalledBack || typeof timer?.unref !== 'function') {
      clearTimeout(timer);
      this.#standIn(delay);
    } else {
      this.#state = 'following';
      this.#timer = timer;
    }
  }

  ref(): void {
    this.#keepsAlive = true;
    this.#timer?.ref?.();
  }

  unref(): void {
    this.#keepsAlive = false;
    this.#timer?.unref?.();
  }

  clear(): void {
    if (this.#state === 'following') clearTimeout(this.#timer as NodeJS.Timeout);
    if (this.#state === 'standing in') timers.clearInterval(this.#timer as NodeJS.Timeout);
    this.#state = 'over';
  }

  #onCallback(earlyMs: number): void {
    // Node's own timers may be up to a millisecond early.
    if (earlyMs > 1 && !isTimer(this.#timer)) {
      this.#standIn(earlyMs);
    } else {
      this.#state = 'over';
      this.callback();
    }
  }

  /** Uses an interval, because a stub of `setTimeout()` may be in `node:timers` too. */
  #standIn(delay: number): void {
    this.#state = 'standing in';
    const fire = (): void => {
      this.clear();
      this.callback();
    };
    this.#timer = timers.setInterval(fire, Math.min(delay, MAX_STUBBED_DELAY_MS));
    if (!this.#keepsAlive) this.unref();
  }
}

/**
 * Tells a timer from the object that a stub makes up. The timers and immediates of Node have `hasRef()`, as do those of
 * sinon, and so of Jest and Vitest. Jest's legacy timers and those of `node:test` have an `id`.
 */
function isTimer(timer: object | undefined): boolean {
  return timer !== undefined && ('hasRef' in timer || 'id' in timer);
}
