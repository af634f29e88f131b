import type { Lock } from '../../interfaces/lock.interface.js';
import { findMarker, runWithMarker, type ScopeMarker, type Scope } from './async-scope.js';

/** Whenever a request has collected this many more locks, it forgets those that it no longer holds. */
const PRUNE_EVERY = 64;

/**
 * Marks the code that runs while a client waits for its response. A shutdown treats the waiters of such code
 * differently, depending on whether the request holds a lock.
 */
export class RequestMarker implements ScopeMarker {
  isOver = false;
  readonly lock = undefined;
  scope: Scope | undefined;
  #locks: Lock[] = [];

  /** Whether the request holds a lock, of any module, also if it was taken with `acquire()`. */
  get isHolder(): boolean {
    return this.#locks.some(({ isHeld }) => isHeld);
  }

  /** Records a lock of the request. */
  add(lock: Lock): void {
    const last = this.#locks.length - 1;
    // Most requests hold one lock at a time, so the new one can take the entry of the last.
    if (this.#locks[last]?.isHeld === false) {
      this.#locks[last] = lock;
      return;
    }

    this.#locks.push(lock);
    if (this.#locks.length % PRUNE_EVERY === 0) this.#locks = this.#locks.filter(({ isHeld }) => isHeld);
  }

  /** The client has its response. Background work may keep this marker in memory, so it lets go of the locks. */
  end(): void {
    this.isOver = true;
    this.#locks = [];
  }
}

/** Runs `body` as part of a request. `onEnd` receives a function to call when the client has its response. */
export function runForRequest<T>(body: () => T, onEnd?: (end: () => void) => unknown): T {
  const marker = new RequestMarker();
  onEnd?.(() => marker.end());
  return runWithMarker(marker, body);
}

/** The request for which the code runs. */
export function currentRequest(): RequestMarker | undefined {
  return findMarker(isOpenRequest);
}

function isOpenRequest(marker: ScopeMarker): marker is RequestMarker {
  return marker instanceof RequestMarker && !marker.isOver;
}
