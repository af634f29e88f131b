// A locked processor of BullMQ. Its queue is in Redis.
import { BullModule, getQueueToken, Processor, WorkerHost } from '@nestjs/bullmq';
import type { INestApplicationContext } from '@nestjs/common';
import type { Job, Queue } from 'bullmq';
import { RedisLockService, WithLock, type LockKeyContext } from 'nestjs-redis-lock';
import { defer, Observable, of } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import type { Observation } from '../record-format.js';
import { heldKey, nameOf, observe, settle, startContext, until, untilWaiters } from './scenes.js';

const KEY = 'order:7';

interface ProcessorInit {
  readonly options?: object;
  /** `run` notes the job and its lock. */
  readonly body?: (run: () => string) => unknown;
  readonly returns?: unknown;
}

type Start = (init?: ProcessorInit) => Promise<Shop>;

const SCENES: Record<string, (start: Start) => Promise<string>> = {
  'a free lock': async (start) => (await start()).process(['a']),

  'a processor that throws': async (start) => {
    const shop = await start({ body: (run) => Promise.reject(new RangeError(run())) });
    return shop.process(['a']);
  },

  'an Observable': async (start) => {
    const shop = await start({ body: (run) => defer(() => of(run())), returns: Observable });
    return shop.process(['a']);
  },

  'a refused lock': async (start) => {
    const shop = await start({ options: { wait: 0 } });
    return shop.locks.withLock(KEY, () => shop.process(['a']));
  },

  'a skipped job': async (start) => {
    const shop = await start({ options: { wait: 0, onBusy: 'skip' } });
    return shop.locks.withLock(KEY, () => shop.process(['a']));
  },

  'a ticket': async (start) => {
    const shop = await start({ options: { wait: 0, ticket: ({ args }: LockKeyContext) => args[0].data.ticket } });
    const ticket = await shop.locks.withLock(KEY, (lock) => lock.handOff(60_000));
    return shop.process(['a'], { ticket });
  },

  'three jobs that wait': async (start) => {
    const shop = await start();
    const rival = await shop.locks.acquire(KEY);
    const report = shop.process(['a', 'b', 'c']);
    await untilWaiters(shop.locks, KEY, 3);
    await rival.release();
    return report;
  },

  'a job that waits during a shutdown': async (start) => {
    const shop = await start();
    const rival = await shop.locks.acquire(KEY);
    const report = shop.process(['a']);
    await untilWaiters(shop.locks, KEY, 1);

    const closed = shop.app.close();
    await settle();
    await rival.release();
    await closed;
    return report;
  },
};

export function observeQueue(redisUrl: string): Promise<Observation[]> {
  const scenes = Object.entries(SCENES).map(([name, play], index) => {
    return [name, () => play((init = {}) => startShop(redisUrl, `orders-${index}`, init))];
  });
  return observe('a processor of BullMQ', Object.fromEntries(scenes));
}

interface Shop {
  readonly app: INestApplicationContext;
  readonly locks: RedisLockService;
  /** Adds a job for each name. When all have ended, returns their runs and outcomes. */
  process(names: readonly string[], data?: object): Promise<string>;
}

async function startShop(redisUrl: string, queueName: string, init: ProcessorInit): Promise<Shop> {
  const { options = {}, body = async (run) => run(), returns = Promise } = init;
  const runs: string[] = [];
  const outcomes: string[] = [];

  class Orders extends WorkerHost {
    process({ name }: Job): any {
      return body(() => {
        runs.push(`${name} ran under ${heldKey(locks)}`);
        return 'done';
      });
    }
  }
  Reflect.defineMetadata('design:returntype', returns, Orders.prototype, 'process');
  applyDecorators(Orders.prototype, 'process', [WithLock('order:{0.data.id}', options) as MethodDecorator]);
  Processor(queueName, { concurrency: 3 })(Orders);

  const { hostname: host, port } = new URL(redisUrl);
  const imports = [BullModule.registerQueue({ name: queueName, connection: { host, port: Number(port) } })];
  const app = await startContext({ imports, providers: [Orders] });
  const locks = app.get(RedisLockService);

  const { worker } = app.get(Orders);
  worker.on('completed', ({ name }, result) => outcomes.push(`${name} completed with ${describe(result)}`));
  worker.on('failed', (job, error) => outcomes.push(`${job?.name} failed with ${nameOf(error)}`));
  await worker.waitUntilReady();

  const process: Shop['process'] = async (names, data) => {
    await app.get<Queue>(getQueueToken(queueName)).addBulk(names.map((name) => ({ name, data: { id: 7, ...data } })));
    await until(() => outcomes.length === names.length);
    return [...runs, ...outcomes.sort()].join('; ');
  };
  return { app, locks, process };
}

function describe(result: unknown): string {
  return result instanceof Observable ? 'an Observable' : String(result);
}
