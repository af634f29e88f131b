import { permitsOf } from '../../../../lib/locks/engine/store/permits.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { ServerRun, type Arrival } from './server-run.js';

/**
 * The reasons why a restart or a failover may cost a holder its lock.
 *
 * - `late`: its process was frozen, cut off or dead for the grace period.
 * - `stranger`: a process has connected first that has neither seen the server down nor known another run ID.
 * - `outdated value`: an old value has blocked the key, and a script cannot tell it from a new holder's.
 * - `unconfirmed`: its process had reached the former server, but that server had not confirmed a reclaim.
 * - `missed server`: its process never reached an earlier server, which may have granted the lock to another caller.
 * - `outage of another`: without run IDs, it was silent since another process's outage, which looks like a restart.
 * - `ended`: the lease had been taken away, and has come back without its holder knowing of either.
 */
export type Window =
  | 'late'
  | 'stranger'
  | 'outdated value'
  | 'unconfirmed'
  | 'missed server'
  | 'outage of another'
  | 'ended';

/** The period in which a key holds one value. All times are on the simulation's clock. */
export interface Lease {
  readonly key: string;
  readonly value: string;
  readonly since: number;
  until: number;
  /** The lease's current length, in ms. */
  ttl: number;
  /** The shortest `ttl` that the lease has had. A late command may set that `ttl` again. */
  least: number;
  /** When the key was taken away by force. */
  disturbedAt: number | undefined;
  /** When the holder's process was notified that the key was taken away. */
  notifiedAt?: number | undefined;
  /** The process whose `forceRelease()` has taken the key away. */
  forcedBy?: SimulatedProcess | undefined;
  /** Whether the value has got a token after its forced release. A waiter that missed its grant uses the value again. */
  isReused?: boolean;
  /** Whether a restart or a failover has lost or shortened the lease, and no script has written it since. */
  isForgotten?: boolean;
  /** Whether the lease had ended, and a snapshot or a replica has brought it back. */
  isRevived?: boolean;
  /** Once set, the lease may be missing without a violation. */
  window?: Window | undefined;
}

/** A process has learned that this lease was force-released, or that its ticket was used. */
export interface Revocation {
  readonly lease: Lease;
  readonly process: SimulatedProcess;
  readonly at: number;
}

/** Fencing tokens that were reserved together, and the value that got them. */
export interface Block {
  readonly first: number;
  readonly last: number;
  readonly value: string;
  readonly at: number;
}

/** What really happened on the server. The watches compare it with what callers believe. */
export class Ledger {
  /** The server's present run. Undefined until its first restart or failover. */
  run: ServerRun | undefined;
  readonly revocations: Revocation[] = [];
  readonly #leases = new Map<string, Lease>();
  readonly #blocks = new Map<string, Block[]>();
  readonly #disturbedAt = new Map<string, number>();
  readonly #rolledBackAt = new Map<string, number>();
  readonly #forgotten = new Set<Lease>();
  readonly #prolongations: { readonly ms: number; readonly at: number }[] = [];
  readonly #messageLostAt = new Map<string, number>();
  /** Maps the key and value of a handed-off lock to the value of the caller that continues it. */
  readonly #successors = new Map<string, string>();
  /** Leases that were taken away by force, or lost with the server's data. */
  readonly #disturbed: Lease[] = [];
  #lastDoubtAt = -Infinity;

  beginRun(origin: ServerRun['origin'], at: number): void {
    this.run = new ServerRun(origin, at, this.#lastDoubtAt);
  }

  onArrival(arrival: Arrival): void {
    if (arrival.isDoubting) this.#lastDoubtAt = arrival.at;
    this.run?.onArrival(arrival);
  }

  start(key: string, value: string, until: number, ttl: number): void {
    const name = `${key} ${value}`;
    const lease = this.#leases.get(name);
    if (lease === undefined)
      this.#leases.set(name, { key, value, since: until - ttl, until, ttl, least: ttl, disturbedAt: undefined });
    else
      Object.assign(lease, {
        until,
        ttl,
        least: Math.min(lease.least, ttl),
        disturbedAt: undefined,
        notifiedAt: undefined,
        isForgotten: false,
      });
  }

  /** Records a *disturbance*: the holders of these values lost the key by force, or because it was deleted. */
  disturb(key: string, values: readonly string[], at: number, by?: SimulatedProcess): void {
    this.#disturbedAt.set(key, at);
    for (const value of values) {
      const lease = this.#leases.get(`${key} ${value}`);
      if (lease === undefined) continue;
      lease.disturbedAt = at;
      lease.forcedBy = by;
      this.#disturbed.push(lease);
    }
  }

  /**
   * Records that the server has come back with older data. That is not a disturbance, because holders can reclaim.
   *
   * @param lost - the values whose leases are missing or shorter.
   * @param revived - the values that the key had no longer held.
   */
  rollBack(key: string, lost: readonly string[], revived: readonly string[], at: number): void {
    this.#rolledBackAt.set(key, at);
    for (const lease of lost.flatMap((value) => this.lease(key, value) ?? [])) {
      lease.isForgotten = true;
      this.#forgotten.add(lease);
      this.#disturbed.push(lease);
    }
    for (const lease of revived.flatMap((value) => this.lease(key, value) ?? [])) {
      if (lease.disturbedAt !== undefined) lease.window ??= 'ended';
      if (lease.isForgotten !== true || lease.window !== undefined) lease.isRevived = true;
    }
  }

  /** Records that the older data has this lease, which may then last longer than it did, or is no longer forgotten. */
  load(key: string, value: string, until: number): void {
    const lease = this.lease(key, value);
    if (lease !== undefined && until > lease.until - 1) Object.assign(lease, { until, isForgotten: false });
  }

  /** Records that a process has put its missing lease back. Call it before `start()`. `fence`: the key's token before that. */
  restore(key: string, value: string, fence: number): void {
    const lease = this.lease(key, value);
    if (lease === undefined) return;

    if (lease.disturbedAt !== undefined) lease.window ??= 'ended';
    this.run?.restored.add(lease);

    // The later tokens of a shared key may belong to holders beside this one.
    const own = this.#blocks.get(key)?.findLast((block) => block.value === value);
    const isOthers = lease.disturbedAt !== undefined || this.blockOf(key, fence) !== undefined;
    if (permitsOf(value) === 1 && isOthers && fence > (own?.last ?? Infinity)) this.run?.overtaken.push(lease);
  }

  /** Records that the process knows that these values must not come back. */
  revoke(key: string, values: readonly string[], process: SimulatedProcess, at: number): void {
    // Reservations and the values of other programs have no `#`. No holder reclaims those.
    for (const lease of values.filter((value) => value.includes('#')).flatMap((value) => this.lease(key, value) ?? []))
      this.revocations.push({ lease, process, at });
  }

  /** The leases that the server has lost in a restart or a failover, and that would still last. */
  forgotten(at: number): readonly Lease[] {
    for (const lease of this.#forgotten)
      if (lease.isForgotten !== true || lease.until < at) this.#forgotten.delete(lease);
    return [...this.#forgotten];
  }

  /** Records that the process with this value has received the message about the key's forced release. */
  notify(key: string, value: string, at: number): void {
    const lease = this.#leases.get(`${key} ${value}`);
    if (lease?.disturbedAt !== undefined) lease.notifiedAt ??= at;
  }

  /** Records that the holder of this value has moved to another server, and learns at once that its lock is gone. */
  leaveBehind(key: string, value: string, at: number, next: Ledger): void {
    const lease = this.lease(key, value);
    if (lease !== undefined) next.#leases.set(`${key} ${value}`, { ...lease });
    for (const block of this.#blocks.get(key) ?? []) if (block.value === value) next.mint(key, block);
    for (const ledger of [this, next]) ledger.disturb(key, [value], at);
    next.notify(key, value, at);
  }

  /** Delays the expiry of all current leases, because the server's clock was set back. */
  prolong(ms: number, at: number): void {
    for (const lease of this.#leases.values()) if (lease.until > at) lease.until += ms;
    this.#prolongations.push({ ms, at });
  }

  /** By how many ms the server's clock has prolonged the leases since this time. */
  prolongedSince(since: number): number {
    return this.#prolongations.reduce((sum, { ms, at }) => (at >= since ? sum + ms : sum), 0);
  }

  messageLost(key: string, at: number): void {
    this.#messageLostAt.set(key, at);
  }

  /** When a message about the key was last lost. */
  messageLostAt(key: string): number {
    return this.#messageLostAt.get(key) ?? -Infinity;
  }

  mint(key: string, block: Block): void {
    const lease = this.lease(key, block.value);
    if (lease?.forcedBy !== undefined) lease.isReused = true;

    const blocks = this.#blocks.get(key);
    if (blocks === undefined) this.#blocks.set(key, [block]);
    else blocks.push(block);
  }

  lease(key: string, value: string): Lease | undefined {
    return this.#leases.get(`${key} ${value}`);
  }

  /** The block that contains the fencing token, or `undefined` if the token was not issued for this key. */
  blockOf(key: string, token: number): Block | undefined {
    return this.#blocks.get(key)?.findLast(({ first, last }) => first <= token && token <= last);
  }

  /** The last block that the process has got for this key. */
  lastBlockOf(key: string, process: SimulatedProcess): Block | undefined {
    return this.#blocks.get(key)?.findLast(({ value }) => process.made(value));
  }

  /**
   * Records that a caller with a ticket has replaced the value. A caller that gives up restores the old value, and then
   * counts as never having held the key.
   */
  replace(key: string, from: string, value: string): void {
    if (this.#successors.get(`${key} ${value}`) === from) {
      this.#successors.delete(`${key} ${value}`);
      const others = (this.#blocks.get(key) ?? []).filter((block) => block.value !== from);
      this.#blocks.set(key, others);
      return;
    }
    this.#successors.set(`${key} ${from}`, value);
  }

  /** The value of the caller that has continued this handed-off lease, if any. */
  successorOf({ key, value }: Lease): string | undefined {
    return this.#successors.get(`${key} ${value}`);
  }

  /** Whether this is the value of a caller that continues a lock. */
  isSuccessor(value: string): boolean {
    return [...this.#successors.values()].includes(value);
  }

  /** Whether another caller held the key between this handed-off lease and the caller that continues it. */
  hadHolderBetween(lease: Lease): boolean {
    const blocks = this.#blocks.get(lease.key) ?? [];
    const last = blocks.findLastIndex(({ value }) => value === lease.value);
    const next = blocks.findIndex(({ value }) => value === this.successorOf(lease));
    return next - last !== 1;
  }

  /** Whether the process may wrongly believe that it holds the key: its lease was taken away, but would still last. */
  isUnawareOfLoss(key: string, process: SimulatedProcess, at: number): boolean {
    const mayBeGone = ({ disturbedAt, isForgotten, window }: Lease): boolean =>
      disturbedAt !== undefined || isForgotten === true || window !== undefined;
    return this.#disturbed.some(
      (lease) => lease.key === key && mayBeGone(lease) && lease.until >= at && process.made(lease.value),
    );
  }

  /** When the key was last taken away by force, or deleted on a running server. */
  takenAwayAt(key: string): number {
    return this.#disturbedAt.get(key) ?? -Infinity;
  }

  /** Like `takenAwayAt()`, but older data counts too. That is for `minHold` and tickets, which no process restores. */
  disturbedAt(key: string): number {
    return Math.max(this.takenAwayAt(key), this.#rolledBackAt.get(key) ?? -Infinity);
  }
}
