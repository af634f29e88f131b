import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';

/** It is woken by messages, so it ignores the polling interval. */
export async function setup(connection) {
  const module = RedisLockModule.forRoot({ connection });
  const app = await NestFactory.createApplicationContext(module, { logger: ['error', 'warn'] });
  const locks = app.get(RedisLockService);
  return async (key, { ttl, wait }) => {
    const lock = await locks.acquire(key, { ttl, wait });
    return () => lock.release();
  };
}
