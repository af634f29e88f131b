// One interface for the jobs of the present version and for those of version 0.3.0.
import type { LockEngine } from '../../../../lib/engine/lock-engine.js';
import type { Clock } from '../../../../lib/engine/time/clock.js';
import type { RunningJob } from '../../../../lib/interfaces/job.interface.js';
import type { Lock } from '../../../../lib/interfaces/lock.interface.js';
import type { AppJobs } from '../../../../lib/jobs/app-jobs.js';
import { DATES, type Job, type KnownSchedule, type Tick } from '../../../../lib/jobs/core/job.js';
import type { JobEvent } from '../../../../lib/jobs/core/reporter.js';
import type { SimulatedLink } from '../simulated-link.js';
import { JOB, type Plan } from './plan.js';
import { JobRunner as OldRunner } from './version-0.3.0/job-runner.js';
import type { Tick as OldTick } from './version-0.3.0/job.js';
import type { RecordStore as OldStore } from './version-0.3.0/record-store.interface.js';
import { encodeWrite, WRITE_RECORD } from './version-0.3.0/write-record.script.js';

/** Only the present version passes the run. */
export type Body = (lock: Lock, run?: RunningJob) => Promise<void>;

export interface JobVersion {
  run(job: Job, tick: Tick | undefined, body: Body): Promise<unknown>;
  runOnce(options: Plan['options'], due: number, body: Body): Promise<unknown>;
  findOwedTick(job: Job, schedule: KnownSchedule): Promise<Tick | undefined>;
  startDraining(): void;
  close(): Promise<void>;
}

export function presentVersion(jobs: AppJobs): JobVersion {
  return {
    run: (job, tick, body) => jobs.runner.run(job, tick, body),
    runOnce: (options, due, body) => jobs.runOnce(JOB, { ...options, due: new Date(due) }, body),
    findOwedTick: (job, schedule) => jobs.findOwedTick(job, () => schedule),
    startDraining: () => jobs.startDraining(),
    close: () => jobs.runner.close(),
  };
}

interface OldParts {
  readonly engine: LockEngine;
  /** Version 0.3.0 only runs in worlds with one server. */
  readonly link: SimulatedLink;
  readonly clock: Clock;
  readonly publish: (event: JobEvent) => void;
}

/** @param jobs - only adds the defaults to options. */
export function oldVersion(jobs: AppJobs, { engine, link, clock, publish }: OldParts): JobVersion {
  const store: OldStore = { ...link.records, write: (write) => link.send(WRITE_RECORD, write.key, encodeWrite(write)) };
  const runner = new OldRunner({ engine, store, clock, events: { publish: (_type, event) => publish(event) } });
  const run: JobVersion['run'] = (job, tick, body) => runner.run(job, oldTickOf(tick), body);

  return {
    run,
    runOnce: (options, due, body) =>
      run(jobs.define(JOB, options), { due, calledAt: clock.epoch(), schedule: DATES }, body),
    async findOwedTick(job, schedule) {
      const tick = await runner.findOwedTick(job, schedule);
      return tick && { due: tick.due, calledAt: tick.calledAt, schedule };
    },
    startDraining: () => runner.close(),
    close: () => Promise.resolve(),
  };
}

function oldTickOf(tick: Tick | undefined): OldTick | undefined {
  if (tick === undefined) return undefined;

  const { takeWithheld, schedule } = tick;
  return { ...tick, kind: schedule.kind, takeWithheld: takeWithheld && (() => oldTickOf(takeWithheld())) };
}
