import { LockClosedError } from '../errors/lock-closed.error.js';
import type { Lock } from '../interfaces/lock.interface.js';
import { cancelWith } from './util/abort-listeners.js';
import { CancellationToken } from './util/cancellation-token.js';
import type { AcquireOptions, LockEngine } from './lock-engine.js';
import type { LockHandle } from './lock/lock-handle.js';
import { steadyNow, type Clock } from './time/clock.js';

/**
 * How long a process rests after its leader has failed, or has ended sooner than this. Meanwhile, another process can
 * take the lead.
 */
const REST_MS = 1_000;

/** Receives errors that no caller awaits. No method may throw. */
export interface LeadLog {
  /** The function of a leader threw an error. */
  leaderFailed(key: string, error: unknown): void;
  /** The function threw an error after its signal had aborted, which ends most work with an error. */
  leaderInterrupted(key: string, error: unknown): void;
  /** The function returned at once, although its signal had not aborted. Called once for each call of `lead()`. */
  leaderReturned(key: string): void;
  /** The process cannot queue for the lead. Called once for the same failure in a row. */
  leadRefused(key: string, error: unknown): void;
}

/** What `Leaders` needs of the lock service. */
export interface LeaderElectionInit {
  readonly engine: LockEngine;
  readonly clock: Clock;
  readonly log: LeadLog;
}

/** One call of `lead()`. */
interface Candidate {
  readonly key: string;
  readonly terms: AcquireOptions;
  readonly fn: (lock: Lock) => unknown;
  /** Ends the call. */
  readonly stop: CancellationToken;
  /** Why the last attempt to queue failed. */
  refusal: string | undefined;
  /** The log knows that the function returns at once. */
  isKnownToReturn: boolean;
}

/** Runs functions on one process at a time, again and again, until the app shuts down. */
export class LeaderElection {
  readonly #stops = new Set<CancellationToken>();
  #isClosed = false;

  constructor(private readonly init: LeaderElectionInit) {}

  /** Resolves when `terms.signal` has aborted or the app shuts down, after `fn` has ended. */
  async lead(key: string, terms: AcquireOptions, fn: Candidate['fn']): Promise<void> {
    if (this.#isClosed) throw new LockClosedError(key);
    const stop = new CancellationToken();
    const candidate = { key, terms: { ...terms, signal: stop }, fn, stop, refusal: undefined, isKnownToReturn: false };
    this.#stops.add(stop);
    try {
      const run = (): Promise<void> => this.#run(candidate);
      await (terms.signal === undefined ? run() : cancelWith(terms.signal, stop, run));
    } finally {
      this.#stops.delete(stop);
    }
  }

  /** Asks all leaders to finish, and refuses new ones. Other locks are not affected. */
  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stops) stop.cancel(new LockClosedError());
  }

  async #run(candidate: Candidate): Promise<void> {
    while (!candidate.stop.aborted) {
      const lock = await this.#queue(candidate);
      const mayGoOn = lock !== undefined && (await this.#work(candidate, lock));
      // Also without a failure: with locks in memory, a function that returns at once would block the event loop.
      await this.#rest(mayGoOn ? 0 : REST_MS, candidate.stop);
    }
  }

  /** Returns `undefined` if it was stopped, or if the lock cannot be acquired. */
  async #queue(candidate: Candidate): Promise<LockHandle | undefined> {
    const { key, terms, stop } = candidate;
    try {
      const lock = await this.init.engine.acquire([key], terms);
      candidate.refusal = undefined;
      return lock;
    } catch (error) {
      if (stop.aborted) return undefined;
      const refusal = causeOf(error);
      if (refusal !== candidate.refusal) this.init.log.leadRefused(key, error);
      candidate.refusal = refusal;
      return undefined;
    }
  }

  /** Runs the function under the lock. Returns whether the process may queue again at once. */
  async #work(candidate: Candidate, lock: LockHandle): Promise<boolean> {
    const { key, fn, stop } = candidate;
    const { clock, log } = this.init;
    const startedAt = steadyNow(clock);
    // Noted when the function ends: the release after it may find the lock gone, which also aborts the signal.
    const end = { wasAborted: false };
    const run = async (): Promise<void> => {
      try {
        if (!stop.aborted) await fn(lock);
      } finally {
        end.wasAborted = lock.signal.aborted;
      }
    };
    const onStop = (): void => lock.stop(stop.reason);
    stop.addEventListener('abort', onStop);
    const hasLasted = (): boolean => steadyNow(clock) - startedAt >= REST_MS;
    try {
      await this.init.engine.hold(lock, run);
      if (end.wasAborted || hasLasted()) return hasLasted();
      if (!candidate.isKnownToReturn) log.leaderReturned(key);
      candidate.isKnownToReturn = true;
      return false;
    } catch (error) {
      if (end.wasAborted) log.leaderInterrupted(key, error);
      else log.leaderFailed(key, error);
      return end.wasAborted && hasLasted();
    } finally {
      stop.removeEventListener('abort', onStop);
    }
  }

  #rest(ms: number, stop: CancellationToken): Promise<void> {
    if (stop.aborted) return Promise.resolve();
    const { clock } = this.init;
    return new Promise((resolve) => {
      const end = (): void => {
        clock.clearTimer(timer);
        stop.removeEventListener('abort', end);
        resolve();
      };
      const timer = clock.setTimer(ms, end, 'process');
      stop.addEventListener('abort', end);
    });
  }
}

/** The messages of lock errors say how long the caller waited. So their causes are compared. */
function causeOf(error: unknown): string {
  const { cause, message } = error as Error;
  return cause instanceof Error ? cause.message : message;
}
