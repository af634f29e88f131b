import type { LockHandle } from '../../engine/lock/lock-handle.js';
import { currentScope } from '../../engine/scope/async-scope.js';
import { currentRequest, type RequestMarker } from '../../engine/scope/client-request.js';
import { checkAtRelease } from './release-checks.js';

interface ManualHold {
  /** A strong reference would hide that the app has dropped the lock. */
  readonly lock: WeakRef<LockHandle>;
  readonly request: RequestMarker | undefined;
  /** A lock that was acquired later has a greater number. */
  readonly serial: number;
}

/**
 * Finds the locks that the callers of the running code hold, in all lock services of one app.
 *
 * A lock of `acquire()` is not in the async context, so its caller is unknown. It counts for all later code of its
 * request. Without a request, it counts for all later code that has no request either.
 */
export class OuterLocks {
  readonly #manualHolds = new Set<ManualHold>();
  /** Some locks are never released, such as those that are left to expire. */
  readonly #collected = new FinalizationRegistry<ManualHold>((hold) => this.#manualHolds.delete(hold));
  #lastSerial = 0;

  /** The running code has got `lock` from `acquire()`. */
  addManual(lock: LockHandle): void {
    this.#lastSerial += 1;
    const hold = { lock: new WeakRef(lock), request: currentRequest(), serial: this.#lastSerial };

    this.#manualHolds.add(hold);
    this.#collected.register(lock, hold);
    checkAtRelease(lock, this, () => this.#manualHolds.delete(hold));
  }

  /**
   * The locks of the present callers, for later use in any async context. Each step finds one that is still held.
   *
   * Performance: the first lock is usually enough, and an app may hold many thousands.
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

      // Work that goes on after its response has no request any more.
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
