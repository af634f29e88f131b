import type { Lease } from './ledger.js';
import { TOLERANCE_MS, type Holding, type WatchInit } from './watched.js';
import { name } from './base-watcher.js';

/** A released key that stays taken because of `minHold`. */
interface Kept {
  readonly holder: string;
  readonly lease: Lease;
  readonly releasedAt: number;
  readonly until: number;
  /** The latest expiry that the lease has had since the release. */
  leaseEndsAt: number;
}

/** Checks that no key becomes free before its `minHold` is over. */
export class KeptWatch {
  readonly #kept = new Set<Kept>();

  constructor(private readonly init: WatchInit) {}

  /** Starts watching the lock's keys, if its `minHold` has to keep them taken. */
  onReleased(holding: Holding): void {
    const { server, now } = this.init;
    const { lock, terms, process, grantedAt, isNotified } = holding;
    // Skip a lease that its holder has shortened, because it may expire before the release arrives.
    if (terms.minHold === 0 || isNotified || holding.ttl < terms.ttl) return;
    const until = grantedAt + terms.minHold / process.rate - TOLERANCE_MS;
    for (const key of lock.keys) {
      const ours = server.holders(key).filter((each) => process.made(each));
      // A lock on several keys may have another key's token, so its value cannot be looked up by token. Fall back to a
      // value from before the grant, because a newer one belongs to another caller of the process.
      const before = ours.find((each) => (server.ledger.lease(key, each)?.since ?? Infinity) <= grantedAt);
      const value = server.ledger.blockOf(key, lock.fencingToken)?.value ?? before;
      const lease = value === undefined ? undefined : server.ledger.lease(key, value);
      if (lease !== undefined && ours.includes(lease.value))
        this.#kept.add({ holder: name(holding), lease, releasedAt: now(), until, leaseEndsAt: lease.until });
    }
  }

  judge(): void {
    const { server, now, report } = this.init;
    for (const kept of this.#kept) {
      const { lease, until, releasedAt } = kept;
      kept.leaseEndsAt = Math.max(kept.leaseEndsAt, lease.until);
      const isDisturbed = server.ledger.disturbedAt(lease.key) >= releasedAt;
      if (isDisturbed || now() >= Math.min(until, kept.leaseEndsAt)) this.#kept.delete(kept);
      else if (!server.holders(lease.key).includes(lease.value))
        report(
          'kept',
          `${lease.key} had to be kept for ${kept.holder}, and is free ${(until - now()).toFixed(0)} ms early`,
        );
    }
  }
}
