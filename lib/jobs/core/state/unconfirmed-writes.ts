import type { Clock } from '../../../engine/time/clock.js';
import type { Job } from '../rules/job.js';
import { hasReceipt } from '../rules/receipts.js';
import type { Report } from '../rules/record-update.js';
import type { JobReporter } from './reporter.js';
import type { StoredRecords } from './stored-records.js';

/** A write that Redis may or may not have accepted. Its logs and events wait until the record shows its receipt. */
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
 * Emits the logs and events of record writes that got no reply, but that Redis accepted anyway. Each write with
 * something to report stores a random ID, its *receipt*, in the record. This class looks for it in the background.
 */
export class UnconfirmedWrites {
  /** The writes by job name. A job is listed only while a background loop is checking its writes. */
  readonly #byJob = new Map<string, Set<UnconfirmedWrite>>();

  constructor(private readonly init: UnconfirmedWritesInit) {}

  /**
   * Finds out in the background whether Redis accepted an unconfirmed write. All such writes of a job share one loop,
   * because each retry during an outage may add another.
   */
  add(job: Job, write: UnconfirmedWrite): void {
    const isChecking = this.#byJob.has(job.name);
    const writes = this.#byJob.get(job.name) ?? new Set();
    this.#byJob.set(job.name, writes.add(write));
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
   * Reads the record, and emits the reports of each write whose receipt is in it. Removes those writes from `writes`,
   * along with the ones that Redis can no longer accept.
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

    // The remaining writes may still be in transit. Rewrite the record to raise its version, so Redis refuses them.
    const open = beforeRead.filter((write) => writes.has(write));
    if (open.length === 0 || (await records.tryReplace(job.name, record)) === undefined) return;
    for (const write of open) writes.delete(write);
  }
}
