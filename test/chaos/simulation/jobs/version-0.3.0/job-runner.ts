import { cancelWith } from '../../../../../lib/engine/util/abort-listeners.js';
import type { LockEngine } from '../../../../../lib/engine/lock-engine.js';
import type { RecordStore } from './record-store.interface.js';
import type { Clock } from '../../../../../lib/engine/time/clock.js';
import { lockLog, type EventPublisher } from './stand-ins.js';
import { JobCall, type JobOutcome } from './job-call.js';
import type { JobContext } from './job-context.js';
import { JobRecords } from './job-records.js';
import { JobReporter } from './job-reporter.js';
import type { JobBody } from './job-run.js';
import type { Job, Tick } from './job.js';
import { PendingTicks } from './pending-ticks.js';
import { findOwedTick, type KnownSchedule } from './record-upkeep.js';

export interface JobRunnerInit {
  readonly engine: LockEngine;
  readonly store: RecordStore;
  readonly clock: Clock;
  readonly events: EventPublisher;
}

/** The jobs of one lock service. Each tick runs once across all replicas. If it does not, the app says why. */
export class JobRunner {
  readonly records: JobRecords;
  readonly #context: JobContext;

  constructor({ engine, store, clock, events }: JobRunnerInit) {
    this.records = new JobRecords(store, engine, clock);
    this.#context = {
      engine,
      clock,
      records: this.records,
      reporter: new JobReporter(events),
      pending: new PendingTicks(),
      running: new Map(),
    };
  }

  /** @param tick - `undefined` for a call by hand. */
  async run<T>(job: Job, tick: Tick | undefined, body: JobBody<T>): Promise<JobOutcome<T>> {
    const { signal } = job.lock;

    try {
      return await this.#context.pending.track(job.name, tick?.due, (stop) => {
        const run = (): Promise<JobOutcome<T>> => new JobCall(this.#context, { job, tick, stop, body }).run();
        return signal === undefined ? run() : cancelWith(signal, stop, run);
      });
    } finally {
      const withheld = tick?.takeWithheld?.();
      if (withheld !== undefined) this.#onWithheld(job, withheld, body);
    }
  }

  /** Whether the running code holds the lock of the job. */
  isHeldByCaller(name: string): boolean {
    return this.#context.engine.current(name) !== undefined;
  }

  /** The tick that a replica which has just started has to make up for. Never rejects. */
  findOwedTick(job: Job, schedule: KnownSchedule): Promise<Tick | undefined> {
    return findOwedTick(this.#context, job, schedule);
  }

  /** The app begins to shut down. Runs go on, but no further tick begins in this process. */
  close(): void {
    this.#context.pending.close();
  }

  /** With `waitForCompletion`, `cron` drops ticks without a word. */
  #onWithheld(job: Job, tick: Tick, body: JobBody<unknown>): void {
    if (job.catchUp === 0) {
      this.#context.reporter.missed(job, tick.due, { ran: false, reason: 'overlap' });
      return;
    }

    // No scheduler waits for this run, so it withholds no further ticks, and nobody gets its error.
    this.run(job, { ...tick, takeWithheld: undefined }, body).catch((error: unknown) =>
      lockLog.jobFailed(job.name, error),
    );
  }
}
