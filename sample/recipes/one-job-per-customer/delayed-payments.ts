import { Processor, WorkerHost } from '@nestjs/bullmq';
import { DelayedError, type Job } from 'bullmq';
import { WithLock } from 'nestjs-redis-lock';
import { Bank, type Payment } from './payments.js';

@Processor('payments')
export class DelayedPayments extends WorkerHost {
  constructor(private readonly bank: Bank) {
    super();
  }

  async process(job: Job<Payment>, token?: string): Promise<void> {
    if (await this.tryCollect(job.data)) return;
    await job.moveToDelayed(Date.now() + 1_000, token); // frees the worker, and tries again in a second
    throw new DelayedError();
  }

  /**
   * Skipped if the lock is already held, Redis is down or the app has shut down. It then returns `undefined`.
   * Without 'skip', the job would fail. On `process()`, 'skip' would complete the job without its work.
   */
  @WithLock('customer:{0.customer}', { wait: 0, onBusy: 'skip', onBackendError: 'skip' })
  async tryCollect(payment: Payment): Promise<true | undefined> {
    await this.bank.collect(payment, { idempotencyKey: `invoice-${payment.invoice}` });
    return true; // on every path, or the job runs again
  }

  /** In a deploy, the running jobs have to finish before your database closes in `onApplicationShutdown()`. */
  async beforeApplicationShutdown(): Promise<void> {
    await this.worker.close();
  }
}
