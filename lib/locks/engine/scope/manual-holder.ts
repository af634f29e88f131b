import { AsyncLocalStorage } from 'node:async_hooks';
import type { Claim } from '../holder/claim.js';
import type { LockHandle } from '../holder/lock-handle.js';

/**
 * Locks from `acquire()` are tracked here, and not in the scope chain of async-scope.ts. Code may hold thousands of
 * them at once, and each call walks that whole chain.
 */
const holders = new AsyncLocalStorage<ManualHolder>();

/**
 * Identifies the code that continues after a call of `acquire()`. Such a lock has no callback, so no async scope shows
 * which code runs under it. The code keeps the same `ManualHolder` for as long as it waits for or holds any such lock.
 */
export class ManualHolder {
  #calls = 0;
  #latestHold: object | undefined;

  /** The holder of the running code, if that code waits for or holds a lock from `acquire()`. */
  static get current(): ManualHolder | undefined {
    const holder = holders.getStore();
    return holder !== undefined && holder.#calls > 0 ? holder : undefined;
  }

  /** Calls `acquire`, and marks the running code and all that follows it. */
  static acquire(acquire: (holder: ManualHolder) => Promise<LockHandle>): Promise<LockHandle> {
    const holder = ManualHolder.current ?? new ManualHolder();
    const acquiring = acquire(holder);
    holder.#calls += 1;
    holders.enterWith(holder);

    return acquiring.then(
      (lock) => holder.#hold(lock),
      (error: unknown) => {
        holder.#calls -= 1;
        throw error;
      },
    );
  }

  #hold(lock: LockHandle): LockHandle {
    (lock.claimOn(lock.key) as Claim).onReturn(() => {
      this.#calls -= 1;
    });
    this.#latestHold = {};
    return lock;
  }

  /** Changes with each lock that the code acquires. `undefined` until it has one. */
  get latestHold(): object | undefined {
    return this.#latestHold;
  }
}
