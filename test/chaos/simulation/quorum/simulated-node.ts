import type { FakeClock } from '../../../support/fake-clock.js';
import type { Life } from '../watchers/ledger.js';
import { SimulatedRedis } from '../redis/simulated-redis.js';

export interface NodeInit {
  readonly name: string;
  /** True time. */
  readonly time: FakeClock;
  /** How fast its clock runs. 1: exactly right. */
  readonly rate: number;
  /** How far its clock is ahead, in ms. */
  readonly skew: number;
  /** How long it grants nothing after it lost its data, in ms. */
  readonly quarantine: number;
}

/** One of several independent servers, with its own clock. It remembers the locks that it lost. */
export class SimulatedNode extends SimulatedRedis {
  readonly name: string;
  readonly #init: NodeInit;
  #state: 'up' | 'frozen' | 'down' | 'gone' = 'up';
  #upSince = -Infinity;
  #opensAt = -Infinity;
  #lost: Life[] = [];

  constructor(init: NodeInit) {
    const { name, time, rate, skew } = init;
    super({ now: () => rate * time.now(), epoch: () => time.epoch() + skew + (rate - 1) * time.now() });
    this.name = name;
    this.#init = init;
  }

  /** Whether it runs and answers. */
  get isAwake(): boolean {
    return this.#state === 'up';
  }

  get isGone(): boolean {
    return this.#state === 'gone';
  }

  /** Whether a lock that it lost may still be held. */
  get isInQuarantine(): boolean {
    return this.#init.time.now() < this.#opensAt;
  }

  /** Since when it answers and grants locks. `Infinity` while it does not. */
  get goodSince(): number {
    if (!this.isAwake || this.isInQuarantine) return Infinity;
    return Math.max(this.#upSince, this.#opensAt);
  }

  /** Until when the owner has the key on this server, or would have it if the server had kept its data. */
  claim(key: string, owner: string): number {
    const holder = this.holder(key);
    const life = holder?.startsWith(owner) === true ? this.ledger.life(key, holder) : undefined;
    const lost = this.#lost.filter((each) => each.key === key && each.value.startsWith(owner));
    return Math.max(...[life, ...lost].map((each) => (each?.until ?? -Infinity) / this.#init.rate));
  }

  /** When the key first had this value, in true time. */
  grantedAt(key: string, value: string): number {
    return (this.ledger.life(key, value)?.since ?? Infinity) / this.#init.rate;
  }

  override freeze(): void {
    if (this.#state !== 'up') return;
    this.#state = 'frozen';
    super.freeze();
  }

  override thaw(): void {
    if (this.#state !== 'frozen') return;
    this.#come();
    super.thaw();
  }

  override stop(): void {
    this.#state = 'down';
    super.stop();
  }

  start(): void {
    if (this.#state !== 'down') return;
    this.#come();
    this.isUp = true;
  }

  /** For good. */
  leave(): void {
    this.stop();
    this.#state = 'gone';
  }

  /** `quarantine`: how long it grants nothing, in ms. With `Infinity`, until `endQuarantine()`. */
  lose(keys: readonly string[], quarantine = this.#init.quarantine): void {
    this.#opensAt = this.#init.time.now() + quarantine;
    for (const key of keys) {
      const holder = this.holder(key);
      const life = holder === undefined ? undefined : this.ledger.life(key, holder);
      if (life !== undefined) this.#lost.push({ ...life });
    }
    super.flush(keys);
  }

  endQuarantine(): void {
    this.#opensAt = this.#init.time.now();
  }

  #come(): void {
    this.#state = 'up';
    this.#upSince = this.#init.time.now();
  }
}
