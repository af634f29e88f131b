import { DEFAULT_TTL_MS } from '../../../../lib/api/constants.js';
import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { BaseCaller, type BaseCallerInit } from '../callers/base-caller.js';
import { KEYS } from '../callers/caller.js';
import type { SimulatedLink } from '../process/simulated-link.js';
import type { Holding } from '../watchers/watched.js';
import type { QuorumWatcher } from './quorum-watcher.js';

const EXPECTED = new Set(['LOCK_NOT_ACQUIRED', 'LOCK_BACKEND', 'LOCK_LOST']);
/** The share of long leases that are longer than all earlier ones of the caller. */
const GROWS = 0.25;
/** The share of long leases during which the process cannot reach one of the servers. */
const CUT_OFF = 0.3;

export interface OccasionalCallerInit extends BaseCallerInit {
  readonly watcher: QuorumWatcher;
  readonly links: readonly SimulatedLink[];
  /** The longest pause between two attempts, in ms. */
  readonly pauses: number;
  /** The caller's longest `ttl`, extension or `minHold`, in ms. Default: brief holds with the default `ttl`. */
  readonly longestLease?: number;
}

/** What a caller does with one lock. */
interface Work {
  readonly terms: Partial<AcquireOptions>;
  readonly extendsTo?: number;
  readonly holdsFor: number;
}

/** The only caller of its process. It tries a lock now and then, and its process sends nothing in between. */
export class OccasionalCaller extends BaseCaller<OccasionalCallerInit> {
  /** The current length of this caller's long leases, in ms. It only grows. */
  #lease = 0;

  protected async spendTime(): Promise<void> {
    const { process, until, pauses } = this.init;
    await process.sleep(this.upTo(this.chance(0.6) ? 1_000 : pauses));
    while (process.time.now() < until) {
      await this.#takeTurn(this.#drawWork());
      await process.sleep(this.upTo(pauses));
    }
  }

  #drawWork(): Work {
    const { longestLease } = this.init;
    if (longestLease === undefined) return { terms: {}, holdsFor: this.upTo(50) };

    if (this.#lease === 0 || this.chance(GROWS)) {
      const least = Math.max(this.#lease, DEFAULT_TTL_MS);
      this.#lease = Math.floor(least + this.upTo(longestLease - least));
    }
    const lease = this.#lease;
    // To the servers, a holder that does not renew looks like one whose event loop is blocked by a long computation.
    const renew = this.chance(0.2);
    const upToLease = this.chance(0.3) ? this.upTo(50) : lease * (0.6 + this.upTo(0.35));
    return this.one<Work>([
      { terms: { renew, ttl: lease }, holdsFor: upToLease },
      { terms: { renew }, extendsTo: lease, holdsFor: upToLease },
      { terms: { renew, minHold: lease }, holdsFor: this.upTo(DEFAULT_TTL_MS) },
    ]);
  }

  async #takeTurn(work: Work): Promise<void> {
    const { process, engine, watcher, log, links, longestLease, commandTimeout } = this.init;
    const key = this.one(KEYS);
    const terms = { ...DEFAULT_OPTIONS, wait: 0, ...work.terms };
    if (longestLease !== undefined && this.chance(CUT_OFF)) this.one(links).fallSilent(work.holdsFor + 5_000);

    log?.(process.name, `wants ${key} for ${JSON.stringify(work)}`);
    const call = { process, what: `acquire ${key}`, key, keys: [key], wait: 0, limit: commandTimeout };
    const waiting = watcher.startWait(call);
    const lock = await engine.acquire([key], terms).catch((error: unknown) => {
      watcher.onRejected(waiting, error);
      return this.#expect(error);
    });
    watcher.endWait(waiting);
    if (lock !== undefined) await this.#hold(watcher.onAcquired(process, lock, terms), work);
  }

  async #hold(holding: Holding, { extendsTo, holdsFor }: Work): Promise<void> {
    const { process, watcher, log } = this.init;
    const { lock } = holding;
    log?.(process.name, `has ${lock.key} by token ${lock.fencingToken}`);
    if (extendsTo !== undefined) await lock.extend(extendsTo).catch((error: unknown) => this.#expect(error));
    await process.sleep(holdsFor);

    log?.(process.name, `releases ${lock.key} of token ${lock.fencingToken}`);
    watcher.checkIsHeld(holding);
    watcher.onReleased(holding);
    const wasHeld = lock.isHeld;
    const outcome = await lock.release().catch((error: unknown) => this.#expect(error));
    if (wasHeld && outcome === 'released') watcher.expectKept(holding);
  }

  #expect(error: unknown): undefined {
    const { process, watcher, log } = this.init;
    log?.(process.name, `rejected: ${String(error)}`);
    const isExpected = error instanceof RedisLockError && EXPECTED.has(error.code);
    if (!isExpected) watcher.report('no crash', `${process.name} gets ${String(error)}`);
  }
}
