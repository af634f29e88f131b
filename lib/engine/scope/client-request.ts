import type { Lock } from '../../interfaces/lock.interface.js';
import { findMarker, runWithMarker, type ScopeMarker, type Scope } from './async-scope.js';

/** After this many locks, a request forgets those that it has released. */
const MANY = 64;

/** Marks code that runs for a request whose client waits for the answer. */
class RequestMarker implements ScopeMarker {
  isOver = false;
  readonly lock = undefined;
  scope: Scope | undefined;
  #held: Lock[] = [];

  /** Whether the request holds a lock, of any module, also if it was taken with `acquire()`. */
  get isHolder(): boolean {
    return this.#held.some(({ isHeld }) => isHeld);
  }

  /** The request has got a lock. Most requests hold one at a time, so its place is used again. */
  add(lock: Lock): void {
    const last = this.#held.length - 1;
    if (this.#held[last]?.isHeld === false) this.#held[last] = lock;
    else if (this.#held.push(lock) % MANY === 0) this.#held = this.#held.filter(({ isHeld }) => isHeld);
  }

  /** The client has its answer. Work that the request has started may keep this object in memory. */
  end(): void {
    this.isOver = true;
    this.#held = [];
  }
}

/** Runs `body` as part of a request. `onEnd` receives a function to call when the client has its answer. */
export function runForRequest<T>(body: () => T, onEnd?: (end: () => void) => unknown): T {
  const mark = new RequestMarker();
  onEnd?.(() => mark.end());
  return runWithMarker(mark, body);
}

/** The request for which the code runs. */
export function currentRequest(): RequestMarker | undefined {
  return findMarker((mark): mark is RequestMarker => mark instanceof RequestMarker && !mark.isOver);
}
