import { isDueToStall } from '../../../../lib/engine/store/store-failure.js';
import type { AcquireOptions } from '../../../../lib/engine/lock-engine.js';
import type { LockHandle } from '../../../../lib/engine/lock/lock-handle.js';
import { LockLostError } from '../../../../lib/errors/lock-lost.error.js';
import { COMMAND_TIMEOUT_MS } from '../../../../lib/redis-lock.constants.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { TOLERANCE_MS, type Violation, type Holding, type Invariant, type Waiting, type Call } from './watched.js';
import { longestWay, type Weather } from '../world/weather.js';

/** How long the effects of a failed connection may last: a waiting process sleeps, and its next command times out. */
const MEMORY_MS = 2_000 + COMMAND_TIMEOUT_MS;

export interface BaseWatcherInit {
  /** True time. */
  readonly now: () => number;
  readonly weather: Weather;
  /** The longest time that one way may take, in ms. Default: that of the weather. */
  readonly longestWay?: number;
  readonly keys: readonly string[];
  /** Since when the servers answer all commands of a process in time. */
  readonly goodSince: (process: SimulatedProcess) => number;
}

/** Knows all waiting callers and all holders, and checks them after each step. Subclasses know the data of the servers. */
export abstract class BaseWatcher {
  readonly violations: Violation[] = [];
  granted = 0;
  /** When the storm ended. */
  clearSince = Infinity;
  protected readonly holdings = new Set<Holding>();
  protected readonly waitings = new Set<Waiting>();
  readonly #init: BaseWatcherInit;

  constructor(init: BaseWatcherInit) {
    this.#init = init;
  }

  /** The watcher for the callers of this process. */
  of(_process: SimulatedProcess): this {
    return this;
  }

  report(invariant: Invariant, what: string): void {
    this.violations.push({ invariant, what });
  }

  /** A caller begins to wait. */
  waits(call: Call): Waiting {
    const { process } = call;
    const waiting: Waiting = {
      ...call,
      begin: this.#init.now(),
      since: process.clock.now(),
      blockedBefore: process.blockedMs,
    };
    this.waitings.add(waiting);
    return waiting;
  }

  /** From now on the caller waits no longer than `limit`. */
  hurries(waiting: Waiting, limit: number): void {
    waiting.limit = Math.min(waiting.limit, waiting.process.clock.now() - waiting.since + limit);
  }

  /** The wait is over. */
  arrives(waiting: Waiting): void {
    this.waitings.delete(waiting);
    this.#checkTimeout(waiting);
  }

  /** The caller does not get the lock. */
  abstract refuses(waiting: Waiting, error: unknown): void;

  /** The caller got an error that says that Redis failed. A pause is no excuse, unless the error is one about that pause. */
  isAlarmed({ process, what, begin }: Waiting, error: unknown): void {
    if (isDueToStall(error) && process.lastPauseAt + MEMORY_MS >= begin) return;

    const { weather, longestWay: way = longestWay(weather) } = this.#init;
    const roundTrip = 2 * way + TOLERANCE_MS;
    const isLeaseTooShort = what.startsWith('acquire') && roundTrip > Math.min(...weather.ttls);
    if (!isLeaseTooShort && this.goodSince(process, what) + MEMORY_MS < begin)
      this.report('no false alarm', `${process.name} ${what} gets an error about Redis, which did not fail`);
  }

  /** An operator takes the key away from now on, until the returned function is called. */
  takesAway(_key: string): () => void {
    // Subclasses may excuse the holders.
    return () => undefined;
  }

  /** The process has closed its client, and its last command has reached the server. */
  hasQuit(_process: SimulatedProcess): void {
    // Subclasses may check what it has left behind.
  }

  gets(process: SimulatedProcess, lock: LockHandle, terms: AcquireOptions): Holding {
    this.granted += 1;
    const { signal } = lock;
    const holding: Holding = {
      process,
      lock,
      terms,
      grantedAt: this.#init.now(),
      ttl: terms.ttl,
      isNotified: signal.aborted,
    };
    signal.addEventListener('abort', () => {
      if (!(signal.reason instanceof LockLostError)) return void (holding.isStopped = true);
      this.onLost(holding, signal.reason);
      holding.isNotified = true;
    });
    this.holdings.add(holding);
    this.onGranted(holding);
    if (!lock.isHeld) this.report('notified in time', `${name(holding)} got a lock that was already lost`);
    else this.checkToken(holding);
    return holding;
  }

  /** The caller checks `isHeld`. */
  looks(holding: Holding): void {
    const { lock } = holding;
    if (!lock.isHeld) return;
    if (holding.isNotified)
      this.report('notified in time', `${name(holding)} is held after the caller was notified of its loss`);
    for (const key of lock.keys) this.checkTruth(holding, key);
  }

  releases(holding: Holding): void {
    this.holdings.delete(holding);
  }

  /** Checks all invariants after a step of the world. */
  judge(): void {
    const believers = new Map<string, Holding[]>();
    for (const holding of this.holdings) {
      const { process, lock } = holding;
      // A signal aborts only once. After a leader was asked to finish, only the lock shows a loss.
      if (holding.isStopped === true && process.isAtRest) holding.isNotified = lock.loss !== undefined;
      if (process.isDead || holding.isNotified) this.holdings.delete(holding);
      else if (process.isAtRest && !(holding.isHandedOff === true && lock.isReleased))
        for (const key of lock.keys) if (this.checkTruth(holding, key)) this.#checkRoom(believers, holding, key);
    }
    for (const waiting of this.waitings) {
      if (waiting.process.isDead) this.waitings.delete(waiting);
      else if (waiting.process.isAtRest) this.#checkTimeout(waiting);
    }
    for (const key of this.#init.keys) this.judgeKey(key);
  }

  /** Since when the servers answer such commands of the process in time. */
  protected goodSince(process: SimulatedProcess, _what: string): number {
    return this.#init.goodSince(process);
  }

  /** A caller got the lock. */
  protected onGranted(_holding: Holding): void {
    // Subclasses may need to know.
  }

  /** The holder is notified that it has lost the lock. */
  protected onLost(_holding: Holding, _loss: LockLostError): void {
    // Subclasses may check the reason.
  }

  protected abstract checkToken(holding: Holding): void;

  /** Checks that the servers agree with the holder. Returns whether they do. If not, the holder may still be excused. */
  protected abstract checkTruth(holding: Holding, key: string): boolean;

  /** Checks the data of the servers for this key. */
  protected abstract judgeKey(key: string): void;

  #checkTimeout({ process, what, since, limit, blockedBefore, invariant = 'timeout' }: Waiting): void {
    const waited = process.clock.now() - since - (process.blockedMs - blockedBefore);
    if (waited > limit + TOLERANCE_MS)
      this.report(invariant, `${process.name} ${what} takes ${waited.toFixed(0)} ms, not ${limit}`);
  }

  /** Each holder allows `permits - 1` others beside it, and readers only join readers. */
  #checkRoom(believers: Map<string, Holding[]>, holding: Holding, key: string): void {
    const all = [...(believers.get(key) ?? []), holding];
    const suits = ({ terms: { permits } }: Holding): boolean =>
      permits === Infinity ? all.every((other) => other.terms.permits === Infinity) : all.length <= permits;
    if (!all.every(suits)) this.report('exclusion', `${all.map(name).join(' and ')} hold ${key}`);
    believers.set(key, all);
  }
}

export function name({ process, lock }: Holding): string {
  return `${process.name} (token ${lock.fencingToken}, ${lock.keys.join()})`;
}
