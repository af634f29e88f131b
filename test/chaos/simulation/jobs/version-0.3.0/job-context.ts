import type { LockEngine } from '../../../../../lib/engine/lock-engine.js';
import type { Clock } from '../../../../../lib/engine/time/clock.js';
import type { JobRecords } from './job-records.js';
import type { JobReporter } from './job-reporter.js';
import type { PendingTicks } from './pending-ticks.js';

/** What all jobs of one lock service share. */
export interface JobContext {
  readonly engine: LockEngine;
  readonly clock: Clock;
  readonly records: JobRecords;
  readonly reporter: JobReporter;
  /** The ticks that have arrived in this process, and whose outcome is still open. */
  readonly pending: PendingTicks;
  /** The fencing token of each run in this process, by the name of its job. */
  readonly running: Map<string, number>;
}
