import { Processor, WorkerHost } from '@nestjs/bullmq';
import { DelayedError, type Job } from 'bullmq';
import { WithLock } from 'nestjs-redis-lock';

export interface Payment {
  customer: string;
  invoice: number;
}

export abstract class Bank {
  abstract collect(payment: Payment): Promise<void>;
}

@Processor('payments')
export class Payments extends WorkerHost {
  constructor(private readonly bank: Bank) {
    super();
  }

  @WithLock('customer:{0.data.customer}', { wait: 0, onBusy: ({ args }) => comeBackLater(...args) })
  async process(job: Job<Payment>, _token?: string): Promise<void> {
    await this.bank.collect(job.data);
  }
}

/** Another job for this customer is running. This one frees its worker slot and is retried in a second. */
async function comeBackLater(job: Job, token?: string): Promise<never> {
  await job.moveToDelayed(Date.now() + 1_000, token);
  throw new DelayedError();
}
