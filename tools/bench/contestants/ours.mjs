import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';

/** It is woken by messages, so it ignores the polling interval. */
export async function setup(connection, packageName = 'nestjs-redis-lock') {
  const { RedisLockModule, RedisLockService } = await import(packageName);
  const module = RedisLockModule.forRoot({ connection });
  const app = await NestFactory.createApplicationContext(module, { logger: ['error', 'warn'] });
  const locks = app.get(RedisLockService);
  return {
    async acquire(key, { ttl, wait }) {
      const lock = await locks.acquire(key, { ttl, wait });
      return () => lock.release();
    },
    withLock: (key, { ttl, wait }, callback) => locks.withLock(key, { ttl, wait }, callback),
  };
}
