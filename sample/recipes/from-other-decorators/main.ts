import type { INestApplicationContext, ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { MurLockModule } from 'murlock';
import { RedisLockModule } from 'nestjs-redis-lock';
import { IoredisAdapter, RedlockModule } from 'nestjs-redlock-universal';
import { countOverlaps } from '../count-overlaps.js';
import { OrderService as NewOrders } from './after.js';
import { OrderService as OldOrders } from './before.js';

/** An old and a new app work on the same order, as during a rolling deploy. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const retries = { wait: 1, maxAttempts: 1_000 };
  const oldApp = await start(OldOrders, [
    MurLockModule.forRoot({ redisOptions: { url: redisUrl }, logLevel: 'error', ...retries }),
    RedlockModule.forRoot({ nodes: [new IoredisAdapter(new Redis(redisUrl))], retryAttempts: 1_000, retryDelay: 5 }),
  ]);
  const newApp = await start(NewOrders, [RedisLockModule.forRoot({ connection: redisUrl, keyPrefix: '' })]);
  try {
    const [before, after] = [oldApp.get(OldOrders), newApp.get(NewOrders)];
    for (const [method, decorator] of [
      ['pay', '@MurLock()'],
      ['ship', '@Redlock()'],
    ] as const) {
      const overlaps = await countOverlaps(
        20,
        (work) => before[method]('42', work),
        (work) => after[method]('42', work),
      );
      if (overlaps > 0) throw new Error(`${decorator} and @WithLock() ran ${method}() at a time, ${overlaps} times.`);
      say(`${method}(): 20 calls under ${decorator} and 20 under @WithLock(), one at a time`);
    }
  } finally {
    await Promise.all([oldApp.close(), newApp.close()]);
  }
}

function start(
  service: typeof OldOrders | typeof NewOrders,
  imports: NonNullable<ModuleMetadata['imports']>,
): Promise<INestApplicationContext> {
  const root = { module: class OrderModule {}, imports, providers: [service] };
  return NestFactory.createApplicationContext(root, { logger: ['error', 'warn'] });
}
