import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import Redlock from 'redlock';
import { countOverlaps } from '../count-overlaps.js';
import { TransferModule, Transfers as NewTransfers } from './after.js';
import { Transfers as OldTransfers } from './before.js';

/** An old and a new app work on Bob's account, as during a rolling deploy. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  process.env.REDIS_URL = redisUrl;
  const redis = new Redis(redisUrl);
  const redlock = new Redlock([redis], { retryCount: -1, retryDelay: 5, retryJitter: 5 });
  const app = await NestFactory.createApplicationContext(TransferModule, { logger: ['error', 'warn'] });
  try {
    const [before, after] = [new OldTransfers(redlock), app.get(NewTransfers)];
    const overlaps = await countOverlaps(
      20,
      (book) => before.transfer('Ada', 'Bob', book),
      (book) => after.transfer('Bob', 'Cleo', book),
    );
    if (overlaps > 0) throw new Error(`Two transfers had Bob's account at a time, ${overlaps} times.`);
    say('20 transfers by redlock and 20 by nestjs-redis-lock: one at a time');
  } finally {
    await app.close();
    await redis.quit();
  }
}
