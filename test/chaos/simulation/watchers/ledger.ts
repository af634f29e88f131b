import type { SimulatedProcess } from '../process/simulated-process.js';

/** The time in which a key has one value. All times are true times. */
export interface Life {
  readonly key: string;
  readonly value: string;
  readonly since: number;
  /** When its lease ends. */
  until: number;
  /** The length of its lease in ms. */
  ttl: number;
  /** Its shortest length so far. A late command may make it so short again. */
  least: number;
  /** When the key was taken away by force. */
  disturbedAt: number | undefined;
  /** When the message about that reached the process. */
  toldAt?: number | undefined;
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
  readonly #lives = new Map<string, Life>();
  readonly #blocks = new Map<string, Block[]>();
  readonly #disturbedAt = new Map<string, number>();
  readonly #prolongations: { readonly ms: number; readonly at: number }[] = [];
  readonly #messageLostAt = new Map<string, number>();
  /** The values of callers that continue a lock, by the key and the value of that lock. */
  readonly #successors = new Map<string, string>();
  /** Values that were taken away by force. */
  readonly #disturbed: Life[] = [];

  start(key: string, value: string, until: number, ttl: number): void {
    const name = `${key} ${value}`;
    const life = this.#lives.get(name);
    if (life === undefined)
      this.#lives.set(name, { key, value, since: until - ttl, until, ttl, least: ttl, disturbedAt: undefined });
    else
      Object.assign(life, { until, ttl, least: Math.min(life.least, ttl), disturbedAt: undefined, toldAt: undefined });
  }

  /** The key was taken away from these values, or lost with the data. */
  disturb(key: string, values: readonly string[], at: number): void {
    this.#disturbedAt.set(key, at);
    for (const value of values) {
      const life = this.#lives.get(`${key} ${value}`);
      if (life === undefined) continue;
      life.disturbedAt = at;
      this.#disturbed.push(life);
    }
  }

  /** A process learns that the key was taken away from this value. */
  tell(key: string, value: string, at: number): void {
    const life = this.#lives.get(`${key} ${value}`);
    if (life?.disturbedAt !== undefined) life.toldAt ??= at;
  }

  /** The process with this value moves to another server, where the key is missing, and learns that at once. */
  leaveBehind(key: string, value: string, at: number, next: Ledger): void {
    const life = this.life(key, value);
    if (life !== undefined) next.#lives.set(`${key} ${value}`, { ...life });
    for (const block of this.#blocks.get(key) ?? []) if (block.value === value) next.mint(key, block);
    for (const ledger of [this, next]) ledger.disturb(key, [value], at);
    next.tell(key, value, at);
  }

  /** All leases end later, because the server's clock was set back. */
  prolong(ms: number, at: number): void {
    for (const life of this.#lives.values()) if (life.until > at) life.until += ms;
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

  life(key: string, value: string): Life | undefined {
    return this.#lives.get(`${key} ${value}`);
  }

  /** The block of the token, if it belongs to this key. */
  blockOf(key: string, token: number): Block | undefined {
    return this.#blocks.get(key)?.findLast(({ first, last }) => first <= token && token <= last);
  }

  /** A caller with a ticket continues a lock. A caller that gives up puts the former value back, and never held the key. */
  replace(key: string, from: string, value: string): void {
    if (this.#successors.get(`${key} ${value}`) === from) {
      this.#successors.delete(`${key} ${value}`);
      const others = (this.#blocks.get(key) ?? []).filter((block) => block.value !== from);
      this.#blocks.set(key, others);
      return;
    }
    this.#successors.set(`${key} ${from}`, value);
  }

  /** The value of the caller that continues a lock. */
  successorOf({ key, value }: Life): string | undefined {
    return this.#successors.get(`${key} ${value}`);
  }

  /** Whether this is the value of a caller that continues a lock. */
  isSuccessor(value: string): boolean {
    return [...this.#successors.values()].includes(value);
  }

  /** Whether another caller got the key between this lock and the caller that continues it. */
  hadAnother(life: Life): boolean {
    const blocks = this.#blocks.get(life.key) ?? [];
    const last = blocks.findLastIndex(({ value }) => value === life.value);
    const next = blocks.findIndex(({ value }) => value === this.successorOf(life));
    return next - last !== 1;
  }

  /** Whether the key was taken away from this process, which may not know it yet because its lease would still last. */
  isUnawareOfLoss(key: string, process: SimulatedProcess, at: number): boolean {
    return this.#disturbed.some(
      (life) => life.key === key && life.disturbedAt !== undefined && life.until >= at && process.made(life.value),
    );
  }

  /** When the key was last taken away by force, or lost with the data. */
  disturbedAt(key: string): number {
    return this.#disturbedAt.get(key) ?? -Infinity;
  }
}
