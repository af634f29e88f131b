import { expect, it } from '@jest/globals';
import { getQueueToken } from '@nestjs/bullmq';
import type { Queue } from 'bullmq';
import { DelayedPayments } from '../../sample/recipes/one-job-per-customer/delayed-payments.js';
import { Bank, Payments, type Payment } from '../../sample/recipes/one-job-per-customer/payments.js';
import { eventually } from '../support/eventually.js';
import { startContext } from '../support/nest-context.js';
import { IdempotentProvider, queueModules } from './fixtures.js';

it.each([Payments, DelayedPayments])('%p collects each invoice once, although a job runs twice', async (processor) => {
  const provider = new IdempotentProvider<Payment>();
  const bank: Bank = { collect: async (payment, options) => void (await provider.execute(payment, options)) };
  const { app } = await startContext({
    imports: queueModules('payments'),
    providers: [processor, { provide: Bank, useValue: bank }],
  });
  const queue = app.get<Queue<Payment>>(getQueueToken('payments'));

  const job = await queue.add('pay', { customer: 'Ada', invoice: 1 });
  await eventually(() => job.isCompleted());
  await job.retry('completed');
  await queue.add('pay', { customer: 'Ada', invoice: 2 });

  await eventually(async () => (await queue.getCompletedCount()) === 2);
  expect(provider.executed.map(({ invoice }) => invoice)).toEqual([1, 2]);
});
