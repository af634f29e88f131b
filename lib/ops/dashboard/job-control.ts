import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_BACKEND_WAIT_MS } from '../../api/constants.js';
import { LockBackendError } from '../../api/errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../api/errors/lock-not-acquired.error.js';
import { LockQueueFullError } from '../../api/errors/lock-queue-full.error.js';
import type { JobSkipReason } from '../../api/interfaces/job.interface.js';
import type { LockHandle } from '../../locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../locks/engine/lock-engine.js';
import { toStoredKey } from '../../locks/options/lock-keys.js';
import { DEFAULT_OPTIONS } from '../../locks/options/lock-options.js';
import { lockLog } from '../../nest/events/redis-lock.logger.js';
import type { RedisLockService } from '../../nest/service/redis-lock.service.js';

/** A week, for which Redis keeps the record of an idle job. Without a record, the page cannot show or end a pause. */
export const MAX_PAUSE_MS = 7 * 24 * 3_600_000;

/** How long a pause waits for the lock. That is enough for a short run, or for the pause of another operator. */
const PAUSE_WAIT_MS = 500;

/** How long a request waits for its run to start. By then, a job with the default options has given up on Redis. */
const START_WAIT_MS = DEFAULT_BACKEND_WAIT_MS + 1_000;

/** How often that request reads the record. */
const START_POLL_MS = 100;

/**
 * The module's `defaults` do not apply, because they are meant for the locks of the app. The label is the same for all
 * jobs, because their names may be made at run time, and each label is a time series.
 *
 * A pause is forgettable. Otherwise a server of a quorum that restarts empty would grant no locks for up to a week.
 */
const PAUSE_OPTIONS: AcquireOptions = {
  ...DEFAULT_OPTIONS,
  wait: PAUSE_WAIT_MS,
  reentry: 'wait',
  label: 'job pause',
  metadata: 'paused on the dashboard',
  isForgettable: true,
  expectsRefusal: true,
};

/**
 * `requested`: no start or refusal of the run was seen yet. `unknown`: this process does not have the job.
 * `changed`: the tick that was to run again has succeeded.
 */
export type RunOutcome = 'started' | 'requested' | 'unknown' | 'changed' | JobSkipReason;

/** `changed`: the job is paused already. `running`: its lock is held. `unknown`: Redis has no such job. */
export type PauseOutcome = 'paused' | 'changed' | 'running' | 'unknown';

/** `free`: the job is not paused. `running`: its lock is held, and stays so. `unknown`: Redis has no such job. */
export type ResumeOutcome = 'resumed' | 'free' | 'running' | 'unknown';

/**
 * Runs, pauses and resumes jobs for an operator, and logs who did that. It keeps no state: a run is a manual
 * call, and a pause is the lock of the job, released but kept taken by `minHold`.
 *
 * Each method throws a `LockKeyError` if no job can have the name. `operator` is the operator's name, for the log.
 */
export class JobControl {
  constructor(private readonly locks: RedisLockService) {}

  /**
   * Resolves when the run has started or was refused, and does not wait for its end.
   *
   * @param due - the tick to run again, in milliseconds since 1970.
   */
  async run(name: string, due: number | undefined, operator: string): Promise<RunOutcome> {
    if (!this.locks.internals.jobs.has(toStoredKey(name))) return 'unknown';

    lockLog.jobRunOnDashboard(name, due, operator);
    const requestedAt = Date.now();
    const deadline = performance.now() + START_WAIT_MS;
    const request = { name, due: due ?? requestedAt, isAgain: due !== undefined, requestedAt };
    const call = this.#runNow(request, operator);

    // The call settles with the end of the run, so only the record shows its start. That also holds for a call
    // that is over, because a decorator above `@OnOneReplica()` may have returned or thrown without calling the job.
    do {
      const state = await Promise.race([call, sleep(START_POLL_MS, 'pending' as const)]);
      if (state !== 'pending' && state !== 'over') return state;
      if (await this.#hasStarted(request)) return 'started';
      if (state === 'over') break;
    } while (performance.now() < deadline);
    return 'requested';
  }

  /** @throws {LockBackendError} when Redis is unavailable. */
  async pause(name: string, ms: number, operator: string): Promise<PauseOutcome> {
    if (!(await this.#isJob(name))) return 'unknown';

    const lock = await this.#tryAcquire(name, ms);
    if (lock === undefined) return (await this.#stateOf(name)) === 'paused' ? 'changed' : 'running';

    // A release that Redis does not confirm is retried in the background. So the pause is logged before it.
    lockLog.jobPausedOnDashboard(name, lock.acquiredAt + ms, operator);
    if ((await lock.release()) === 'released') return 'paused';

    throw new LockBackendError(`Could not pause job "${name}": its lock was lost. Try again.`, { key: name });
  }

  /** @throws {LockBackendError} when Redis is unavailable. */
  async resume(name: string, operator: string): Promise<ResumeOutcome> {
    if (!(await this.#isJob(name))) return 'unknown';

    if (await this.locks.internals.engine.tryEndMinHold(name)) {
      lockLog.jobResumedOnDashboard(name, operator);
      return 'resumed';
    }

    const state = await this.#stateOf(name);
    if (state !== 'paused') return state;

    throw new LockBackendError(`Could not resume job "${name}": it has just been paused again.`, { key: name });
  }

  /** Never rejects. The operator may have a response by the time the call ends, so problems go to the log. */
  async #runNow({ name, due, isAgain }: RunRequest, operator: string): Promise<RunOutcome | 'over'> {
    try {
      const outcome = await this.locks.internals.jobs.runForOperator(toStoredKey(name), due, isAgain);
      if (outcome.ran) return 'over';

      lockLog.jobRunOnDashboardRefused(name, outcome, operator);
      return outcome.reason === 'elsewhere' ? 'changed' : outcome.reason;
    } catch (error) {
      lockLog.jobFailed(name, error);
      return 'over';
    }
  }

  /** Whether the record shows that this process has started a run for the request. */
  async #hasStarted({ name, due, requestedAt }: RunRequest): Promise<boolean> {
    const { jobs, engine } = this.locks.internals;
    const stored = await jobs.records.read(name).catch(() => undefined);

    const run = stored?.record.run;
    return run?.due === due && run.startedAt >= requestedAt && engine.isOwn(run.owner);
  }

  /** Only a key with a record belongs to a job. Operators must not lock or release any other key here. */
  async #isJob(name: string): Promise<boolean> {
    return (await this.locks.internals.jobs.records.describe(toStoredKey(name))) !== undefined;
  }

  async #stateOf(name: string): Promise<'free' | 'paused' | 'running'> {
    const lock = await this.locks.internals.engine.inspect(name);
    if (lock === null) return 'free';
    return lock.isReleased ? 'paused' : 'running';
  }

  /** Bypasses the service, which would check the name like a key that the app has just built. */
  async #tryAcquire(name: string, minHold: number): Promise<LockHandle | undefined> {
    try {
      return await this.locks.internals.engine.acquire([name], { ...PAUSE_OPTIONS, minHold, isInternal: true });
    } catch (error) {
      if (error instanceof LockNotAcquiredError || error instanceof LockQueueFullError) return undefined;
      throw error;
    }
  }
}

/** Times are milliseconds since 1970. */
interface RunRequest {
  readonly name: string;
  readonly due: number;
  readonly isAgain: boolean;
  readonly requestedAt: number;
}
