import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { withReplicas } from '../with-replicas.js';
import { Reports, Warehouse } from './reports.js';

/** Three replicas each get ten requests for a report that is not cached yet. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  const redis = new Redis(redisUrl, { keyPrefix: `${randomUUID()}:` }); // an empty cache
  const warehouse: Warehouse = {
    async sumUp(month) {
      say(`the report for ${month} is computed`);
      await sleep(200);
      return '42 orders';
    },
  };
  const providers = [Reports, { provide: Redis, useValue: redis }, { provide: Warehouse, useValue: warehouse }];
  try {
    await withReplicas(3, { connection: redis }, { providers }, async (replicas) => {
      const requests = replicas.flatMap((replica) =>
        Array.from({ length: 10 }, () => replica.get(Reports).read('May')),
      );
      const reports = await Promise.all(requests);
      say(`${reports.length} requests get: ${[...new Set(reports)].join(', ')}`);
    });
  } finally {
    await redis.quit();
  }
}
