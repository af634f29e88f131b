import type { Clock } from '../../../util/time/clock.js';
import type { Job } from '../rules/job.js';
import { hasReceipt } from '../rules/receipts.js';
import type { Report } from '../rules/record-update.js';
import type { JobReporter } from './reporter.js';
import type { StoredRecords } from './stored-records.js';

/** A write that Redis may or may not have accepted. Its logs and events are held back until it is confirmed. */
interface UnconfirmedWrite {
  readonly receipt: string;
  /** The record version that the write was meant to replace. */
  readonly base: number;
  readonly reports: readonly Report[];
}

interface UnconfirmedWritesInit {
  readonly records: StoredRecords;
  readonly reporter: JobReporter;
  readonly clock: Clock;
  /** Retries `work` while Redis is unavailable, up to a time limit. Never rejects. */
  readonly inBackground: (job: Job, work: () => Promise<void>) => Promise<void>;
}

/**
 * Finds out whether Redis accepted a record write whose reply was lost. If so, emits that write's logs and events.
 *
 * Each write that has logs or events stores a random ID, its *receipt*, in the job's record. This class reads the
 * record in the background. If the ID is there, Redis accepted the write.
 */
export class UnconfirmedWrites {
  /** The writes by job name. A job is listed only while a background loop is checking its writes. */
  readonly #byJob = new Map<string, Set<UnconfirmedWrite>>();

  constructor(private readonly init: UnconfirmedWritesInit) {}

  /**
   * Starts checking in the background whether Redis accepted `write`. During an outage, each retry may add another
   * write, so one loop per job checks them all.
   */
  add(job: Job, write: UnconfirmedWrite): void {
    const isChecking = this.#byJob.has(job.name);
    const writes = this.#byJob.getOrInsert(job.name, new Set()).add(write);
    if (isChecking) return;

    const forget = (): void => {
      if (this.#byJob.get(job.name) === writes) this.#byJob.delete(job.name);
    };
    const settleAll = async (): Promise<void> => {
      while (writes.size > 0) await this.#settleWrites(job, writes);
      forget();
    };
    void this.init.inBackground(job, settleAll).then(forget);
  }

  /**
   * Reads the record to see which of `writes` Redis has accepted, and emits their logs and events. A write is removed
   * from the set once it is known to be accepted, or can no longer be accepted.
   */
  async #settleWrites(job: Job, writes: Set<UnconfirmedWrite>): Promise<void> {
    const { records, reporter, clock } = this.init;
    const beforeRead = [...writes];
    const { record } = await records.read(job.name);

    for (const write of beforeRead) {
      const wasAccepted = hasReceipt(record, write.receipt);
      if (wasAccepted) reporter.reportAll(job, write.reports, clock.epoch());
      if (wasAccepted || record.version > write.base) writes.delete(write);
    }

    // The remaining writes may still be on their way to Redis. Write the record back unchanged, which raises its
    // version. If one of them arrives later, its compare-and-set fails.
    const open = beforeRead.filter((write) => writes.has(write));
    if (open.length === 0 || (await records.tryReplace(job.name, record)) === undefined) return;
    for (const write of open) writes.delete(write);
  }
}
