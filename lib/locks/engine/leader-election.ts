import { LockClosedError } from '../../api/errors/lock-closed.error.js';
import type { Lock } from '../../api/interfaces/lock.interface.js';
import { cancelWith } from '../../util/abort-listeners.js';
import { CancellationToken } from '../../util/cancellation-token.js';
import { steadyNow, type Clock } from '../../util/time/clock.js';
import type { LockHandle } from './holder/lock-handle.js';
import type { AcquireOptions, LockEngine } from './lock-engine.js';

/**
 * How long a process sleeps after a failure, or after a term that was shorter than this. Meanwhile, another process can
 * become the leader.
 */
const RETRY_DELAY_MS = 1_000;

/** Receives errors that no caller awaits. No method may throw. */
export interface LeadLog {
  /** The function passed to `lead()` threw an error. */
  leaderFailed(key: string, error: unknown): void;
  /** The leader's function threw after its signal had aborted. That is expected, because most aborted work throws. */
  leaderInterrupted(key: string, error: unknown): void;
  /** The leader's function returned early, although its signal had not aborted. Reported once per `lead()` call. */
  leaderReturned(key: string): void;
  /** The process could not acquire the lock. A failure that repeats is only reported the first time. */
  leadRefused(key: string, error: unknown): void;
}

export interface LeaderElectionInit {
  readonly engine: LockEngine;
  readonly clock: Clock;
  readonly log: LeadLog;
}

/** The state of one `lead()` call, which competes for the leadership. */
interface Candidate {
  readonly key: string;
  readonly options: AcquireOptions;
  readonly fn: (lock: Lock) => unknown;
  /** Cancelled by the caller's signal or by a shutdown. */
  readonly stop: CancellationToken;
  /** The last logged failure message, so that a repeated failure is logged once. Cleared when the lock is acquired. */
  lastFailure: string | undefined;
  hasLoggedEarlyReturn: boolean;
}

/**
 * Runs a function on one process at a time. The leader is the holder of a lock, and a term is one run of the function.
 *
 * Each candidate repeats three steps until it is stopped: acquire the lock, run a term, sleep. Errors on the way go to
 * the log and never end the loop.
 */
export class LeaderElection {
  readonly #stops = new Set<CancellationToken>();
  #isClosed = false;

  constructor(private readonly init: LeaderElectionInit) {}

  /** Resolves when `options.signal` has aborted or the app shuts down, after `fn` has ended. */
  async lead(key: string, options: AcquireOptions, fn: Candidate['fn']): Promise<void> {
    if (this.#isClosed) throw new LockClosedError(key);

    const stop = new CancellationToken();
    const candidate: Candidate = {
      key,
      options: { ...options, signal: stop, isName: true },
      fn,
      stop,
      lastFailure: undefined,
      hasLoggedEarlyReturn: false,
    };

    this.#stops.add(stop);
    try {
      const campaign = (): Promise<void> => this.#campaign(candidate);
      await (options.signal === undefined ? campaign() : cancelWith(options.signal, stop, campaign));
    } finally {
      this.#stops.delete(stop);
    }
  }

  /** Aborts the signals of all leaders, stops all candidates and rejects new ones. Other locks are not affected. */
  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stops) stop.cancel(new LockClosedError());
  }

  async #campaign(candidate: Candidate): Promise<void> {
    while (!candidate.stop.aborted) {
      const lock = await this.#tryAcquire(candidate);
      const next = lock === undefined ? 'back off' : await this.#runTerm(candidate, lock);

      // Always sleep on a timer, even for 0 ms. Otherwise, with an in-memory store, this loop might never yield.
      await this.#sleep(next === 'back off' ? RETRY_DELAY_MS : 0, candidate.stop);
    }
  }

  /** Waits for the lock. Resolves with `undefined` if the candidate was stopped, or after a failure. */
  async #tryAcquire(candidate: Candidate): Promise<LockHandle | undefined> {
    const { key, options, stop } = candidate;

    try {
      const lock = await this.init.engine.acquire([key], options);
      candidate.lastFailure = undefined;
      return lock;
    } catch (error) {
      if (stop.aborted) return undefined;

      const failure = stableMessageOf(error);
      if (failure !== candidate.lastFailure) this.init.log.leadRefused(key, error);
      candidate.lastFailure = failure;
      return undefined;
    }
  }

  /** Runs the function under the lock, and releases the lock. Resolves with what the candidate does next. */
  async #runTerm(candidate: Candidate, lock: LockHandle): Promise<'queue again' | 'back off'> {
    const { key, fn, stop } = candidate;
    const { engine, clock, log } = this.init;

    const startedAt = steadyNow(clock);
    const wasShort = (): boolean => steadyNow(clock) - startedAt < RETRY_DELAY_MS;

    // Check for an abort as soon as `fn` ends. Later, the release could abort the signal too, if the lock is gone.
    const term = { wasInterrupted: false };
    const run = async (): Promise<void> => {
      try {
        if (!stop.aborted) await fn(lock);
      } finally {
        term.wasInterrupted = lock.signal.aborted;
      }
    };

    // `stop` may already have been cancelled since the lock was acquired. A listener added now would never be called.
    const onStop = (): void => lock.stop(stop.reason);
    if (stop.aborted) onStop();
    else stop.addEventListener('abort', onStop);

    try {
      await engine.hold(lock, run);

      if (!term.wasInterrupted && wasShort()) {
        if (!candidate.hasLoggedEarlyReturn) log.leaderReturned(key);
        candidate.hasLoggedEarlyReturn = true;
        return 'back off';
      }
    } catch (error) {
      if (!term.wasInterrupted) {
        log.leaderFailed(key, error);
        return 'back off';
      }
      log.leaderInterrupted(key, error);
    } finally {
      stop.removeEventListener('abort', onStop);
    }

    return wasShort() ? 'back off' : 'queue again';
  }

  /** Resolves after `ms` milliseconds, or as soon as `stop` is cancelled. */
  #sleep(ms: number, stop: CancellationToken): Promise<void> {
    if (stop.aborted) return Promise.resolve();

    const { clock } = this.init;
    return new Promise((resolve) => {
      const wake = (): void => {
        clock.clearTimer(timer);
        stop.removeEventListener('abort', wake);
        resolve();
      };
      const timer = clock.setTimer(ms, wake, 'process');
      stop.addEventListener('abort', wake);
    });
  }
}

/** Returns a message that stays the same when a failure repeats. A lock error's own message includes the wait time. */
function stableMessageOf(error: unknown): string {
  const { cause, message } = error as Error;
  return Error.isError(cause) ? cause.message : message;
}
