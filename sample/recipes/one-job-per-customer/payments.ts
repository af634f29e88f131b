import { Processor, WorkerHost } from '@nestjs/bullmq';
import type { Job } from 'bullmq';
import { WithLock } from 'nestjs-redis-lock';

export interface Payment {
  customer: string;
  invoice: number;
}

export abstract class Bank {
  abstract collect(payment: Payment, options: { idempotencyKey: string }): Promise<void>;
}

@Processor('payments', { concurrency: 10 })
export class Payments extends WorkerHost {
  constructor(private readonly bank: Bank) {
    super();
  }

  @WithLock('customer:{0.data.customer}')
  async process({ data: payment }: Job<Payment>): Promise<void> {
    // BullMQ runs a job again if its worker dies, freezes or loses Redis before the job is marked as completed.
    await this.bank.collect(payment, { idempotencyKey: `invoice-${payment.invoice}` });
  }
}
