import type { CancellationToken } from '../../../../../lib/engine/util/cancellation-token.js';
import type { LockHandle } from '../../../../../lib/engine/lock/lock-handle.js';
import { LockBackendError } from '../../../../../lib/errors/lock-backend.error.js';
import { LockClosedError } from '../../../../../lib/errors/lock-closed.error.js';
import { LockNotAcquiredError } from '../../../../../lib/errors/lock-not-acquired.error.js';
import { LockQueueFullError } from '../../../../../lib/errors/lock-queue-full.error.js';
import type { JobContext } from './job-context.js';
import { PREVIOUS_RUN_WAIT_MS } from './stand-ins.js';
import { NO_RECORD, type JobRecord } from './job-records.js';
import type { Skip } from './job-reporter.js';
import { runAndRecord, versionFor, type JobBody, type StartedRecord } from './job-run.js';
import type { Job, Tick } from './job.js';
import { retryDelay, sleep } from './pending-ticks.js';
import { reportInterruptedRun, reportMissedTicks } from './record-audit.js';
import { noteTickOfOldReplica } from './record-upkeep.js';
import { claimTick, clockToleranceOf, type TickClaim } from './tick-key.js';

/** A job that kills its process must not kill all replicas, one after the other. */
const MAX_ATTEMPTS = 2;

export type JobOutcome<T> = { readonly ran: true; readonly result: T } | Skip;

/** A skip that a later round may turn into a run. */
interface Setback extends Skip {
  /** Until when it is worth trying, in milliseconds since 1970. */
  readonly retryUntil?: number;
  /** Milliseconds to sleep first. Default: longer with each round. */
  readonly delay?: number;
}

const ELSEWHERE: Skip = { ran: false, reason: 'elsewhere' };

/**
 * One call of a job on this replica. It decides whether the job runs here, and reports the outcome.
 *
 * 1. All replicas try to take the key of the tick. One becomes its **claimant**. The others skip the tick, or with
 *    `catchUp` go on as **standbys**, in case the claimant dies.
 * 2. The replica acquires the lock of the job, which keeps runs from overlapping.
 * 3. Under that lock, it reads the record. If the tick is still owed, it records the run and runs the job.
 *
 * A step that fails is repeated for as long as `backendWait` or `catchUp` allow. A call by hand has no tick, and begins
 * with step 2.
 */
export class JobCall<T> {
  readonly #context: JobContext;
  readonly #job: Job;
  readonly #stop: CancellationToken;
  readonly #body: JobBody<T>;
  readonly #calledAt: number;
  /** A standby of a timer takes over the claimant's tick. */
  #tick: Tick | undefined;
  #isStandby = false;
  /** Whether the record has shown that another call has begun this tick. */
  #hasSeenRun = false;
  #tickLock: LockHandle | undefined;
  /** A write that Redis may have executed without a reply, and the record that it would have replaced. */
  #inDoubt: { readonly version: number; readonly replaced: JobRecord } | undefined;
  /** Until when the tick may be made up for, by this replica's clock. */
  readonly #catchUpUntil: number;

  constructor(
    context: JobContext,
    init: { job: Job; tick: Tick | undefined; stop: CancellationToken; body: JobBody<T> },
  ) {
    this.#context = context;
    this.#job = init.job;
    this.#tick = init.tick;
    this.#stop = init.stop;
    this.#body = init.body;
    this.#calledAt = context.clock.epoch();
    this.#catchUpUntil = init.tick === undefined ? -Infinity : init.tick.due + init.job.catchUp;
  }

  /** @throws what the job throws, and the reason of the caller's signal. */
  async run(): Promise<JobOutcome<T>> {
    const tick = this.#tick;
    const outcome = tick === undefined ? await this.#compete() : await this.#runTick(tick);
    if (outcome.ran) return outcome;

    // A standby may have begun the tick since this call last read the record.
    if (outcome.reason === 'overlap' && tick !== undefined) await this.#readIfPossible();
    return this.#report(this.#hasSeenRun ? ELSEWHERE : outcome);
  }

  // Step 1: the key of the tick

  async #runTick(tick: Tick): Promise<JobOutcome<T>> {
    const { engine, pending } = this.#context;
    const job = this.#job;

    // A run that begins now would probably be cut off. Another replica can do better.
    if (pending.isClosed) {
      this.#isStandby = true;
      return { ran: false, reason: 'closed', error: new LockClosedError(job.name) };
    }

    // The key of the tick may have expired already, and a replica without a record would not notice a second run.
    if (tick.calledAt > this.#latestStart(tick)) return this.#explainLateTick(tick);

    const claim = await this.#retry<TickClaim>(() => claimTick(engine, job, tick));
    if (!('holder' in claim)) return claim;

    switch (claim.holder) {
      case 'this replica':
        this.#tickLock = claim.lock;
        if (tick.kind === 'calendar') return engine.hold(claim.lock, () => this.#compete());
        // The next ticks of a timer need the same key. They have to find out that this run is still going.
        await claim.lock[Symbol.asyncDispose]();
        return this.#compete();
      case 'another replica':
        return job.catchUp > 0 ? this.#standBy({ ...tick, due: claim.due }) : ELSEWHERE;
      case 'an old replica':
        void noteTickOfOldReplica(this.#context, job, tick);
        return ELSEWHERE;
    }
  }

  async #explainLateTick(tick: Tick): Promise<Skip> {
    const record = await this.#readIfPossible();
    return hasBegun(record, tick) ? ELSEWHERE : { ran: false, reason: 'late' };
  }

  async #standBy(tick: Tick): Promise<JobOutcome<T>> {
    this.#isStandby = true;
    this.#tick = tick;

    const record = await this.#readIfPossible();
    const isSettled = hasBegun(record, tick) && !this.#mayRepeat(record);
    return isSettled ? ELSEWHERE : this.#compete();
  }

  // Step 2: the lock of the job

  #compete(): Promise<JobOutcome<T>> {
    return this.#retry<JobOutcome<T>>(async (round) => {
      const lock = await this.#acquire(round);
      if ('ran' in lock) return lock;

      // Errors of the job have to pass through, even if they are errors of other locks.
      const running = this.#context.engine.hold(lock, () => this.#runIfOwed(lock, round));
      return running.catch((error: unknown) => Promise.reject(new JobError(error)));
    });
  }

  async #acquire(round: number): Promise<LockHandle | Setback> {
    const { engine, clock } = this.#context;
    const job = this.#job;

    // A release wakes the queue at once, so longer waits cost no time. They only save commands.
    const timeLeft = Math.max(this.#catchUpUntil - clock.epoch(), PREVIOUS_RUN_WAIT_MS);
    const wait = Math.min(PREVIOUS_RUN_WAIT_MS * 2 ** round, timeLeft);
    // The other replicas rely on the claimant, so neither a later tick nor a shutdown cancels its first round.
    const signal = round === 0 && !this.#isStandby ? job.lock.signal : this.#stop;

    try {
      return await engine.acquire([job.name], { ...job.lock, wait, signal });
    } catch (error) {
      if (error instanceof LockNotAcquiredError) return { ...(await this.#explainTakenLock(error)), delay: 0 };
      if (error instanceof LockQueueFullError) return this.#explainTakenLock(error);
      throw error;
    }
  }

  /** The holder is either running this very tick, or an earlier one. */
  async #explainTakenLock(error: Error): Promise<Setback> {
    const tick = this.#tick;
    const record = await this.#readIfPossible();
    const retryUntil = this.#catchUpUntil;

    const isOverlap = tick === undefined || record.tick !== tick.due;
    if (isOverlap) return { ran: false, reason: 'overlap', error, lastRun: record.run, retryUntil };
    return this.#mayRepeat(record) ? { ...ELSEWHERE, retryUntil } : ELSEWHERE;
  }

  // Step 3: the record

  async #runIfOwed(lock: LockHandle, round: number): Promise<JobOutcome<T> | Setback> {
    const context = this.#context;
    const job = this.#job;

    // A call from within a run is part of that run.
    if (context.running.get(job.name) === lock.fencingToken) return { ran: true, result: await this.#body(lock) };

    // A job that hangs after the loss of its lock must not keep the key of its tick for ever.
    const releaseTick = (): void => {
      void this.#tickLock?.[Symbol.asyncDispose]();
    };

    lock.signal.addEventListener('abort', releaseTick);
    context.running.set(job.name, lock.fencingToken);
    try {
      const started = await this.#tryStart(lock, round).catch((error: unknown) => this.#setbackFor(error));
      if ('ran' in started) return started;

      return { ran: true, result: await runAndRecord(context, job, { lock, record: started }, this.#body) };
    } finally {
      lock.signal.removeEventListener('abort', releaseTick);
      if (context.running.get(job.name) === lock.fencingToken) context.running.delete(job.name);
    }
  }

  /** Records that a run begins, if one is owed. */
  async #tryStart(lock: LockHandle, round: number): Promise<StartedRecord | Setback> {
    const context = this.#context;
    const { clock, records, reporter } = context;
    const job = this.#job;
    const tick = this.#tick;

    const { record: stored, now } = await this.#read().catch((error: unknown) => {
      this.#goOnWithoutRecord(error);
      return { record: NO_RECORD, now: clock.epoch() };
    });
    if (lock.loss !== undefined) throw new LockBackendError(lock.loss.message, { key: job.name });

    const attempt = this.#attemptOwed(stored, now, round);
    if (attempt === 1 && this.#isStandby && round === 0) {
      // This standby was only faster than the claimant, which gets a head start.
      return { ...ELSEWHERE, retryUntil: Infinity, delay: PREVIOUS_RUN_WAIT_MS };
    }

    // A replica whose clock is too far ahead stops before it reports missed ticks. Redis would refuse its record, and a
    // replica with the right clock may be about to run the tick that looks missed.
    if (attempt !== undefined && now < this.#earliestStart) return { ran: false, reason: 'clock' };

    const version = versionFor(lock, stored);
    let record = reportInterruptedRun(context, job, stored);
    if (attempt === undefined) {
      if (record !== stored) await records.write(job.name, { ...record, version });
      // After a wait, a later tick may have overtaken this one.
      return round === 0 ? ELSEWHERE : { ran: false, reason: 'overlap', lastRun: stored.run };
    }

    if (tick?.kind === 'calendar') {
      // This replica's clock may be ahead, and the others may be about to run the ticks in between.
      record = await reportMissedTicks(context, job, record, { ...tick, until: Math.min(tick.due, now) });
    }

    const startedAt = clock.epoch();
    const due = tick?.due ?? this.#calledAt;
    const run = { due, startedAt, endedAt: undefined, state: 'running' as const, attempt, owner: lock.owner };
    const started = { ...advance(record, tick), version, run };

    const refusal = await this.#writeStart(started, record);
    if (refusal !== undefined) return refusal;

    const isLate = tick !== undefined && (round > 0 || tick.calledAt - due > PREVIOUS_RUN_WAIT_MS);
    if (attempt > 1 || (job.catchUp > 0 && isLate)) reporter.catchingUp(job, run);
    return started;
  }

  /** The number of the attempt that the tick needs, or `undefined` if it needs none. `now` is the time of Redis. */
  #attemptOwed(record: JobRecord, now: number, round: number): number | undefined {
    const tick = this.#tick;
    if (tick === undefined || !hasBegun(record, tick)) return 1;
    if (record.tick === tick.due) return this.#mayRepeat(record) ? MAX_ATTEMPTS : undefined;

    // A later tick has run already, on a replica whose clock is ahead. The key proves that this one has not, provided
    // that it cannot have expired, and that no standby has had the time to step in.
    const isProvedByKey = tick.kind === 'timer' || now - tick.due <= clockToleranceOf(this.#job);
    return isProvedByKey && !this.#isStandby && round === 0 ? 1 : undefined;
  }

  /** Whether the run of this tick is unfinished, and would be repeated if it were interrupted. */
  #mayRepeat({ run }: JobRecord): boolean {
    if (!this.#job.repeatsInterrupted || run === undefined) return false;

    const isUnfinished = run.state === 'running' || run.state === 'interrupted';
    return isUnfinished && run.due === this.#tick?.due && run.attempt < MAX_ATTEMPTS;
  }

  /** Returns why the job must not run, if Redis refuses the record. */
  async #writeStart(started: StartedRecord, replaced: JobRecord): Promise<Skip | undefined> {
    try {
      const outcome = await this.#context.records.write(this.#job.name, started, this.#earliestStart);
      if (outcome !== 'written') return { ran: false, reason: outcome === 'early' ? 'clock' : 'overlap' };
      return undefined;
    } catch (error) {
      this.#inDoubt = { version: started.version, replaced };
      this.#goOnWithoutRecord(error);
      return undefined;
    }
  }

  /** Rethrows the failure for a tick with `catchUp`, which would run a second time if its run were not recorded. */
  #goOnWithoutRecord(failure: unknown): void {
    if (this.#tick !== undefined && this.#job.catchUp > 0) throw failure;
    this.#context.reporter.recordFailed(this.#job, failure);
  }

  async #read(): Promise<{ readonly record: JobRecord; readonly now: number }> {
    const { record, now } = await this.#context.records.read(this.#job.name);

    // If the write in doubt took effect, the record shows a run of this call that never began.
    const inDoubt = this.#inDoubt;
    if (inDoubt?.version === record.version) return { record: { ...inDoubt.replaced, version: record.version }, now };

    if (record.tick !== undefined && record.tick === this.#tick?.due) this.#hasSeenRun = true;
    return { record, now };
  }

  /** For decisions that do not start a run, and can do without the record. */
  async #readIfPossible(): Promise<JobRecord> {
    try {
      return (await this.#read()).record;
    } catch {
      return NO_RECORD;
    }
  }

  // Retries

  /** Repeats a step until it has a result, its time is up, or the wait is cancelled. */
  async #retry<Result extends object>(step: (round: number) => Promise<Result | Setback>): Promise<Result | Skip> {
    const { clock, pending } = this.#context;
    let setback: Setback = ELSEWHERE;

    for (let round = 0; round === 0 || !this.#stop.aborted; round += 1) {
      try {
        const result = await step(round);
        if (!('reason' in result)) return result;
        setback = result;
      } catch (error) {
        if (error instanceof JobError) throw error.cause;
        if (this.#stop.aborted && error === this.#stop.reason) break;
        setback = this.#setbackFor(error);
      }

      const { retryUntil = -Infinity, delay = retryDelay(round) } = setback;
      if (clock.epoch() + delay >= retryUntil) return setback;
      if (delay > 0) await sleep(clock, delay, this.#stop, 'process');
    }

    if (this.#job.lock.signal?.aborted === true) throw this.#job.lock.signal.reason;
    return pending.isClosed ? { ran: false, reason: 'closed', error: new LockClosedError(this.#job.name) } : setback;
  }

  /** Rethrows errors that are not about Redis or a shutdown. */
  #setbackFor(error: unknown): Setback {
    if (error instanceof LockClosedError) return { ran: false, reason: 'closed', error };
    if (!(error instanceof LockBackendError)) throw error;

    const latestStart = this.#tick?.kind === 'calendar' ? this.#latestStart(this.#tick) : Infinity;
    const backendWaitUntil = Math.min(this.#calledAt + this.#job.lock.backendWait, latestStart);
    return { ran: false, reason: 'backend', error, retryUntil: Math.max(backendWaitUntil, this.#catchUpUntil) };
  }

  /** The earliest time at which the tick may run, by the clock of Redis. An earlier call comes from a wrong clock. */
  get #earliestStart(): number {
    return this.#tick?.kind === 'calendar' ? this.#tick.due - clockToleranceOf(this.#job) : 0;
  }

  #latestStart({ due }: Tick): number {
    return due + Math.max(clockToleranceOf(this.#job), this.#job.catchUp);
  }

  /** Only the claimant sends the event that a tick was missed. Otherwise each replica would count it. */
  #report(skip: Skip): Skip {
    const { reporter } = this.#context;
    const job = this.#job;

    if (skip.reason === 'backend' && job.runsWithoutRedis) {
      reporter.markAccountedFor(job, this.#tick?.due ?? -Infinity);
      return skip;
    }

    if (this.#tick === undefined) {
      reporter.callSkipped(job, this.#calledAt, skip);
      return skip;
    }

    if (skip.reason !== 'elsewhere' && !this.#isStandby) {
      reporter.missed(job, this.#tick.due, skip);
      return skip;
    }

    // The claimant may have died while it waited, and then it warns nobody.
    if (skip.reason === 'overlap') reporter.warnOfMiss(job, this.#tick.due, skip);

    const left = skip.reason === 'closed' ? skip : ELSEWHERE;
    reporter.leftToOthers(job, this.#tick.due, left.reason);
    return left;
  }
}

/** Carries what the job has thrown past the code that handles errors of locks. */
class JobError extends Error {
  constructor(cause: unknown) {
    super('The job has failed.', { cause });
  }
}

/** Whether a replica has begun this tick, or a later one. */
function hasBegun(record: JobRecord, { due }: Tick): boolean {
  return record.tick !== undefined && record.tick >= due;
}

/** The record after a run of this tick has begun. A call by hand leaves the ticks alone. */
function advance(record: JobRecord, tick: Tick | undefined): JobRecord {
  if (tick === undefined) return record;
  if (tick.kind === 'calendar' && hasBegun(record, tick)) return record;

  const next = tick.schedule.nextAfter(tick.due);
  // A replica whose clock is behind must not make ticks look owed that are from before the first deploy.
  return { ...record, tick: tick.due, next: tick.kind === 'timer' ? next : Math.max(next, record.next ?? next) };
}
