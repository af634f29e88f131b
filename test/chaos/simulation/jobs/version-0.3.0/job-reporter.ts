import type { JobRun, JobSkipReason } from '../../../../../lib/interfaces/job.interface.js';
import type { LockJobMessage } from '../../../../../lib/interfaces/lock-events.interface.js';
import { lockLog, type EventPublisher } from './stand-ins.js';
import type { Job } from './job.js';

/** Names may be made at run time. Beyond this many jobs with problems, the oldest ones may be warned of again. */
const MAX_REMEMBERED_JOBS = 20_000;

/** Why a call did not run its job. */
export interface Skip {
  readonly ran: false;
  readonly reason: JobSkipReason;
  /** The error of the lock, if there was one. */
  readonly error?: Error;
  /** With `overlap`: the last run, which holds the lock if its state is `running`. */
  readonly lastRun?: JobRun | undefined;
}

/** What this process has reported about one job. */
interface Reported {
  /** The cause of the last warning of each kind. */
  readonly causes: Map<JobSkipReason | 'record', number>;
  /** The latest tick that needs no further report. */
  lastTick: number;
}

/**
 * Turns the outcomes of jobs into events and log lines. Each outcome is an event. A problem is a warning once for each
 * cause, such as one outage or one long run, and a debug line after that.
 */
export class JobReporter {
  readonly #reported = new Map<string, Reported>();

  constructor(private readonly events: EventPublisher) {}

  /** A run begins that makes up for a missed tick or an interrupted run. */
  catchingUp({ name }: Job, { due, attempt }: JobRun): void {
    if (attempt > 1) lockLog.jobRepeats(name, due);
    else lockLog.jobCatchesUp(name, due);
  }

  /** A run has ended, or was found interrupted. */
  ended(job: Job, run: JobRun & { readonly state: LockJobMessage['outcome'] }, error?: unknown): void {
    const { due, attempt, startedAt, endedAt, state } = run;
    if (state === 'interrupted') lockLog.jobInterrupted(job.name, run, job.repeatsInterrupted);
    else this.#onRecovered(job);

    const durationMs = endedAt === undefined ? undefined : Math.max(0, endedAt - startedAt);
    this.#publish(job, { outcome: state, due, attempt, durationMs, error });
  }

  /** This replica leaves a tick to the others. */
  leftToOthers(job: Job, due: number, reason: JobSkipReason): void {
    this.#onRecovered(job);
    lockLog.jobLeftToOthers(job.name, due, reason === 'closed');
    this.#publish(job, { outcome: 'skipped', due, reason });
  }

  /** A call by hand did not run. That is one cause each time, so it is always a warning. */
  callSkipped(job: Job, calledAt: number, { reason, error }: Skip): void {
    lockLog.jobCallSkipped(job.name, reason, error);
    this.#publish(job, { outcome: 'skipped', due: calledAt, reason, error });
  }

  /** This replica was responsible for a tick, and could not run it. */
  missed(job: Job, due: number, skip: Skip): void {
    this.warnOfMiss(job, due, skip);
    this.#publish(job, { outcome: 'missed', due, reason: skip.reason, error: skip.error });
  }

  warnOfMiss(job: Job, due: number, skip: Skip): void {
    this.markAccountedFor(job, due);

    if (this.#tryNoteCause(job, skip.reason, skip.lastRun?.startedAt ?? 0)) lockLog.jobMissed(job.name, due, skip);
    else lockLog.jobMissedAgain(job.name, due);
  }

  /** The record shows that no replica has run the ticks from `due` on. */
  foundMissed(job: Job, due: number): void {
    lockLog.jobFoundMissed(job.name, due, job.catchUp > 0);
    this.#publish(job, { outcome: 'missed', due, reason: 'down' });
  }

  recordFailed(job: Job, error: unknown): void {
    if (this.#tryNoteCause(job, 'record', 0)) lockLog.jobRecordFailed(job.name, error);
  }

  recordWritten({ name }: Job): void {
    this.#reported.get(name)?.causes.delete('record');
  }

  /** The record may not show what became of this tick, but this process knows. */
  markAccountedFor(job: Job, due: number): void {
    const reported = this.#reportedOf(job);
    reported.lastTick = Math.max(reported.lastTick, due);
  }

  lastAccountedFor({ name }: Job): number {
    return this.#reported.get(name)?.lastTick ?? -Infinity;
  }

  /** Returns whether the cause is new. */
  #tryNoteCause(job: Job, kind: JobSkipReason | 'record', cause: number): boolean {
    const { causes } = this.#reportedOf(job);
    if (causes.get(kind) === cause) return false;

    causes.set(kind, cause);
    return true;
  }

  /** A tick went well, so the next outage or wrong clock is a new cause. */
  #onRecovered({ name }: Job): void {
    const causes = this.#reported.get(name)?.causes;
    for (const kind of ['backend', 'late', 'clock'] as const) causes?.delete(kind);
  }

  #reportedOf({ name }: Job): Reported {
    const reported = this.#reported.get(name) ?? { causes: new Map(), lastTick: -Infinity };
    this.#reported.set(name, reported);

    if (this.#reported.size > MAX_REMEMBERED_JOBS) {
      const [oldest = name] = this.#reported.keys();
      this.#reported.delete(oldest);
    }
    return reported;
  }

  #publish({ name, lock }: Job, fields: Omit<LockJobMessage, 'service' | 'job' | 'label'>): void {
    this.events.publish('job', { job: name, label: lock.label ?? name, ...fields });
  }
}
