import type { FakeClock } from '../../../support/fake-clock.js';
import type { Lease } from '../watchers/ledger.js';
import { SimulatedRedis } from '../redis/simulated-redis.js';

export interface NodeInit {
  readonly name: string;
  /** The simulation's clock, which has no drift. */
  readonly time: FakeClock;
  /** The speed of the server's clock. 1 is exact. */
  readonly rate: number;
  /** How far the server's clock is ahead, in ms. */
  readonly skew: number;
  /** How long the server grants no locks after it has lost its data, in ms. */
  readonly quarantine: number;
}

/** One of several independent servers, with its own clock. It remembers the locks that it lost. */
export class SimulatedNode extends SimulatedRedis {
  readonly name: string;
  readonly #init: NodeInit;
  #state: 'up' | 'frozen' | 'down' | 'gone' = 'up';
  #upSince = -Infinity;
  #opensAt = -Infinity;
  #lost: Lease[] = [];

  constructor(init: NodeInit) {
    const { name, time, rate, skew } = init;
    super({ now: () => rate * time.now(), epoch: () => time.epoch() + skew + (rate - 1) * time.now() });
    this.name = name;
    this.#init = init;
  }

  /** Whether the server is running and not frozen. */
  get isAwake(): boolean {
    return this.#state === 'up';
  }

  get isGone(): boolean {
    return this.#state === 'gone';
  }

  /** Whether the server grants no locks, because a lock that it lost with its data may still be held. */
  get isInQuarantine(): boolean {
    return this.#init.time.now() < this.#opensAt;
  }

  /** The time since which the server has been replying and granting locks. `Infinity` while it is not. */
  get healthySince(): number {
    if (!this.isAwake || this.isInQuarantine) return Infinity;
    return Math.max(this.#upSince, this.#opensAt);
  }

  /** When the owner's lease on this server expires. A lease that was lost with the data still counts. */
  claim(key: string, owner: string): number {
    const holder = this.holder(key);
    const lease = holder?.startsWith(owner) === true ? this.ledger.lease(key, holder) : undefined;
    const lost = this.#lost.filter((each) => each.key === key && each.value.startsWith(owner));
    return Math.max(...[lease, ...lost].map((each) => (each?.until ?? -Infinity) / this.#init.rate));
  }

  /** When the key first had this value, on the simulation's clock. */
  grantedAt(key: string, value: string): number {
    return (this.ledger.lease(key, value)?.since ?? Infinity) / this.#init.rate;
  }

  override freeze(): void {
    if (this.#state !== 'up') return;
    this.#state = 'frozen';
    super.freeze();
  }

  override thaw(): void {
    if (this.#state !== 'frozen') return;
    this.#comeUp();
    super.thaw();
  }

  override stop(): void {
    this.#state = 'down';
    super.stop();
  }

  start(): void {
    if (this.#state !== 'down') return;
    this.#comeUp();
    this.isUp = true;
  }

  /** Stops the server for good. */
  leave(): void {
    this.stop();
    this.#state = 'gone';
  }

  /** Wipes the data. The server then grants no locks for `quarantine` ms, or until `endQuarantine()` is called. */
  lose(keys: readonly string[], quarantine = this.#init.quarantine): void {
    this.#opensAt = this.#init.time.now() + quarantine;
    for (const key of keys) {
      const holder = this.holder(key);
      const lease = holder === undefined ? undefined : this.ledger.lease(key, holder);
      if (lease !== undefined) this.#lost.push({ ...lease });
    }
    super.flush(keys);
  }

  endQuarantine(): void {
    this.#opensAt = this.#init.time.now();
  }

  #comeUp(): void {
    this.#state = 'up';
    this.#upSince = this.#init.time.now();
  }
}
