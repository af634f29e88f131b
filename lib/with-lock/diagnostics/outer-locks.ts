import type { LockHandle } from '../../engine/lock/lock-handle.js';
import { currentScope } from '../../engine/scope/async-scope.js';
import { currentRequest, type RequestMarker } from '../../engine/scope/client-request.js';
import { checkAtRelease } from './release-checks.js';

interface ManualHold {
  /** Weak, because a lock that the app forgot to release is detected when it is garbage-collected. */
  readonly lock: WeakRef<LockHandle>;
  readonly request: RequestMarker | undefined;
  /** The acquisition order: a later lock has a higher number. */
  readonly serial: number;
}

/**
 * Finds the locks held by the callers of the running code, across all lock services of one app.
 *
 * Most are found in the async context. A *manual* lock, from `acquire()`, is not stored there, so its holder is
 * unknown. It is assumed to cover all code that runs later in the same request. If it was acquired outside a request,
 * it is assumed to cover all later code outside a request.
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
   * Returns an iterator over the locks that the current callers hold. It can be advanced later, from any async context,
   * and skips locks that are no longer held by then.
   *
   * Performance: it is lazy because the first lock is usually enough, and an app may hold many thousands.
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

      // Work that continues after its response has no current request, but may still hold a lock from that request. So
      // code outside a request also matches the locks of finished requests.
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
