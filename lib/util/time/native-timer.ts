/*
 * The package's only use of `setTimeout()`. The tests of an app replace that function in three ways:
 *
 * - Fake timers call back when the test advances them. The package follows them, so that a test can let a lease expire.
 * - A wrapper sets a real timer with a shorter delay. The package follows it too, so that a `wait` or a `maxHold`
 *   shrinks with the app's own delays.
 * - A stub calls back synchronously, or returns something that is not a timer. A lease would then renew in an endless
 *   loop. So the package uses a real timer instead, which caps long delays but lets the event loop turn.
 */
import { promisify } from 'node:util';

export interface NativeTimer {
  ref(): unknown;
  unref(): unknown;
}

/** The longest delay while a test has stubbed `setTimeout()`. Jest and Vitest time a test out after 5 s. */
const MAX_STUBBED_DELAY_MS = 1_000;

// An app's test may mock this module. That would affect an import, but not `getBuiltinModule()`.
const timers = process.getBuiltinModule('node:timers');

/** Like `setTimeout()`. It reads that global at each call, so fake timers take effect whenever they are installed. */
export function setNativeTimer(callback: () => void, delay: number): NativeTimer {
  // A test may have stubbed `node:timers` too. So also check for `promisify.custom`, which a stub lacks.
  const isNodeSetTimeout = setTimeout === timers.setTimeout && promisify.custom in setTimeout;
  return isNodeSetTimeout ? setTimeout(callback, delay) : new ReplacedTimer(callback, delay);
}

export function clearNativeTimer(timer: NativeTimer | undefined): void {
  if (timer instanceof ReplacedTimer) timer.clear();
  else clearTimeout(timer as NodeJS.Timeout | undefined);
}

/** A timer that was set while a test had replaced `setTimeout()`. */
class ReplacedTimer implements NativeTimer {
  /** `'following'`: waiting for the replaced `setTimeout()` to call back. `'standing in'`: a real timer is used. */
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
    // If a stub of `setTimeout()` called back too early, wait the rest on a real timer. Up to 1 ms early is normal.
    if (earlyMs > 1 && !isTimer(this.#timer)) {
      this.#standIn(earlyMs);
    } else {
      this.#state = 'over';
      this.callback();
    }
  }

  /** Falls back to a real timer. Uses `setInterval()`, because `setTimeout()` may be stubbed in `node:timers` too. */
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
 * True for a real or fake timer, false for a stub's return value. Node's timers and immediates have `hasRef()`, as do
 * sinon's, which Jest and Vitest use. Jest's legacy timers and those of `node:test` have an `id`.
 */
function isTimer(timer: object | undefined): boolean {
  return timer !== undefined && ('hasRef' in timer || 'id' in timer);
}
