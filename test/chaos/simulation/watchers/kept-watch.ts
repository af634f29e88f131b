import type { Life } from './ledger.js';
import { TOLERANCE_MS, type Holding, type WatchInit } from './watched.js';
import { name } from './base-watcher.js';

/** A released key that stays taken because of `minHold`. */
interface Kept {
  readonly holder: string;
  readonly life: Life;
  readonly releasedAt: number;
  readonly until: number;
  /** The latest end of its lease since the release. */
  leaseEndsAt: number;
}

/** Checks that no key becomes free before its `minHold` is over. */
export class KeptWatch {
  readonly #kept = new Set<Kept>();

  constructor(private readonly init: WatchInit) {}

  /** The holder has released the lock. */
  onReleased(holding: Holding): void {
    const { server, now } = this.init;
    const { lock, terms, process, grantedAt, isNotified } = holding;
    // If its holder has shortened the lease, it may end before the release arrives.
    if (terms.minHold === 0 || isNotified || holding.ttl < terms.ttl) return;
    const until = grantedAt + terms.minHold / process.rate - TOLERANCE_MS;
    for (const key of lock.keys) {
      const ours = server.holders(key).filter((each) => process.made(each));
      // With several keys, the token may be that of another key, and another caller of the process may have the key by now.
      const before = ours.find((each) => (server.ledger.life(key, each)?.since ?? Infinity) <= grantedAt);
      const value = server.ledger.blockOf(key, lock.fencingToken)?.value ?? before;
      const life = value === undefined ? undefined : server.ledger.life(key, value);
      if (life !== undefined && ours.includes(life.value))
        this.#kept.add({ holder: name(holding), life, releasedAt: now(), until, leaseEndsAt: life.until });
    }
  }

  judge(): void {
    const { server, now, report } = this.init;
    for (const kept of this.#kept) {
      const { life, until, releasedAt } = kept;
      kept.leaseEndsAt = Math.max(kept.leaseEndsAt, life.until);
      const isDisturbed = server.ledger.disturbedAt(life.key) >= releasedAt;
      if (isDisturbed || now() >= Math.min(until, kept.leaseEndsAt)) this.#kept.delete(kept);
      else if (!server.holders(life.key).includes(life.value))
        report(
          'kept',
          `${life.key} had to be kept for ${kept.holder}, and is free ${(until - now()).toFixed(0)} ms early`,
        );
    }
  }
}
