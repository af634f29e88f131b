import type { Lock } from '../../../api/interfaces/lock.interface.js';
import type { Client } from '../queue/wait-request.js';
import { findMarker, type ScopeMarker, type Scope } from './async-scope.js';

/** Each time a request's lock list grows to a multiple of this, the locks that are no longer held are removed. */
const PRUNE_EVERY = 64;

type Connection = Exclude<Client, 'holds a lock'>;

/**
 * Marks the async context of a request whose client is waiting for the response. A shutdown limits how long such a
 * request waits for a lock.
 */
export class RequestMarker implements ScopeMarker {
  isOver = false;
  readonly lock = undefined;
  scope: Scope | undefined;
  #locks: Lock[] | undefined;

  constructor(private readonly connection: Connection) {}

  /** Any lock makes the request a holder, including locks from other modules and locks taken with `acquire()`. */
  get client(): Client {
    return this.#locks?.some(({ isHeld }) => isHeld) === true ? 'holds a lock' : this.connection;
  }

  get heldLocks(): readonly Lock[] {
    return this.#locks?.filter(({ isHeld }) => isHeld) ?? [];
  }

  add(lock: Lock): void {
    const locks = this.#locks;
    // Most requests hold one lock at a time. If the previous lock is no longer held, reuse its slot.
    if (locks === undefined) this.#locks = [lock];
    else if (locks.at(-1)?.isHeld === false) locks[locks.length - 1] = lock;
    else if (locks.push(lock) % PRUNE_EVERY === 0) this.#locks = locks.filter(({ isHeld }) => isHeld);
  }

  /** Call this once the response is sent. Clears the lock list, because background work may keep this marker alive. */
  end(): void {
    this.isOver = true;
    this.#locks = undefined;
  }
}

/** Returns the unfinished client request that the running code serves, if any. */
export function currentRequest(): RequestMarker | undefined {
  return findMarker(isOpenRequest);
}

function isOpenRequest(marker: ScopeMarker): marker is RequestMarker {
  return marker instanceof RequestMarker && !marker.isOver;
}
