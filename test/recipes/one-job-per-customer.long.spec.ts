// The recipe on three replicas, which are real processes. The queue and the locks have a Redis server each.
import { expect, it } from '@jest/globals';
import { Queue } from 'bullmq';
import type { Payment } from '../../sample/recipes/one-job-per-customer/payments.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { startRedis } from '../support/redis-server.js';
import { runProgram, type RunningProgram } from '../support/run-program.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

const CUSTOMERS = ['Ada', 'Bob', 'Eve'];

/** Three replicas with the recipe's `concurrency`. */
const SLOTS = 30;

it('one job per customer: each job completes once, through a rolling deploy and an outage', async () => {
  const [locks, jobs] = await Promise.all([startRedis(), startRedis()]);
  const queue = new Queue<Payment>('payments', { connection: { url: jobs.url } });
  cleanUp(() => queue.close());

  const startReplica = async (name: number): Promise<RunningProgram> => {
    const env = { LOCKS_URL: locks.url, QUEUE_URL: jobs.url, REPLICA: String(name) };
    const replica = runProgram('recipes/programs/payment-replica.ts', env);
    await replica.printed(/ready/);
    return replica;
  };
  const stop = async (replica: RunningProgram | undefined): Promise<void> => {
    replica?.kill('SIGTERM');
    await replica?.exited;
  };

  let invoices = 0;
  const add = async (customers: readonly string[], count: number): Promise<void> => {
    const payments = Array.from({ length: count }, (_, index) => ({
      name: 'pay',
      data: { customer: customers[index % customers.length] ?? '', invoice: invoices + index },
    }));
    invoices += count;
    await queue.addBulk(payments);
  };
  const untilBusy = () => eventually(async () => (await queue.getActiveCount()) === SLOTS);
  const untilDone = () =>
    eventually(async () => (await queue.getJobCountByTypes('completed', 'failed')) === invoices, HANG_TIMEOUT_MS);

  // 1. One replica holds a key, and all slots are waiting for it. The other two shut down without getting that key.
  const replicas = await Promise.all([0, 1, 2].map(startReplica));
  await jobs.command('SET', 'stall:Ada', 1);
  await add(['Ada'], SLOTS);
  await add(CUSTOMERS, 150);
  const holder = Number(await eventually(() => jobs.command('GET', 'holder:Ada')));
  for (const name of [0, 1, 2].filter((each) => each !== holder)) {
    await untilBusy();
    await stop(replicas[name]);
    replicas[name] = await startReplica(name);
  }

  // 2. The holder gets SIGTERM in the middle of its job, and the others run jobs while it shuts down.
  await untilBusy();
  const stopped = stop(replicas[holder]);
  await eventually(async () => (await queue.getActiveCount()) === (SLOTS * 2) / 3 + 1);
  await jobs.command('DEL', 'stall:Ada');
  await stopped;
  replicas[holder] = await startReplica(holder);
  await untilDone();

  // 3. The locks' Redis is down, and a replica is replaced meanwhile.
  await locks.kill();
  await add(CUSTOMERS, 60);
  await untilBusy();
  await stop(replicas[0]);
  await locks.restart();
  await startReplica(0);
  await untilDone();

  expect(await queue.getFailedCount()).toBe(0);
  const ledgers = await Promise.all(
    CUSTOMERS.map(async (customer) => (await jobs.command('LRANGE', `ledger:${customer}`, 0, -1)) as string[]),
  );
  const begun = ledgers
    .flat()
    .filter((line) => line.startsWith('begin'))
    .map((line) => Number(line.split(' ')[1]));
  expect(ledgers.flat()).toEqual(begun.flatMap((invoice) => [`begin ${invoice}`, `end ${invoice}`]));
  expect(begun.toSorted((one, other) => one - other)).toEqual(Array.from({ length: invoices }, (_, index) => index));
});
