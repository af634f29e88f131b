import { LockClosedError } from '../../../../lib/api/errors/lock-closed.error.js';
import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import { NO_MONITOR, type LockMonitor } from '../../../../lib/locks/engine/context/lock-monitor.interface.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import { LeaderElection } from '../../../../lib/locks/engine/leader-election.js';
import { toLeadOptions } from '../../../../lib/locks/options/lead-options.js';
import { DEFAULT_OPTIONS } from '../../../../lib/locks/options/lock-options.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import type { BaseWatcher } from '../watchers/base-watcher.js';
import type { Holding, Waiting } from '../watchers/watched.js';
import { BaseCaller, type BaseCallerInit } from './base-caller.js';

const LABEL = 'lead';
const MEAN_CALL_MS = 2_500;
const LONGEST_LEAD_MS = 700;
const LONGEST_STEP_MS = 100;
/** How long a process must not lead after its leader function failed: one second, minus a margin for timers. */
const REST_MS = 990;
const FAILURE_CHANCE = 0.3;

export interface CandidateInit extends BaseCallerInit {
  readonly key: string;
}

/** A caller of `lead()`. Its function returns, throws, or runs until it is asked to finish. */
export class Candidate extends BaseCaller<CandidateInit> {
  readonly #leaders: LeaderElection;
  /** The leader's lock, while the leader function runs. */
  #holding: Holding | undefined;
  /** Ends the current call of `lead()`. */
  #call: AbortController | undefined;
  /** Set once `lead()` was asked to end. The watcher uses it to check that `lead()` ends in time. */
  #ending: Waiting | undefined;
  #failure: Error | undefined;
  #restsUntil = -Infinity;

  constructor(init: CandidateInit) {
    super(init);
    const { process, engine, watcher } = init;
    // `lead()` waits out an outage, so a Redis error is only expected if a reply can be malformed.
    const expected = ['LOCK_QUEUE_FULL', ...(init.weather.poison > 0 ? ['LOCK_BACKEND'] : [])];
    const isExpected = (error: unknown): boolean => error instanceof RedisLockError && expected.includes(error.code);
    const check = (isFine: boolean, error: unknown): void =>
      isFine ? undefined : watcher.report('no crash', `${process.name} cannot lead: ${String(error)}`);
    this.#leaders = new LeaderElection({
      engine,
      clock: process.clock,
      log: {
        leaderFailed: (_, error) => check(error === this.#failure, error),
        leaderInterrupted: () => undefined,
        leaderReturned: () => undefined,
        leadRefused: (_, error) => check(isExpected(error), error),
      },
    });
  }

  protected async spendTime(): Promise<void> {
    const { process, until } = this.init;
    try {
      await process.sleep(this.upTo(300));
      while (process.time.now() < until) await this.#lead();
    } catch (error) {
      if (!(error instanceof LockClosedError)) throw error;
    }
  }

  shutDown(): void {
    this.#end(() => this.#leaders.close());
  }

  async #lead(): Promise<void> {
    const { process, watcher, random, log, key, weather, until } = this.init;
    const controller = new AbortController();
    const { signal } = controller;
    const { ttls } = weather;
    const ttl = ttls[Math.floor(random() * ttls.length)] ?? DEFAULT_OPTIONS.ttl;
    const terms = toLeadOptions({ ttl, label: LABEL, signal }, DEFAULT_OPTIONS);
    const ms = Math.min(-Math.log(1 - random()) * MEAN_CALL_MS, until - process.time.now());
    const giveUp = (): void => controller.abort(new Error('enough'));
    void process.sleep(ms).then(() => (this.#call === controller ? this.#end(giveUp) : undefined));
    this.#call = controller;
    this.#restsUntil = -Infinity;
    log?.(process.name, `wants to lead under ${key} ttl ${ttl}`);
    try {
      await this.#leaders.lead(key, terms, (lock) =>
        this.#work(watcher.onAcquired(process, lock as LockHandle, terms)),
      );
      if (this.#ending === undefined) watcher.report('liveness', `${process.name} stops leading by itself`);
    } finally {
      if (this.#ending !== undefined) watcher.endWait(this.#ending);
      this.#call = this.#ending = undefined;
    }
    if (this.#holding !== undefined) watcher.report('exclusion', `${process.name} still leads after the end of lead()`);
  }

  /** Asks `lead()` to end. A leader has to be notified at once. */
  #end(ask: () => void): void {
    const { process, watcher, commandTimeout } = this.init;
    ask();
    if (this.#holding?.lock.signal.aborted === false)
      watcher.report('notified in time', `${process.name} leads and is not asked to finish`);
    if (this.#call === undefined) return;
    const limit = 2 * LONGEST_STEP_MS + commandTimeout;
    this.#ending ??= watcher.startWait({ process, what: 'the end of lead()', limit });
  }

  async #work(holding: Holding): Promise<void> {
    const { process, watcher, random, log } = this.init;
    const { lock } = holding;
    const early = this.#restsUntil - process.clock.now();
    if (early > 0) watcher.report('fairness', `${process.name} leads ${early.toFixed(0)} ms early after its failure`);
    log?.(process.name, `leads under ${lock.key} by token ${lock.fencingToken}`);
    this.#holding = holding;
    const end = process.time.now() + random() * LONGEST_LEAD_MS;
    while (!lock.signal.aborted && process.time.now() < end) await this.#step(holding);
    // A leader that is asked to finish completes its current step.
    if (lock.signal.aborted) await this.#step(holding);
    watcher.onReleased(holding);
    this.#holding = undefined;
    log?.(process.name, `stops leading under ${lock.key}`);
    lock.signal.throwIfAborted();
    if (random() >= FAILURE_CHANCE) return;
    this.#restsUntil = process.clock.now() + REST_MS;
    throw (this.#failure = new Error('the leader fails'));
  }

  async #step(holding: Holding): Promise<void> {
    const { process, watcher, random } = this.init;
    await process.sleep(random() * LONGEST_STEP_MS);
    watcher.checkIsHeld(holding);
  }
}

/** A monitor that registers each waiting `lead()` call of the process with the watcher. */
export function watchCandidates(process: SimulatedProcess, watcher: BaseWatcher): LockMonitor {
  return {
    ...NO_MONITOR,
    monitorsCalls: true,
    acquiring: async ({ keys, label }, ask) => {
      if (label !== LABEL) return ask();
      const [key] = keys;
      const waiting = watcher.startWait({ process, what: `acquire ${key}`, key, keys, limit: Infinity });
      return ask().finally(() => watcher.endWait(waiting));
    },
  };
}
