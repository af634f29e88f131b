import type { LockHandle } from '../../engine/lock/lock-handle.js';
import { currentScope } from '../../engine/scope/async-scope.js';
import { currentRequest, type RequestMarker } from '../../engine/scope/client-request.js';
import { checkAtRelease } from './release-checks.js';

interface ManualHold {
  /** The library detects a forgotten lock when it is garbage-collected. A strong reference would prevent that. */
  readonly lock: WeakRef<LockHandle>;
  readonly request: RequestMarker | undefined;
  /** The acquisition order: a later lock has a higher number. */
  readonly serial: number;
}

/**
 * Finds the locks held by the callers of the running code, across all lock services of one app.
 *
 * Most locks are stored in the async context. A *manual* lock, from `acquire()`, is not, so this class has to guess
 * which code runs under it:
 * - If it was acquired during a request: all later code in the same request.
 * - If it was acquired outside a request: all later code that also runs outside a request.
 */
export class OuterLocks {
  readonly #manualHolds = new Set<ManualHold>();
  /** Forgets a lock once it is garbage-collected. Needed for locks that are left to expire and never released. */
  readonly #collected = new FinalizationRegistry<ManualHold>((hold) => this.#manualHolds.delete(hold));
  #lastSerial = 0;

  /** Tracks a lock from `acquire()` until its release. Call this in the async context of the code that acquired it. */
  addManual(lock: LockHandle): void {
    this.#lastSerial += 1;
    const hold = { lock: new WeakRef(lock), request: currentRequest(), serial: this.#lastSerial };

    this.#manualHolds.add(hold);
    this.#collected.register(lock, hold);
    checkAtRelease(lock, this, () => this.#manualHolds.delete(hold));
  }

  /**
   * Returns an iterator over the locks that the callers of the running code hold now. The iterator can be read later,
   * from any async context. It then skips the locks that are no longer held.
   *
   * Performance: this does not build an array, because the first lock is usually enough and an app may hold thousands.
   */
  ofCallers(): Iterator<LockHandle, void> {
    return this.#stillHeld(locksInScope(), currentRequest(), this.#lastSerial);
  }

  *#stillHeld(
    inScope: LockHandle[],
    request: RequestMarker | undefined,
    lastSerial: number,
  ): Iterator<LockHandle, void> {
    for (const lock of inScope) {
      if (lock.isHeld) yield lock;
    }

    for (const hold of this.#manualHolds) {
      if (hold.serial > lastSerial) return;

      // A handler may acquire a lock, send its response, and keep working. That work still holds the lock, but no
      // longer has a current request. So if there is no current request, include the locks from finished requests.
      const isDetached = request === undefined && hold.request?.isOver === true;
      if (hold.request !== request && !isDetached) continue;

      const lock = hold.lock.deref();
      if (lock?.isHeld === true) yield lock;
      else this.#manualHolds.delete(hold);
    }
  }
}

function locksInScope(): LockHandle[] {
  const locks: LockHandle[] = [];
  for (let scope = currentScope(); scope !== undefined; scope = scope.outer) {
    const lock = scope.lock ?? (scope.marker?.lock as LockHandle | undefined);
    if (lock !== undefined) locks.push(lock);
  }
  return locks;
}
