import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { RedisLockModule } from 'nestjs-redis-lock';
import { Reports, Warehouse } from '../../../sample/recipes/fill-a-cache/reports.js';

const { REDIS_URL: url = '', KEY_PREFIX: keyPrefix = '', HANGS } = process.env;

const warehouse: Warehouse = {
  async sumUp() {
    console.log('computes');
    if (HANGS) await new Promise(() => undefined);
    return 'report';
  },
};
const redis = new Redis(url, { keyPrefix: `${keyPrefix}cache:` });
const providers = [Reports, { provide: Redis, useValue: redis }, { provide: Warehouse, useValue: warehouse }];
const imports = [RedisLockModule.forRoot({ connection: url, keyPrefix })];
const app = await NestFactory.createApplicationContext(
  { module: class RootModule {}, imports, providers },
  { logger: false },
);
const reading = Promise.all(Array.from({ length: 5 }, () => app.get(Reports).read('May')));
console.log('asks');
console.log(`has ${(await reading).join(', ')}`);
await app.close();
await redis.quit();
