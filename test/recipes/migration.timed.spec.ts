import { describe, expect, it, beforeAll } from '@jest/globals';
import { Cron, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { CronTime } from 'cron';
import { Redis } from 'ioredis';
import { LockKeyError, OnOneReplica, WithLock } from 'nestjs-redis-lock';
import Redlock from 'redlock';
import { countOverlaps } from '../../sample/recipes/count-overlaps.js';
import { installPackagesOf } from '../../sample/recipes/install-packages.js';
import { startIndependentServers } from '../chaos/harness/servers/independent-servers.js';
import { applyDecorators } from '../support/apply-decorators.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { DISTANT_PATTERN } from '../support/distant-tick.js';
import { eventually } from '../support/eventually.js';
import { startRedis } from '../support/redis-server.js';
import { useAppClient } from '../support/use-app-client.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { uniqueKey } from '../support/unique-key.js';
import { runProgram } from '../support/run-program.js';

const url = process.env.TEST_REDIS_URL ?? '';

beforeAll(() => installPackagesOf('from-other-decorators'));

describe('a migration from redlock', () => {
  const startBoth = async (urls: readonly string[]): Promise<[Redlock, NestContext]> => {
    const clients = urls.map((each) => useAppClient(new Redis(each)));
    const context = await startContext({ lock: { connection: urls.length > 1 ? urls : url, keyPrefix: '' } });
    return [new Redlock(clients, { retryCount: -1, retryDelay: 5, retryJitter: 5 }), context];
  };

  it('has mutual exclusion between both packages, even if two locks share only one of their keys', async () => {
    const [redlock, { locks }] = await startBoth([url]);
    const [a, b, c] = [uniqueKey(), uniqueKey(), uniqueKey()];
    const old = await redlock.acquire([a, b], 30_000);
    expect(await locks.tryAcquire([b, c])).toBeNull();
    await old.release();
    const current = await locks.acquire([b, c]);
    await expect(redlock.acquire([a, b], 30_000, { retryCount: 0 })).rejects.toThrow();
    expect(await current.release()).toBe('released');
    await (await redlock.acquire([a, b], 30_000, { retryCount: 0 })).release();
  });

  it('has mutual exclusion on three servers', async () => {
    const servers = await startIndependentServers();
    const [redlock, { locks }] = await startBoth(servers.connection);
    const overlaps = await countOverlaps(
      20,
      (work) => redlock.using(['a'], 30_000, work),
      (work) => locks.withLock('a', { wait: Infinity }, work),
    );
    expect(overlaps).toBe(0);
  });

  it('keeps a key with minHold taken through a deploy, for old and new processes', async () => {
    const HOUR = 3_600_000;
    const key = uniqueKey();
    const [redlock, before] = await startBoth([url]);
    const lock = await before.locks.tryAcquire(key, { minHold: '1h' });
    expect(await lock?.release()).toBe('released');

    await before.app.close();

    const [, { locks }] = await startBoth([url]);
    expect(await locks.tryAcquire(key, { minHold: '1h' })).toBeNull();
    await expect(redlock.acquire([key], HOUR, { retryCount: 0 })).rejects.toThrow('quorum');
    expect((await locks.inspect(key))?.ttl).toBeGreaterThan(0.9 * HOUR);
    expect(before.log.at('warn', 'error')).toEqual([]);
  });
});

describe('the migration of a cron job from redlock', () => {
  const plainLock = (key: string) => [WithLock(key, { onEveryReplica: true })];
  const oneReplica = (key: string) => [OnOneReplica(key, { catchUp: 0 })];
  const withCatchUp = (key: string) => [OnOneReplica(key)];
  const bothDecorators = (key: string) => [
    OnOneReplica(`${key}-job`, { catchUp: 0 }),
    WithLock(key, { wait: 0, minHold: '10s', onBusy: 'skip' }),
  ];

  /** Starts two migrated replicas with these decorators below `@Cron()`. Old replicas use redlock's defaults. */
  async function startRollOut(decoratorsFor: (key: string) => (MethodDecorator | PropertyDecorator)[]) {
    const key = uniqueKey();
    const work = new Checkpoint();
    let endedCalls = 0;

    class Export {
      async run(): Promise<void> {
        await work.pass();
      }
    }
    const CountEndedCalls: MethodDecorator = (_target, _name, descriptor: PropertyDescriptor) => {
      const method = descriptor.value as () => Promise<void>;
      descriptor.value = function (this: Export) {
        return method.call(this).finally(() => (endedCalls += 1));
      };
    };
    const decorators = [Cron(DISTANT_PATTERN, { name: 'export' }), CountEndedCalls, ...decoratorsFor(key)];
    applyDecorators(Export.prototype, 'run', decorators);

    const start = () =>
      startContext({ lock: { keyPrefix: '' }, imports: [ScheduleModule.forRoot()], providers: [Export] });
    const replicas = [await start(), await start()];
    const redlock = new Redlock([useAppClient(new Redis(url))]);
    cleanUp(() => work.open());

    return {
      work,
      tickOnOldReplica: () => redlock.using([key], 30_000, () => work.pass()),
      tickOnNewReplicas: () => {
        const due = new Date(Date.now() + 200);
        for (const { app } of replicas) app.get(SchedulerRegistry).getCronJob('export').setTime(new CronTime(due));
      },
      untilNewCallsEnded: () => eventually(() => endedCalls === replicas.length),
    };
  }

  it.each([
    { name: 'catchUp: 0', decorators: oneReplica, runs: 1 },
    { name: 'both decorators', decorators: bothDecorators, runs: 1 },
    { name: 'the default catchUp', decorators: withCatchUp, runs: 2 },
    { name: 'a plain @WithLock()', decorators: plainLock, runs: 3 },
  ])('has $runs run(s) with $name, if an old replica is first', async ({ decorators, runs }) => {
    const { work, tickOnOldReplica, tickOnNewReplicas, untilNewCallsEnded } = await startRollOut(decorators);
    const first = tickOnOldReplica();
    await work.arrived();

    // The first run keeps going until a second old replica has given up on the lock.
    tickOnNewReplicas();
    await expect(tickOnOldReplica()).rejects.toThrow('quorum');
    work.open();
    await Promise.all([first, untilNewCallsEnded()]);

    expect([work.arrivals, work.mostInside]).toEqual([runs, 1]);
  });

  it('runs a long job once with @OnOneReplica(), if a new replica is first', async () => {
    const { work, tickOnOldReplica, tickOnNewReplicas, untilNewCallsEnded } = await startRollOut(oneReplica);
    tickOnNewReplicas();
    await work.arrived();

    await expect(Promise.race([tickOnOldReplica(), work.arrived(2)])).rejects.toThrow('quorum');
    work.open();
    await untilNewCallsEnded();

    expect(work.arrivals).toBe(1);
  });

  it('runs a short job once with both decorators, if a new replica is first', async () => {
    const { work, tickOnOldReplica, tickOnNewReplicas, untilNewCallsEnded } = await startRollOut(bothDecorators);
    work.open();
    tickOnNewReplicas();
    await untilNewCallsEnded();

    await expect(tickOnOldReplica()).rejects.toThrow('quorum');

    expect(work.arrivals).toBe(1);
  });
});

describe('a migration from murlock', () => {
  interface Order {
    readonly id?: string | null;
  }

  class Orders {
    @WithLock('OrderService:pay:{0.id}', { wait: 0 })
    async pay(_order: Order): Promise<void> {}

    @WithLock(({ args: [order] }) => `OrderService:pay:${order.id ?? ''}`, { wait: 0, onBusy: () => 'taken' })
    async payWithFallback(_order: Order): Promise<string> {
      return 'paid';
    }
  }

  /** Calls `pay(order)` in an old process. If the method runs, it holds its lock until the test ends. */
  function payUnderMurlock(redisOptions: object, order: Order): Promise<string> {
    const env = { REDIS_OPTIONS: JSON.stringify(redisOptions), ORDER: JSON.stringify(order) };
    return runProgram('recipes/programs/murlock-holder.ts', env).printed(/^(?:runs|refused)$/mu);
  }

  it.each([
    {
      name: 'url',
      old: (host: string, port: number) => ({ url: `redis://${host}:${port}`, password: 'secret', database: 2 }),
      current: (host: string, port: number) => `redis://:secret@${host}:${port}/2`,
    },
    {
      name: 'socket',
      old: (host: string, port: number) => ({ socket: { host, port }, username: 'ada', password: 'pw', database: 2 }),
      current: (host: string, port: number) => ({ host, port, username: 'ada', password: 'pw', db: 2 }),
    },
  ])('has mutual exclusion after redisOptions with $name are translated', async ({ old, current }) => {
    const server = await startRedis();
    const { host, port } = server;
    await server.command('ACL', 'SETUSER', 'ada', 'on', '>pw', '~*', '&*', '+@all');
    await server.command('CONFIG', 'SET', 'requirepass', 'secret');
    const { locks } = await startContext({ lock: { connection: current(host, port), keyPrefix: '' } });

    expect(await payUnderMurlock(old(host, port), { id: '1' })).toBe('runs');
    expect(await locks.tryAcquire('OrderService:pay:1')).toBeNull();

    const outcome = await locks.withLock('OrderService:pay:2', () => payUnderMurlock(old(host, port), { id: '2' }));
    expect(outcome).toBe('refused');
  });

  it.each([{ id: null }, { id: '' }])('needs a fallback to get the same key as murlock for %j', async (order) => {
    const server = await startRedis();
    const { app } = await startContext({ lock: { connection: server.url, keyPrefix: '' }, providers: [Orders] });
    const orders = app.get(Orders);

    await expect(orders.pay(order)).rejects.toThrow(LockKeyError);
    expect(await orders.payWithFallback(order)).toBe('paid');

    expect(await payUnderMurlock({ url: server.url }, order)).toBe('runs');
    expect(await orders.payWithFallback(order)).toBe('taken');
  });
});

describe('a migration from other decorators', () => {
  let lines: string[];

  beforeAll(async () => {
    const RECIPE = 'sample/recipes/from-other-decorators/main.js';
    const { exited, output } = runProgram('recipes/programs/other-decorators.ts', { REDIS_URL: url, RECIPE });
    await exited;
    lines = output().trim().split('\n');
  });

  it('has mutual exclusion between old and new calls, as the recipe says', () => {
    expect(lines.slice(0, 2)).toEqual([
      'pay(): 20 calls under @MurLock() and 20 under @WithLock(), one at a time',
      'ship(): 20 calls under @Redlock() and 20 under @WithLock(), one at a time',
    ]);
  });

  it('can use a key function where a template would escape a value', () => {
    expect(lines[2]).toBe('key function: true');
  });

  it('can change a key in two deploys, if the first one has both decorators', () => {
    expect(lines.slice(3)).toEqual(['both decorators: true, true', 'without them: false']);
  });
});
