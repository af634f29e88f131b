import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, WithLock, type RedisLockModuleOptions, type RedisLockService } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startProxies, throughProxies } from '../../chaos/faults/support/world.js';
import { startCluster } from '../../chaos/harness/servers/redis-cluster.js';
import { STARTS, TOPOLOGIES } from '../../chaos/harness/servers/start-topology.js';
import type { Topology } from '../../chaos/harness/servers/topology.js';
import { blockEventLoop } from '../../support/block-event-loop.js';
import { cleanUp } from '../../support/clean-up.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { watch, type Watched } from '../../support/watch.js';

const LIMIT_MS = 300;
/** Longer than each time limit, even the fourfold limit of a quorum that is still connecting. */
const STALL_MS = 5 * LIMIT_MS;
/** Longer than the limits for opening a connection, and for the replies of Sentinels. */
const LONG_STALL_MS = 2_200;
/** The servers of this test never fail over. */
const DOWN_AFTER_MS = 60_000;

const LIMITS = { commandTimeout: LIMIT_MS, defaults: { wait: LIMIT_MS, backendWait: LIMIT_MS } };
const SHORT = { ttl: 2 * LIMIT_MS };

class Methods {
  @WithLock('run', { ...SHORT, onBackendError: 'run' })
  async run(): Promise<void> {}

  @WithLock('skip', { ...SHORT, onBackendError: 'skip' })
  async skip(): Promise<void> {}
}

const JOB = { ttl: 100, backendWait: 0 };

class Jobs {
  @Cron(DISTANT_PATTERN)
  @OnOneReplica('run', { ...JOB, onBackendError: 'run' })
  async run(): Promise<void> {}

  @Cron(DISTANT_PATTERN)
  @OnOneReplica('skip', { ...JOB, onBackendError: 'skip' })
  async skip(): Promise<void> {}
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function blockInTurns(turns: number, ms: number): Promise<void> {
  for (let turn = 0; turn < turns; turn += 1) {
    await nextTurn();
    blockEventLoop(ms);
  }
}

/** Makes each kind of call, and resolves with a description of each wrong outcome. */
async function callAll(locks: RedisLockService, methods: Methods): Promise<string[]> {
  const hold = (key: string | string[], options = {}) => locks.withLock(key, options, () => undefined);
  const list = async (): Promise<void> => {
    for await (const lock of locks.list()) void lock;
  };
  const calls = {
    'a long lease': hold('a'),
    'a shared attempt': hold('a'),
    'a short lease': hold('b', SHORT),
    'a single try': hold('c', { ...SHORT, wait: 0 }),
    'several keys': hold(['e', 'f']),
    'several keys with a single try': hold(['g', 'h'], { wait: 0 }),
    'extend and release': locks.acquire('i').then((lock) => lock.extend().then(() => lock.release())),
    inspect: locks.inspect('j'),
    list: list(),
    'the record of a job': locks.lastRun('k'),
    'a job': locks
      .runOnce('l', { due: new Date(), catchUp: '1m' }, () => undefined)
      .then(({ ran }) => expect(ran).toBe(true)),
    run: methods.run(),
    skip: methods.skip(),
  };

  const failures = Object.entries(calls).map(([name, call]) =>
    call.then(
      () => [],
      // 'a shared attempt' waits behind another caller of its key, so its `wait` may run out during a stall.
      (error: Error & { code: string }) =>
        name === 'a shared attempt' && error.code === 'LOCK_NOT_ACQUIRED' ? [] : `${name}: ${error.message}`,
    ),
  );
  return (await Promise.all(failures)).flat();
}

/** Blocks each turn of the event loop for `ms`, until the promise has settled. */
async function blockUntilSettled<T>(promise: Promise<T>, ms: number): Promise<Watched<T>> {
  const call = watch(promise);
  while (call.state === 'pending') await blockInTurns(1, ms);
  return call;
}

describe('if event-loop stalls outlast each lease', () => {
  const STALL_ERROR = { code: 'LOCK_BACKEND', message: expect.stringContaining('blocked') };

  const start = async () => {
    const imports = [ScheduleModule.forRoot()];
    const context = await startContext({ lock: { defaults: { wait: 0 } }, imports, providers: [Methods, Jobs] });
    await context.locks.withLock('connect', () => undefined);
    return context;
  };

  it.each(['run', 'skip'] as const)("a method throws despite onBackendError: '%s'", async (method) => {
    const { app } = await start();
    expect((await blockUntilSettled(app.get(Methods)[method](), SHORT.ttl)).error).toMatchObject(STALL_ERROR);
  });

  it.each(['run', 'skip'] as const)("a manual call of a job throws despite onBackendError: '%s'", async (method) => {
    const { app } = await start();
    expect((await blockUntilSettled(app.get(Jobs)[method](), JOB.ttl)).error).toMatchObject(STALL_ERROR);
  });

  it('a tick is reported as late, and not as an outage', async () => {
    const { locks, log } = await start();
    const tick = locks.runOnce('report', { ...JOB, due: new Date() }, () => undefined);

    expect((await blockUntilSettled(tick, JOB.ttl)).value).toEqual({ ran: false, reason: 'late' });
    expect(log.at('warn')).toContainEqual(expect.stringContaining('missed'));
  });

  it('a shutdown still leaves a tick to other replicas', async () => {
    const { app, locks } = await start();
    const tick = locks.runOnce('report', { ...JOB, due: new Date(), catchUp: '1m' }, () => undefined);
    const closed = blockInTurns(4, JOB.ttl).then(() => app.close());

    expect((await blockUntilSettled(tick, JOB.ttl)).value).toEqual({ ran: false, reason: 'closed' });
    await closed;
  });
});

it('an event-loop stall does not use up the time for which a Cluster may redirect a command', async () => {
  const cluster = await startCluster({ replicas: 0 });
  const { locks } = await startContext({ lock: { connection: cluster.connection, commandTimeout: 1_000 } });
  const key = '{moving}';
  await locks.withLock(key, () => undefined);

  const source = await cluster.ownerOf(key);
  const move = await cluster.reshard(
    await cluster.slotOf(key),
    cluster.nodes.find((node) => node !== source)!,
  );
  const call = watch(locks.withLock(key, { wait: 0 }, () => 'done'));
  const redirections = async (): Promise<number> =>
    Number(/(?:ASK|TRYAGAIN):count=(\d+)/u.exec(String(await source.command('INFO', 'errorstats')))?.[1] ?? 0);
  const untilRetried = async (): Promise<void> => {
    const before = await redirections();
    await eventually(async () => call.state !== 'pending' || (await redirections()) >= before + 2);
  };

  await untilRetried();
  blockEventLoop(STALL_MS);
  await untilRetried();
  await move.finish();

  await eventually(() => call.state !== 'pending');
  expect(call).toMatchObject({ error: undefined, value: 'done' });
});

describe('if a server is replaced just before a stall that outlasts backendWait', () => {
  const defaults = { wait: Infinity, backendWait: 2_000 };

  const lockSeveral = (locks: RedisLockService) =>
    Promise.all(['a', 'b', 'c', 'd', 'e'].map((key) => locks.withLock(key, () => undefined)));

  it('the former master of a Cluster is not blamed', async () => {
    const cluster = await startCluster({ masters: 1, replicas: 1 });
    const [master, replica] = cluster.nodes;
    const { locks } = await startContext({ lock: { connection: cluster.connection, defaults } });
    await lockSeveral(locks);

    await master?.kill();
    const calls = lockSeveral(locks);
    await expect(locks.tryAcquire('f')).rejects.toMatchObject({ code: 'LOCK_BACKEND' });
    await replica?.command('CLUSTER', 'FAILOVER', 'TAKEOVER');
    blockEventLoop(LONG_STALL_MS);

    expect((await blockUntilSettled(calls, 30)).error).toBeUndefined();
  });

  it('a refusal on the old connection is not blamed', async () => {
    const proxy = await startFaultProxy((await startRedis()).port);
    const { locks } = await startContext({ lock: { connection: proxy.url, defaults } });
    await lockSeveral(locks);

    proxy.replaceServer('NOREPLICAS This server was replaced');
    const calls = lockSeveral(locks);
    await expect(locks.tryAcquire('f')).rejects.toMatchObject({ code: 'LOCK_BACKEND' });
    blockEventLoop(LONG_STALL_MS);

    expect((await blockUntilSettled(calls, 10)).error).toBeUndefined();
  });
});

describe.each(TOPOLOGIES)('an app whose event loop is blocked, on the topology %s', (name) => {
  let topology: Topology;

  beforeAll(async () => {
    topology = await STARTS[name](DOWN_AFTER_MS);
  });

  const start = async (limits: RedisLockModuleOptions = LIMITS) => {
    const lock = { ...limits, connection: topology.connection, shutdownGrace: 0 };
    const context = await startContext({ lock, providers: [Methods] });
    return { ...context, methods: context.app.get(Methods) };
  };

  it.each<[string, 'connecting' | 'connected', () => unknown]>([
    ['right after the calls', 'connecting', () => blockEventLoop(LONG_STALL_MS)],
    ['in three turns', 'connecting', () => blockInTurns(3, STALL_MS)],
    ['briefly in each turn', 'connecting', () => blockInTurns(12, LIMIT_MS / 2)],
    ['before the commands are written', 'connected', () => blockEventLoop(STALL_MS)],
    [
      'before the replies are read',
      'connected',
      () => Promise.resolve().then(() => process.nextTick(blockEventLoop, STALL_MS)),
    ],
  ])('gets its results after a stall %s, while it is %s', async (_, state, block) => {
    const { locks, methods, log } = await start();
    if (state === 'connected') await locks.withLock('connect', () => undefined);

    const failures = callAll(locks, methods);
    await block();

    expect(await failures).toEqual([]);
    expect(log.at('warn', 'error').filter((line) => !line.includes('event loop'))).toEqual([]);
  });

  describe('while the servers refuse connections', () => {
    const BACKEND_WAIT_MS = 2_000;

    const startInOutage = async () => {
      const proxies = await startProxies(topology);
      const connection = throughProxies(topology.connection, proxies);
      const defaults = { wait: Infinity, backendWait: BACKEND_WAIT_MS };
      const { locks } = await startContext({ lock: { connection, defaults, shutdownGrace: 0 } });
      await locks.withLock('a', () => undefined);

      const closedPort = await freePort();
      for (const proxy of proxies.values()) {
        proxy.leadTo(closedPort);
        proxy.cut();
      }
      await expect(locks.acquire('a', { backendWait: 0 })).rejects.toMatchObject({ code: 'LOCK_BACKEND' });
      return { locks, repair: () => proxies.forEach((proxy) => proxy.leadTo(undefined)) };
    };

    it('counts the stalls towards backendWait', async () => {
      const { locks } = await startInOutage();
      const call = watch(locks.acquire('a'));

      // The sleeps let the process try to reconnect. They are too short to use up `backendWait` without the stalls.
      for (let turn = 0; turn < 4; turn += 1) {
        await sleep(100);
        blockEventLoop(BACKEND_WAIT_MS / 2);
      }
      await sleep(100);
      expect(call.error).toMatchObject({ code: 'LOCK_BACKEND' });
    });

    it('gets the lock if they are back within backendWait, although a stall has delayed its dials', async () => {
      const { locks, repair } = await startInOutage();
      const call = locks.withLock('a', () => 'done');

      // The stall delays the failure of the fourth reconnect, so the fifth would only be due after `backendWait`.
      await sleep(500);
      blockEventLoop(1_000);
      await sleep(100);
      repair();
      expect(await call).toBe('done');
    });

    it('gets the lock if they are back during a stall that outlasts backendWait', async () => {
      const { locks, repair } = await startInOutage();
      const call = locks.withLock('a', () => 'done');
      await nextTurn();

      repair();
      blockEventLoop(2 * BACKEND_WAIT_MS);
      expect(await call).toBe('done');
    });
  });

  it('still notices frozen servers if it is blocked in every turn', async () => {
    const { locks } = await start({ commandTimeout: LIMIT_MS, defaults: { wait: Infinity, backendWait: LIMIT_MS } });
    await locks.withLock('connect', () => undefined);
    for (const server of await topology.masters()) {
      server.freeze();
      cleanUp(() => server.resume());
    }

    const call = watch(locks.acquire('a'));
    for (let turn = 0; turn < 60 && call.state === 'pending'; turn += 1) await blockInTurns(1, LIMIT_MS / 3);
    expect(call.error).toMatchObject({ code: 'LOCK_BACKEND' });
  });
});
