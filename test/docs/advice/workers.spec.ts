// The BullMQ recipes, in an app that closes its database where the production checklist says.
import { expect, it } from '@jest/globals';
import { BullModule } from '@nestjs/bullmq';
import { Queue } from 'bullmq';
import { Shipments, Shop } from '../../../sample/recipes/lock-for-a-worker/orders.js';
import { DelayedPayments } from '../../../sample/recipes/one-job-per-customer/delayed-payments.js';
import { Bank, Payments } from '../../../sample/recipes/one-job-per-customer/payments.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { uniqueKey } from '../../support/unique-key.js';

it.each([
  { name: 'payments', processor: Payments },
  { name: 'payments', processor: DelayedPayments },
  { name: 'shipments', processor: Shipments },
])('a deploy fails none of the waiting $name', async ({ name, processor }) => {
  const options = { connection: { url: process.env.TEST_REDIS_URL ?? '' }, prefix: uniqueKey('bull') };
  const queue = new Queue(name, options);
  cleanUp(() => queue.close());
  await queue.addBulk(Array.from({ length: 40 }, (_, id) => ({ name, data: { customer: `${id}`, order: id } })));

  const query = new Checkpoint();
  let isClosed = false;
  const work = async (): Promise<void> => {
    await query.pass();
    if (isClosed) throw new Error('The database is closed.');
  };
  const database = {
    onModuleDestroy: () => query.open(),
    onApplicationShutdown: async () => {
      isClosed = true;
      await eventually(async () => (await queue.getActiveCount()) === 0);
    },
  };
  const { app } = await startContext({
    imports: [BullModule.forRoot(options), BullModule.registerQueue({ name })],
    providers: [
      processor,
      { provide: 'database', useValue: database },
      { provide: Bank, useValue: { collect: work } },
      { provide: Shop, useValue: { ship: work } },
    ],
  });
  await query.arrived();

  await app.close();

  expect(await queue.getFailedCount()).toBe(0);
  expect(await queue.getCompletedCount()).toBeGreaterThan(0);
});
