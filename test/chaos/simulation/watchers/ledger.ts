import type { SimulatedProcess } from '../process/simulated-process.js';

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
  readonly #leases = new Map<string, Lease>();
  readonly #blocks = new Map<string, Block[]>();
  readonly #disturbedAt = new Map<string, number>();
  readonly #prolongations: { readonly ms: number; readonly at: number }[] = [];
  readonly #messageLostAt = new Map<string, number>();
  /** Maps the key and value of a handed-off lock to the value of the caller that continues it. */
  readonly #successors = new Map<string, string>();
  /** Leases that were taken away by force, or lost with the server's data. */
  readonly #disturbed: Lease[] = [];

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
      });
  }

  /** Records a *disturbance*: the holders of these values lost the key by force, or because data was lost. */
  disturb(key: string, values: readonly string[], at: number): void {
    this.#disturbedAt.set(key, at);
    for (const value of values) {
      const lease = this.#leases.get(`${key} ${value}`);
      if (lease === undefined) continue;
      lease.disturbedAt = at;
      this.#disturbed.push(lease);
    }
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
    return this.#disturbed.some(
      (lease) => lease.key === key && lease.disturbedAt !== undefined && lease.until >= at && process.made(lease.value),
    );
  }

  /** When the key was last taken away by force, or lost with the data. */
  disturbedAt(key: string): number {
    return this.#disturbedAt.get(key) ?? -Infinity;
  }
}
