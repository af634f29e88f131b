import { hostname } from 'node:os';
import { expect, it } from '@jest/globals';
import { Module } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { RedisLockModule } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import type { Recipe } from '../../sample/recipes/recipe.interface.js';

/** What each recipe prints. Recipes that need another server or a separate process are in other specs. */
const RUNS: Readonly<Record<string, readonly string[]>> = {
  'sample/recipes/calls-to-a-partner/main.js': ['20 parcels are ordered, with five calls at a time'],
  'sample/recipes/custom-answers/main.js': [
    'Express, save:  423 (again in 5 s) {"message":"Somebody else is working on this article."}',
    'Express, print: 201 {"id":"7","state":"in print already"}',
    'Fastify, save:  423 (again in 5 s) {"message":"Somebody else is working on this article."}',
    'Fastify, print: 201 {"id":"7","state":"in print already"}',
  ],
  // The tests of this recipe run in a separate jest, without Redis.
  'sample/recipes/e2e-tests/main.js': [
    '✓ pays an order',
    '✓ returns 409 while the order is being paid',
    '✓ returns 424 when the lock is lost meanwhile',
    '✓ returns 503 while Redis is down',
  ],
  'sample/recipes/exports-per-user/main.js': [
    'the fourth export: 429',
    'the first three: 201, 201, 201',
    'another one: 201',
  ],
  'sample/recipes/fill-a-cache/main.js': ['the report for May is computed', '30 requests get: 42 orders'],
  'sample/recipes/from-redlock/main.js': ['20 transfers by redlock and 20 by nestjs-redis-lock: one at a time'],
  'sample/recipes/idempotent-payment/main.js': [
    'the card is charged: 4200 cents',
    'the connection breaks, and the client tries again',
    'the client has its receipt',
    'it asks once more, and gets the same receipt',
  ],
  'sample/recipes/import-of-several-keys/main.js': [
    'Ada, Bob and Cleo have 100 each',
    'two imports and a deposit later: Ada 130, Bob 85, Cleo 90',
  ],
  'sample/recipes/limited-work/main.js': [
    'printed: Ada',
    'printed: Bob',
    'printed: Eve',
    'left for another time: Cleo, Dan',
  ],
  'sample/recipes/lock-for-a-worker/main.js': [
    'order 7 is paid',
    'can somebody change order 7 now? no',
    'order 7 is shipped',
  ],
  'sample/recipes/nightly-job/main.js': [
    'one replica exports the orders',
    'one replica skips the job',
    'one replica skips the job',
  ],
  'sample/recipes/one-job-per-customer/main.js': [
    'Ada begins to pay invoice 1',
    'Bob begins to pay invoice 3',
    'Bob has paid invoice 3',
    'Ada has paid invoice 1',
    'Ada begins to pay invoice 2',
    'Ada has paid invoice 2',
  ],
  'sample/recipes/one-leader/main.js': ['replica 1 leads', 'replica 1 stops', 'replica 2 leads', 'replica 2 stops'],
  'sample/recipes/operations/main.js': [
    `export:orders: held by export of May on ${hostname()}, process ${process.pid}; 1 waits`,
    'the operator releases it by force',
    'the export of May stops: LockLostError: Lock "export:orders" was lost: it was released by force.',
    'the export of June begins',
  ],
  'sample/recipes/readers-and-a-writer/main.js': ['customers see one of these prices: 90, 180'],
  'sample/recipes/starts-per-second/main.js': ['30 messages are sent, each a second after the tenth one before it'],
  'sample/recipes/webhook/main.js': [
    'the event "paid" is handled',
    'its two deliveries: 200, 200',
    '"refunded", while the order is locked: 503',
    'the event "refunded" is handled',
    'its retry: 200',
  ],
};

it.each(Object.entries(RUNS))('%s: prints what its page says', async (path, expected) => {
  const { show } = (await import(`../../${path}`)) as Recipe;
  const lines: string[] = [];
  await show(process.env.TEST_REDIS_URL ?? '', (line) => lines.push(line));
  expect(lines).toEqual(expected);
});

it("Nest's overrideModule() changes nothing, as the testing page says", async () => {
  @Module({ imports: [RedisLockModule.forRoot({ connection: 'redis://127.0.0.1:1' })] })
  class AppModule {}
  const module = await Test.createTestingModule({ imports: [AppModule] })
    .overrideModule(RedisLockModule)
    .useModule(RedisLockTestingModule.forRoot())
    .compile();
  expect(() => module.get(LockTestControl, { strict: false })).toThrow('could not find LockTestControl');
  await module.close();
});
