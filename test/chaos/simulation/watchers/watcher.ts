import { HandOffWatch } from './hand-off-watch.js';
import { KeyWatch } from './key-watch.js';
import { RefusalWatch } from './refusal-watch.js';
import { LossWatch } from './loss-watch.js';
import type { LockLostError } from '../../../../lib/errors/lock-lost.error.js';
import { KeptWatch } from './kept-watch.js';
import type { Life } from './ledger.js';
import { RESERVED } from '../../../../lib/stores/scripts/lock-format.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import type { SimulatedRedis } from '../redis/simulated-redis.js';
import { TOLERANCE_MS, type Holding, type Invariant, type Waiting } from './watched.js';
import { isLinkReliable } from '../world/weather.js';
import { name, BaseWatcher, type BaseWatcherInit } from './base-watcher.js';

export interface WatcherInit extends BaseWatcherInit {
  readonly server: SimulatedRedis;
  readonly maxTtl: number;
}

/** Compares the data of the server with what callers believe. */
export class Watcher extends BaseWatcher {
  readonly #init: WatcherInit;
  readonly #isReliable: boolean;
  readonly #lastToken = new Map<string, number>();
  /** The last token of a caller that held the key alone. */
  readonly #lastAlone = new Map<string, number>();
  readonly #usedTokens = new Set<string>();
  readonly handOffs: HandOffWatch;
  readonly #keys: KeyWatch;
  readonly #kept: KeptWatch;
  readonly #refusals: RefusalWatch;
  readonly #losses: LossWatch;

  constructor(init: WatcherInit) {
    super(init);
    this.#init = init;
    this.#isReliable = isLinkReliable(init.weather);
    const report = (invariant: Invariant, what: string): void => this.report(invariant, what);
    const about = { ...init, holdings: this.holdings, waitings: this.waitings, report };
    const aboutNew = { ...about, goodSince: (process: SimulatedProcess) => this.goodSince(process, 'acquire') };
    this.handOffs = new HandOffWatch(about);
    this.#keys = new KeyWatch(aboutNew, this.handOffs);
    this.#kept = new KeptWatch(about);
    this.#losses = new LossWatch(about);
    this.#refusals = new RefusalWatch(aboutNew);
  }

  override releases(holding: Holding): void {
    super.releases(holding);
    // The time of a ticket replaces `minHold`.
    if (!this.handOffs.hasHandedOff(holding)) this.#kept.onReleased(holding);
  }

  override judge(): void {
    super.judge();
    this.#kept.judge();
    this.#refusals.judge();
    this.#losses.judge();
    this.handOffs.judge();
  }

  refuses(waiting: Waiting, error: unknown): void {
    this.#refusals.onRefused(waiting, error);
  }

  override hasQuit(process: SimulatedProcess): void {
    this.handOffs.hasQuit(process);
    if (this.#isReliable) for (const key of this.#init.keys) this.#keys.checkGone(key, process);
  }

  /** The process moves to another server, where its locks are missing. */
  protected handOver(process: SimulatedProcess, to: Watcher): void {
    const { server, keys, now } = this.#init;
    for (const key of keys)
      for (const value of server.holders(key))
        if (process.made(value)) server.ledger.leaveBehind(key, value, now(), to.#init.server.ledger);
    for (const holding of this.holdings)
      if (holding.process === process && this.holdings.delete(holding)) to.holdings.add(holding);
    for (const waiting of this.waitings)
      if (waiting.process === process && this.waitings.delete(waiting)) to.waitings.add(waiting);
  }

  protected override onGranted(holding: Holding): void {
    this.#keys.onGranted(holding.lock.keys);
    this.handOffs.onGranted(holding);
    this.#losses.onGranted(holding);
  }

  /** A server with full memory only refuses new holders. */
  protected override goodSince(process: SimulatedProcess, what: string): number {
    const since = super.goodSince(process, what);
    return what.startsWith('acquire') ? Math.max(since, this.#init.server.roomSince) : since;
  }

  protected override onLost(holding: Holding, loss: LockLostError): void {
    this.#losses.onLost(holding, loss);
  }

  protected judgeKey(key: string): void {
    this.#keys.judge(key, this.clearSince);
  }

  /** Callers that share a key get their tokens in any order. These are greater than that of the last caller that held the key alone. */
  protected checkToken({ process, lock, grantedAt, terms }: Holding): void {
    const { ledger } = this.#init.server;
    const token = lock.fencingToken;
    const blocks = lock.keys.map((key) => ledger.blockOf(key, token)).filter((block) => block !== undefined);
    const mintedAt = blocks[0]?.at ?? -Infinity;
    if (blocks.length === 0) this.report('fencing', `${process.name} got the token ${token}, which never existed`);
    for (const key of lock.keys) {
      const last = (terms.permits === 1 ? this.#lastToken : this.#lastAlone).get(key) ?? 0;
      const mayBeLate = ledger.disturbedAt(key) >= mintedAt && token !== last;
      if (token <= last && !mayBeLate)
        this.report('fencing', `${process.name} got the token ${token} for ${key} after ${last} at ${grantedAt}`);
      this.#lastToken.set(key, Math.max(this.#lastToken.get(key) ?? 0, token));
      if (terms.permits === 1) this.#lastAlone.set(key, Math.max(this.#lastAlone.get(key) ?? 0, token));
      else if (this.#usedTokens.size === this.#usedTokens.add(`${key} ${token}`).size)
        this.report('fencing', `${process.name} got the token ${token} for ${key}, like another caller before`);
    }
  }

  /**
   * Unless a holder was notified of a loss, the server has its value, or the holder cannot know yet that the key was taken
   * away. Returns whether the server has the value.
   */
  protected checkTruth(holding: Holding, key: string): boolean {
    const { lock, process } = holding;
    const holder = this.#init.server.holder(key);
    const value = this.#init.server.ledger.blockOf(key, lock.fencingToken)?.value;
    if (value === undefined) return this.#checkRaised(holding, key, holder);
    const life = this.#init.server.ledger.life(key, value);
    if (this.#init.server.holders(key).includes(value)) {
      const claimed = this.#init.now() + (lock.expiresAt - process.clock.epoch()) / process.rate;
      // After the server's clock was set, the next reply to a renewal shows that the lease ends earlier.
      const mayKnow = this.#init.now() > this.#init.server.ledger.disturbedAt(key) + 2 * this.#init.weather.latency;
      if (mayKnow && claimed > (life?.until ?? 0))
        this.report(
          'notified in time',
          `${name(holding)} believes in its lease for ${(claimed - (life?.until ?? 0)).toFixed(1)} ms too long`,
        );
      return true;
    }
    if (life?.disturbedAt !== undefined && this.#init.now() <= this.#excusedUntil(holding, life)) return false;
    const isOthers = holder !== undefined && !holder.startsWith(RESERVED);
    this.report(
      isOthers ? 'exclusion' : 'notified in time',
      `${name(holding)} believes that it holds ${key}, which is ${holder ?? 'free'}`,
    );
    return false;
  }

  /**
   * With several keys, the token may be that of another key. Then only the process is known, and when the key was taken
   * away.
   */
  #checkRaised(holding: Holding, key: string, holder: string | undefined): boolean {
    const { lock, grantedAt } = holding;
    const value = lock.keys
      .map((other) => this.#init.server.ledger.blockOf(other, lock.fencingToken)?.value)
      .find((other) => other !== undefined);
    const instance = value?.slice(0, value.indexOf('#') + 1);
    const takenAt = this.#init.server.ledger.disturbedAt(key);
    const life = this.#init.server.ledger.life(key, holder ?? '');
    // If the value is younger, the process may have it for a caller that continues another lock.
    const isTheSame = (life?.since ?? Infinity) <= grantedAt;
    if (isTheSame && instance !== undefined && holder?.startsWith(instance) === true) return true;
    if (takenAt >= grantedAt - this.#init.maxTtl && this.#init.now() <= takenAt + this.#init.maxTtl) return false;
    this.report(
      holder === undefined ? 'notified in time' : 'exclusion',
      `${name(holding)} believes that it holds ${key}, which is ${holder ?? 'free'}`,
    );
    return false;
  }

  /** A holder with a working connection notices a loss by its next renewal. Any other holder notices it when its lease ends. */
  #excusedUntil({ process, terms, ttl }: Holding, { until, ttl: last, disturbedAt = 0 }: Life): number {
    if (!terms.renew || !this.#isReliable || process.lastPauseAt >= disturbedAt) return until;
    return Math.min(
      until,
      disturbedAt + (Math.max(ttl, last) / 3) * 1.02 + 4 * this.#init.weather.latency + TOLERANCE_MS,
    );
  }
}
