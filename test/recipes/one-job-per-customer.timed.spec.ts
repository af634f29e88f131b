import { afterEach, describe, expect, it, beforeEach } from '@jest/globals';
import { BullModule, Processor } from '@nestjs/bullmq';
import type { Type } from '@nestjs/common';
import { Queue } from 'bullmq';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { startContext } from '../support/nest-context.js';
import { uniqueKey } from '../support/unique-key.js';
import { DelayedPayments } from '../../sample/recipes/one-job-per-customer/delayed-payments.js';
import { Bank, Payments, type Payment } from '../../sample/recipes/one-job-per-customer/payments.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { runProgram } from '../support/run-program.js';

const url = process.env.TEST_REDIS_URL ?? '';

/** Checks for stalled jobs every 200 ms. BullMQ's default is 30 s. */
@Processor('payments', { concurrency: 4, stalledInterval: 200 })
class QuickPayments extends Payments {}

@Processor('payments', { concurrency: 4 })
class ParallelDelayedPayments extends DelayedPayments {}

describe('one job per customer', () => {
  let keyPrefix: string;
  let prefix: string;
  let queue: Queue<Payment>;
  let bank: Checkpoint;

  beforeEach(() => {
    [keyPrefix, prefix, bank] = [`${uniqueKey('app')}:`, uniqueKey('bull'), new Checkpoint()];
    queue = new Queue('payments', { connection: { url }, prefix });
    cleanUp(() => queue.close());
  });
  afterEach(() => bank.open());

  const startWorker = async (processor: Type = QuickPayments): Promise<void> => {
    const imports = [
      BullModule.forRoot({ connection: { url }, prefix }),
      BullModule.registerQueue({ name: 'payments' }),
    ];
    const providers = [processor, { provide: Bank, useValue: { collect: () => bank.pass() } }];
    await startContext({ lock: { connection: url, keyPrefix }, imports, providers });
  };

  it('a job that is postponed does not use up an attempt', async () => {
    await startWorker(ParallelDelayedPayments);
    for (const invoice of [1, 2]) await queue.add('pay', { customer: 'Ada', invoice }, { attempts: 1 });
    const job = await eventually(async () => (await queue.getDelayed())[0]);
    expect([job?.attemptsMade, job?.failedReason, bank.arrivals]).toEqual([0, undefined, 1]);
    bank.open();
    await bank.arrived(2);
    expect(bank.mostInside).toBe(1);
  });

  it('another worker gets the job of a worker that was killed', async () => {
    const program = runProgram('recipes/programs/payment-worker.ts', {
      REDIS_URL: url,
      KEY_PREFIX: keyPrefix,
      PREFIX: prefix,
    });
    await queue.add('pay', { customer: 'Ada', invoice: 1 });
    await program.printed(/Ada 1/);
    program.kill('SIGKILL');
    await program.exited;
    await startWorker();
    await eventually(() => bank.arrivals === 1, HANG_TIMEOUT_MS);
  });
});
