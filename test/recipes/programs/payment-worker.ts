import { BullModule, Processor } from '@nestjs/bullmq';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule } from 'nestjs-redis-lock';
import { Bank, Payments } from '../../../sample/recipes/one-job-per-customer/payments.js';

const { REDIS_URL: url = '', KEY_PREFIX: keyPrefix = '', PREFIX: prefix = '' } = process.env;

/** BullMQ sees this worker's jobs as stalled 1 s after it dies. A long `stalledInterval` would delay other workers. */
@Processor('payments', { lockDuration: 1_000, stalledInterval: 200 })
class KilledPayments extends Payments {}

/** Prints the payment, and never finishes it. */
const bank: Bank = {
  collect: async ({ customer, invoice }) => {
    console.log(`${customer} ${invoice}`);
    await new Promise(() => undefined);
  },
};
const imports = [
  RedisLockModule.forRoot({ connection: url, keyPrefix, defaults: { ttl: 1_000 } }),
  BullModule.forRoot({ connection: { url }, prefix }),
  BullModule.registerQueue({ name: 'payments' }),
];
const providers = [KilledPayments, { provide: Bank, useValue: bank }];
await NestFactory.createApplicationContext({ module: class RootModule {}, imports, providers }, { logger: false });
