import { setTimeout as sleep } from 'node:timers/promises';
import { BullModule } from '@nestjs/bullmq';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { RedisLockModule } from 'nestjs-redis-lock';
import { Bank, Payments } from '../../../sample/recipes/one-job-per-customer/payments.js';

const { LOCKS_URL: connection = '', QUEUE_URL: url = '' } = process.env;
const ledger = new Redis(url);

/** Notes each begin and end in a list. A payment does not end while the test has set `stall:<customer>`. */
const bank: Bank = {
  collect: async ({ customer, invoice }) => {
    await ledger.rpush(`ledger:${customer}`, `begin ${invoice}`);
    await ledger.set(`holder:${customer}`, process.env.REPLICA ?? '');
    do await sleep(10);
    while ((await ledger.exists(`stall:${customer}`)) === 1);
    await ledger.rpush(`ledger:${customer}`, `end ${invoice}`);
  },
};
const imports = [
  RedisLockModule.forRoot({ connection, defaults: { wait: 0, backendWait: 0 } }),
  BullModule.forRoot({ connection: { url } }),
  BullModule.registerQueue({ name: 'payments' }),
];
const providers = [Payments, { provide: Bank, useValue: bank }];
const app = await NestFactory.createApplicationContext({ module: class RootModule {}, imports, providers });
app.enableShutdownHooks();
console.log('ready');
