import { LockEngine, type EngineInit } from '../../../../lib/locks/engine/lock-engine.js';
import type { LockStore } from '../../../../lib/locks/engine/store/lock-store.interface.js';
import { QUEUE_MS } from '../../../../lib/locks/stores/scripts/lock-format.js';
import { FakeClock } from '../../../support/fake-clock.js';
import { randomFrom } from '../../../support/random.mjs';
import type { BaseCallerInit } from '../callers/base-caller.js';
import { KEYS, LONGEST_EXTENSION } from '../callers/caller.js';
import type { Candidate } from '../callers/candidate.js';
import { SteadyCaller, type SteadyCallerInit } from '../callers/steady-caller.js';
import { TransactionCaller } from '../callers/transaction-caller.js';
import type { SimulatedLink } from '../process/simulated-link.js';
import { SimulatedProcess } from '../process/simulated-process.js';
import type { Log } from '../trace.js';
import type { BaseWatcher } from '../watchers/base-watcher.js';
import { CommitWatch } from '../watchers/commit-watch.js';
import { DeadlockWatch } from '../watchers/deadlock-watch.js';
import type { Invariant, Violation } from '../watchers/watched.js';
import type { Weather } from './weather.js';
import { CALM } from './weathers.js';

export const PROCESSES = 3;
const STORM_MS = 4_000;
/** How long all callers may take to finish after the storm. */
const CLEAR_MS = 300_000;

/** One simulated process, with its lock engine and connections. */
export interface App {
  readonly process: SimulatedProcess;
  readonly engine: LockEngine;
  readonly store: LockStore;
  /** One link per server. */
  readonly links: readonly SimulatedLink[];
  /** The app's callers of `lead()`. */
  readonly candidates: Candidate[];
}

/** A caller, or a program without this package. Such a program has no `process`. */
export interface Participant {
  readonly isOver: boolean;
  readonly process?: SimulatedProcess;
  live(): unknown;
}

/** Identical callers in one process. */
export interface CallerGroup extends Pick<SteadyCallerInit, 'permits' | 'pauses' | 'limit'> {
  readonly callers: number;
  readonly holds?: number;
}

/**
 * One simulation run. A few apps use locks, first during a *storm* of faults and then without faults. The seed decides
 * everything. Subclasses add the servers.
 */
export abstract class BaseWorld<W extends Weather> {
  abstract readonly watcher: BaseWatcher;
  readonly time = new FakeClock();
  readonly deadlocks: DeadlockWatch;
  readonly commits: CommitWatch;
  protected readonly random: () => number;
  protected readonly log: Log | undefined;
  protected readonly apps: App[] = [];
  protected readonly participants: Participant[] = [];
  protected readonly maxTtl: number;
  protected readonly stormEnd: number;
  protected current: W;

  constructor(
    seed: number,
    readonly weather: W,
    logTo?: (time: FakeClock) => Log,
  ) {
    this.random = randomFrom(seed);
    this.log = logTo?.(this.time);
    this.current = weather;
    this.stormEnd = this.time.now() + (weather.lasts ?? STORM_MS);
    this.maxTtl = Math.max(weather.extendsTo ?? LONGEST_EXTENSION, ...weather.ttls);

    const report = (invariant: Invariant, what: string): void => this.watcher.report(invariant, what);
    this.commits = new CommitWatch(report);
    this.deadlocks = new DeadlockWatch({
      now: () => this.time.now(),
      latency: weather.latency,
      healthySince: (process) => this.healthySince(process),
      report,
      log: this.log,
    });
  }

  /** Resolves with the first violation, if there is one. */
  async live(): Promise<Violation | undefined> {
    const { watcher, time, stormEnd } = this;
    this.plan();
    for (const participant of this.participants) void participant.live();
    if (!(await this.until(stormEnd))) return watcher.violations[0];
    this.#clearUp();
    const isOver = (): boolean => this.#waiting().length === 0;
    if (!(await this.until(stormEnd + CLEAR_MS, isOver))) return watcher.violations[0];
    if (!isOver()) watcher.report('liveness', `callers of ${this.#waiting().join()} still wait at the end`);
    await this.finish();
    await this.until(time.now() + 3 * this.maxTtl + QUEUE_MS);
    this.checkLeft();
    for (const { process } of this.apps)
      if (process.timerCount > 0)
        watcher.report('nothing left', `${process.name} still has ${process.timerCount} timers`);
    return watcher.violations[0];
  }

  protected abstract plan(): void;

  /** The time since which the servers have answered every command of the process in time. */
  protected abstract healthySince(process: SimulatedProcess): number;

  /** Checks the invariants after a step. */
  protected judge(): void {
    this.watcher.judge();
    this.deadlocks.judge();
  }

  /** Ends the faults that would last beyond the storm. */
  protected endFaults(): void {
    // Most faults end by themselves.
  }

  /** Runs after all callers have finished. */
  protected abstract finish(): Promise<void>;

  /** Checks that the servers store nothing. */
  protected abstract checkLeft(): void;

  /** Lets time pass until `isDone()`, or until `end`. Resolves with `false` after a violation. */
  protected async until(end: number, isDone = (): boolean => false): Promise<boolean> {
    const { time, watcher } = this;
    while (!isDone() && time.ring(end)) {
      await time.settle();
      this.judge();
      if (watcher.violations.length > 0) return false;
    }
    if (!isDone()) time.block(end - time.now());
    return true;
  }

  /** `drift`: how much too fast or too slow the process's clock may run. 0.01 is one percent. */
  protected newProcess(name: string, drift: number): SimulatedProcess {
    const { time, random } = this;
    return new SimulatedProcess({
      ...{ name, time, random },
      rate: 1 + drift * (2 * random() - 1),
      offset: random() * 100_000,
      onThrown: (error) =>
        this.watcher.report('no crash', `${name} threw ${error instanceof Error ? error.stack : String(error)}`),
    });
  }

  /** `isInboxRefused`: whether the server does not allow the process to subscribe. */
  protected newEngine(
    process: SimulatedProcess,
    init: Pick<EngineInit, 'store' | 'quantum' | 'maxWaiters' | 'monitor' | 'otherSpellingsOf' | 'transactionFinder'>,
    isInboxRefused = (): boolean => false,
  ): LockEngine {
    // `DeadlockWatch` only knows the calls of a `TransactionCaller`, so it cannot judge the reports of other worlds.
    if (this.weather.transactions !== undefined) this.deadlocks.watchReports(process, init.store);

    const { name, clock } = process;
    const log = {
      lost: (error: Error) => this.log?.(name, error.message),
      releaseUnconfirmed: () => undefined,
      forceReleased: () => undefined,
      dropped: () => undefined,
      mayBeStuck: () => undefined,
      listenerIsBehind: () => undefined,
      serverChanged: () => undefined,
      wakeUpsFail: () => undefined,
      wakeUpsRefused: () => {
        if (!isInboxRefused())
          this.watcher.report('no false alarm', `${name} logs that its inbox is refused, which is wrong`);
      },
    };
    return new LockEngine({ ...init, clock, random: this.random, log });
  }

  protected callerInit({ process, engine, store: { commandTimeout } }: App): BaseCallerInit {
    const { random, log, weather, stormEnd: until } = this;
    return { process, engine, watcher: this.watcher.of(process), random, log, weather, commandTimeout, until };
  }

  /** Creates callers in this app that acquire the same key again and again. */
  protected steadyCallers(app: App, groups: readonly CallerGroup[]): SteadyCaller[] {
    const init = { ...this.callerInit(app), key: KEYS[0], holds: 10 };
    return groups.flatMap(({ callers, ...terms }) =>
      Array.from({ length: callers }, () => new SteadyCaller({ ...init, ...terms })),
    );
  }

  protected transactionCallers(app: App): TransactionCaller[] {
    const init = { ...this.callerInit(app), deadlocks: this.deadlocks, commits: this.commits };
    return Array.from({ length: this.weather.transactions ?? 0 }, () => new TransactionCaller(init));
  }

  #clearUp(): void {
    this.log?.('world', 'clears up');
    this.current = { ...this.weather, ...CALM, resends: this.weather.resends };
    this.watcher.clearSince = this.time.now();
    this.endFaults();
    // Break all connections, because a silent one would otherwise stay silent after the storm.
    if (this.weather.everySilence !== undefined)
      for (const { links } of this.apps) for (const link of links) link.cut();
  }

  #waiting(): string[] {
    return this.participants
      .filter(({ isOver, process }) => !isOver && process?.isDead !== true)
      .map(({ process }) => process?.name ?? 'a foreign program');
  }
}
