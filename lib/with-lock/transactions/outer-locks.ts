import type { LockHandle } from '../../engine/lock/lock-handle.js';
import { currentScope } from '../../engine/scope/async-scope.js';
import { currentRequest, type RequestMarker } from '../../engine/scope/client-request.js';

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

  /** The running code has got `lock` from `acquire()`. Returns a function to call at its release. */
  addManual(lock: LockHandle): () => void {
    this.#lastSerial += 1;
    const hold = { lock: new WeakRef(lock), request: currentRequest(), serial: this.#lastSerial };

    this.#manualHolds.add(hold);
    this.#collected.register(lock, hold);
    return () => this.#manualHolds.delete(hold);
  }

  /** Returns a function that lists those locks of the present callers that are still held, in any async context. */
  capture(): () => LockHandle[] {
    const inScope = locksInScope();
    const request = currentRequest();
    const lastSerial = this.#lastSerial;

    const isOfCaller = (hold: ManualHold): boolean => {
      // Work that goes on after its response has no request any more.
      const isDetached = hold.request?.isOver === true && request === undefined;
      return hold.serial <= lastSerial && (hold.request === request || isDetached);
    };

    return () => {
      const manual = [...this.#manualHolds].filter(isOfCaller).flatMap(({ lock }) => lock.deref() ?? []);
      return [...inScope, ...manual].filter(({ isHeld }) => isHeld);
    };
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
