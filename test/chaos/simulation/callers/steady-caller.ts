import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import { BaseCaller, type BaseCallerInit } from './base-caller.js';

export interface SteadyCallerInit extends BaseCallerInit {
  readonly key: string;
  /** How many callers may hold the key at once. Default: 1. */
  readonly permits?: number;
  /** The longest time for which the caller holds the key, in ms. */
  readonly holds: number;
  /** The longest pause between two locks, in ms. */
  readonly pauses: number;
  /** The longest wait for the key that still counts as fair, in ms. */
  readonly limit: number;
}

/** A caller that acquires the same key again and again. */
export class SteadyCaller extends BaseCaller<SteadyCallerInit> {
  protected async spendTime(): Promise<void> {
    const { process, until, pauses } = this.init;
    while (process.time.now() < until) {
      await this.#takeTurn();
      if (pauses > 0) await process.sleep(this.upTo(pauses));
    }
  }

  async #takeTurn(): Promise<void> {
    const { process, engine, watcher, key, permits = 1, limit, holds } = this.init;
    const terms = { ...DEFAULT_OPTIONS, wait: Infinity, permits };
    const waiting = watcher.startWait({
      process,
      what: `acquire ${key}`,
      key,
      keys: [key],
      permits,
      limit,
      invariant: 'fairness',
    });
    const lock = await engine.acquire([key], terms);
    watcher.endWait(waiting);
    const holding = watcher.onAcquired(process, lock, terms);
    await process.sleep(this.upTo(holds));
    watcher.checkIsHeld(holding);
    watcher.onReleased(holding);
    await lock.release();
  }
}
