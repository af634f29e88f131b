// A job has no retry by default, so it waits for its lock, or goes back to its queue.
import { once } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { BullModule, Processor, WorkerHost } from '@nestjs/bullmq';
import { Scope, type INestApplicationContext, type Type } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { DelayedError, Queue, type Job } from 'bullmq';
import { RedisLockService, WithLock, type RedisLockModuleOptions, type WithLockOptions } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { Checkpoint } from '../../../support/checkpoint.js';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { wrapping } from '../../../support/neighbours.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { untilWaiting } from '../../../support/until-waiting.js';

const url = process.env.TEST_REDIS_URL ?? '';

/** With these options, any other call is refused at once. */
const IMPATIENT = { defaults: { wait: 0, backendWait: 0 }, maxWaiters: 0 };

const replacesErrors = wrapping(async (call, args) => {
  try {
    return await call(args);
  } catch {
    throw new Error('The job has failed.');
  }
});

interface Setup {
  readonly decorators?: readonly unknown[];
  readonly shape?: (base: Type) => Type;
  readonly scope?: Scope;
  readonly lock?: RedisLockModuleOptions;
  readonly queueUrl?: string;
  readonly worker?: { readonly stalledInterval: number; readonly lockDuration: number };
  readonly work?: (locks: RedisLockService) => unknown;
}

/** Starts a worker, and another replica that has none. */
async function start({ decorators = [WithLock('customer')], shape = (base) => base, scope, ...setup }: Setup = {}) {
  const begun: number[] = [];
  class Payments extends WorkerHost {
    async process(job: Job<number>): Promise<void> {
      begun.push(job.data);
      await setup.work?.(nest.locks);
    }
  }
  applyDecorators(Payments.prototype, 'process', [...decorators] as any[]);
  const type = shape(Payments);
  Processor({ name: 'payments', scope: scope ?? Scope.DEFAULT }, { concurrency: 3, ...setup.worker })(type);

  const options = { connection: { url: setup.queueUrl ?? url }, prefix: uniqueKey('bull') };
  const queue = new Queue<number>('payments', options).on('error', () => undefined);
  cleanUp(() => queue.close());
  const lock = { keyPrefix: `${uniqueKey('app')}:`, ...setup.lock };
  const other = await startContext({ lock: { ...lock, shutdownGrace: 0 } });
  const imports = [BullModule.forRoot(options), BullModule.registerQueue({ name: 'payments' })];
  const nest = await startContext({ lock, imports, providers: [type] });

  const add = (...ids: number[]) => queue.addBulk(ids.map((data) => ({ name: 'pay', data })));
  const completed = (count: number) => eventually(async () => (await queue.getCompletedCount()) === count);
  /** The jobs that the next worker gets, in its order. */
  const queued = async () => (await queue.getWaiting()).map(({ data, attemptsMade }) => attemptsMade === 0 && data);
  return { ...nest, other: other.locks, type, queue, begun, add, completed, queued };
}

/** Moves the hook that closes the workers to where `@nestjs/bullmq` 11 has it. */
function closeWorkersLast(app: INestApplicationContext): void {
  const providers = [...app.get(ModulesContainer).values()].flatMap((module) => [...module.providers.values()]);
  const explorer: any = providers.find(({ name }) => name === 'BullExplorer')?.instance;
  Object.assign(explorer, { onApplicationShutdown: explorer.onModuleDestroy, onModuleDestroy: undefined });
}

const SHAPES: [string, Setup][] = [
  ['a processor', {}],
  ['an inherited processor', { shape: (base) => class extends base {} }],
  ['a request-scoped processor', { scope: Scope.REQUEST }],
  ['a processor whose errors another decorator replaces', { decorators: [replacesErrors, WithLock('customer')] }],
];

it.each(SHAPES)("%s waits for its lock, whatever the module's options say", async (_, setup) => {
  const { locks, other, add, completed, begun } = await start({ ...setup, lock: IMPATIENT });
  const held = await other.acquire('customer');
  await add(1, 2, 3, 4, 5);
  await untilWaiting(locks, 'customer', 3);

  await held.release();

  await completed(5);
  expect(begun).toEqual([1, 2, 3, 4, 5]);
});

it("jobs outlast an outage of the locks' Redis", async () => {
  const redis = await startRedis();
  const { queue, add, completed, begun } = await start({ lock: { ...IMPATIENT, connection: redis.url } });
  await redis.kill();
  await add(1, 2, 3, 4);
  await eventually(async () => (await queue.getActiveCount()) === 3);

  await redis.restart();

  await completed(4);
  expect(begun).toEqual([1, 2, 3, 4]);
});

it('a job goes back to its queue while Redis denies the lock', async () => {
  const redis = await startRedis();
  const { queue, add, completed, begun, log } = await start({ lock: { connection: redis.url } });
  await redis.command('ACL', 'SETUSER', 'default', 'resetkeys');
  const [job] = await add(1);
  await eventually(async () => ((await queue.getJob(job?.id ?? ''))?.attemptsStarted ?? 0) > 1);

  await redis.command('ACL', 'SETUSER', 'default', 'allkeys');

  await completed(1);
  expect(begun).toEqual([1]);
  expect(log.at('warn')).toContainEqual(expect.stringContaining('Payments.process'));
});

it('a wait on the decorator fails the job, and only the queue records that', async () => {
  const { other, queue, add, log } = await start({ decorators: [WithLock('customer', { wait: 0 })] });
  await other.acquire('customer');
  await add(1);
  await eventually(async () => (await queue.getFailedCount()) === 1);
  expect(log.at('error')).toEqual([]);
});

it('onBusy can delay the job', async () => {
  const onBusy = async ({ args }: { args: readonly any[] }): Promise<never> => {
    await args[0].moveToDelayed(Date.now() + 60_000, args[1]);
    throw new DelayedError();
  };
  const { other, queue, add } = await start({ decorators: [WithLock('customer', { wait: 0, onBusy })] });
  await other.acquire('customer');
  await add(1);
  await eventually(async () => (await queue.getDelayedCount()) === 1);
});

describe.each([
  ['first', () => undefined],
  ['last', closeWorkersLast],
])('a shutdown that closes the workers %s', (_, arrange) => {
  const withOptions = (options: WithLockOptions): Setup => ({ decorators: [WithLock('customer', options)] });

  it.each<[string, Setup]>([
    ...SHAPES,
    ['a processor with a wait', withOptions({ wait: 3_600_000 })],
    ['a processor that skips', withOptions({ wait: 3_600_000, onBusy: 'skip' })],
    ['a processor with two keys', { decorators: [WithLock(['account', 'customer'])] }],
  ])('returns the waiting jobs of %s in their order', async (_shape, setup) => {
    const { app, other, queue, add, queued, begun, log } = await start({
      ...setup,
      lock: { shutdownGrace: 3_600_000 },
    });
    arrange(app);
    await other.acquire('customer');
    await add(1, 2, 3, 4, 5);
    await eventually(async () => (await queue.getActiveCount()) === 3);

    await app.close();

    expect([await queued(), begun, log.at('error')]).toEqual([[1, 2, 3, 4, 5], [], []]);
  });

  it("returns the jobs that wait for the locks' Redis", async () => {
    const redis = await startRedis();
    const { app, queue, add, queued } = await start({ lock: { connection: redis.url, commandTimeout: 200 } });
    arrange(app);
    await redis.kill();
    await add(1, 2);
    await eventually(async () => (await queue.getActiveCount()) === 2);

    await app.close();

    expect(await queued()).toEqual([1, 2]);
  });

  it('lets a running job finish, and fail with its own error', async () => {
    const bank = new Checkpoint();
    const work = () => bank.pass().then(() => Promise.reject(new Error('declined')));
    const { app, locks, queue, add, queued } = await start({ work, lock: { shutdownGrace: 3_600_000 } });
    arrange(app);
    await add(1, 2);
    await untilWaiting(locks, 'customer');

    const closed = app.close();
    await eventually(async () => (await queued()).length === 1);
    bank.open();
    await closed;

    expect([(await queue.getFailed()).map(({ data }) => data), await queued()]).toEqual([[1], [2]]);
  });
});

it('waiting jobs do not keep the app open while the Redis of both the queue and the locks is down', async () => {
  const redis = await startRedis();
  const { app, locks, other, add, type } = await start({
    queueUrl: redis.url,
    lock: { connection: redis.url, commandTimeout: 200 },
  });
  app.get(type).worker.on('error', () => undefined);
  await other.acquire('customer');
  await add(1, 2, 3);
  await untilWaiting(locks, 'customer', 3);
  await redis.kill();

  await expect(app.close()).resolves.toBeUndefined();
});

it('a job that is fetched during a shutdown goes back, and the worker fetches no more', async () => {
  const bank = new Checkpoint();
  const { app, queue, add, queued, begun } = await start({
    decorators: [WithLock('customer:{0.data}')],
    work: () => bank.pass(),
    lock: { shutdownGrace: 3_600_000 },
  });
  closeWorkersLast(app);
  await add(1);
  await bank.arrived();

  const closed = app.close();
  const [job] = await add(2);
  await eventually(async () => (await queue.getJob(job?.id ?? ''))?.attemptsStarted && (await job?.isWaiting()));
  bank.open();
  await closed;

  expect([begun, await queued(), await queue.getCompletedCount()]).toEqual([[1], [2], 1]);
});

describe('a job that outlasts shutdownGrace', () => {
  async function closeWhileRunning(errorFor: (signal: AbortSignal) => unknown) {
    const work = async (locks: RedisLockService): Promise<void> => {
      const { signal } = locks.current()!;
      await once(signal, 'abort');
      throw errorFor(signal);
    };
    const { app, queue, add, queued, begun } = await start({ work, lock: { shutdownGrace: 0 } });
    closeWorkersLast(app);
    await add(1);
    await eventually(() => begun.length === 1);

    await app.close();
    return { queued: await queued(), failed: await queue.getFailedCount() };
  }

  it.each<[string, (signal: AbortSignal) => unknown]>([
    ['reason', ({ reason }) => reason],
    ['reason as a cause', ({ reason }) => new Error('canceled', { cause: reason })],
  ])("goes back if it throws its signal's %s", async (_, errorFor) => {
    expect(await closeWhileRunning(errorFor)).toEqual({ queued: [1], failed: 0 });
  });

  it('is not repeated if it throws an error of its own', async () => {
    expect(await closeWhileRunning(() => new Error('declined'))).toEqual({ queued: [], failed: 1 });
  });
});

it('a job that has stalled while it waited only runs in its next delivery', async () => {
  const redis = await startRedis();
  const { app, type, locks, other, queue, add, completed, begun } = await start({
    queueUrl: redis.url,
    worker: { stalledInterval: 500, lockDuration: 1_000 },
  });
  app.get(type).worker.on('error', () => undefined);
  const held = await other.acquire('customer');
  const [job] = await add(1);
  await untilWaiting(locks, 'customer');

  // An outage that outlasts `lockDuration` has this effect.
  await redis.command('DEL', `${queue.toKey(job?.id ?? '')}:lock`);
  await untilWaiting(locks, 'customer', 2);
  await held.release();

  await completed(1);
  await app.close();
  expect(begun).toEqual([1]);
});

it("a job that has only waited briefly runs while its queue's Redis is down", async () => {
  const redis = await startRedis();
  const { app, type, locks, other, add, completed, begun } = await start({ queueUrl: redis.url });
  app.get(type).worker.on('error', () => undefined);
  const held = await other.acquire('customer');
  await add(1);
  await untilWaiting(locks, 'customer');
  await expect(other.acquire('customer', { wait: 500 })).rejects.toThrow();

  redis.freeze();
  await held.release();

  await eventually(() => begun.length === 1);
  redis.resume();
  await completed(1);
});

it('a job whose key holds other data fails, and does not block the queue', async () => {
  const redis = await startRedis();
  const decorators = [WithLock('customer:{0.data}')];
  const { queue, add, completed } = await start({ decorators, lock: { connection: redis.url, keyPrefix: '' } });
  await redis.command('HSET', 'customer:1', 'name', 'x');
  await add(1, 1, 1, 2);

  await completed(1);
  await eventually(async () => (await queue.getFailedCount()) === 3);
});
