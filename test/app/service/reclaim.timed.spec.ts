// What holders and callers see when Redis comes back without its latest writes.
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import type { Lock, LockOptions, RedisLockModuleOptions } from 'nestjs-redis-lock';
import { GRACE_MS, MAX_GRACE_DELAY_MS } from '../../../lib/api/constants.js';
import { STARTS } from '../../chaos/harness/servers/start-topology.js';
import { untilServers } from '../../chaos/harness/servers/until-servers.js';
import { blockEventLoop } from '../../support/block-event-loop.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { grant, LEAST_ACL, PASSWORD, urlFor } from '../../support/least-acl.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { follow } from '../../support/until-followed.js';
import { watch } from '../../support/watch.js';

const NEVER = 3_600_000;
const PATIENT = { wait: NEVER, backendWait: NEVER };
/** New connections to this port are refused. */
const NOWHERE = 1;

/** Starts a process that has used its server. */
async function start(connection: RedisLockModuleOptions['connection'] & {}, keys = ['warm-up']): Promise<NestContext> {
  const context = await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } });
  for (const key of keys) await context.locks.withLock(key, PATIENT, () => undefined);
  return context;
}

/** Starts a process that the test can cut off, or lead to another server. */
async function startBehindProxy({ port }: RedisServer, user?: 'locks') {
  const proxy = await startFaultProxy(port);
  const moveTo = (next: number): void => {
    proxy.leadTo(next);
    proxy.cut();
  };
  return { ...(await start(user === undefined ? proxy.url : urlFor(proxy))), proxy, moveTo };
}

/** Starts a server on which the user of `urlFor()` may run these commands, also after a restart. */
const startAllowing = (commands: string) => startRedis({ settings: [`user locks on >${PASSWORD} ~* &* ${commands}`] });
const WITHOUT_INFO = '+@all -@dangerous';

const untilDown = ({ locks }: Pick<NestContext, 'locks'>) =>
  untilServers(() =>
    locks.inspect('unused').then(
      () => false,
      () => true,
    ),
  );

/** Restarts the server without its data, after each of these processes has failed to reach it. */
async function restartAfterOutage(
  server: RedisServer,
  ...processes: readonly Pick<NestContext, 'locks'>[]
): Promise<void> {
  await server.kill();
  // The first failure may be that of the broken connection. The second one is that of a dial.
  for (const each of [...processes, ...processes]) await untilDown(each);
  await server.restart();
}

/** The lines that end a grace period, one for each process. Nest sends all lines to the app that has started last. */
const reportsOf = ({ log }: NestContext): string[] => log.at('warn').filter((line) => /kept \d+ of/u.test(line));
const untilReported = (last: NestContext, count: number) => untilServers(() => reportsOf(last).length === count);
const untilLost = async (lock: Lock): Promise<unknown> => untilServers(() => lock.signal.reason as unknown);
const untilBack = ({ locks }: Pick<NestContext, 'locks'>) =>
  untilServers(async () => (await locks.inspect('unused')) === null);

describe('a holder keeps its lock, and nobody gets in beside it', () => {
  it.each<[string, LockOptions, holders: number, next: LockOptions]>([
    ['an exclusive lock', {}, 1, {}],
    ['a lock without renewal', { renew: false }, 1, {}],
    ['permits', { permits: 2 }, 2, { permits: 2 }],
    ['readers', { shared: true }, 2, {}],
  ])('after a restart without data: %s', async (_, options, holders, ofNext) => {
    const server = await startRedis();
    const [one, two, other] = [await start(server.url), await start(server.url), await start(server.url)];
    const locks = await Promise.all([one, two].slice(0, holders).map(({ locks }) => locks.acquire('a', options)));
    const next = other.locks.acquire('a', { ...ofNext, ...PATIENT });
    const waiter = watch(next);

    await server.restart();
    await untilReported(other, 3);
    expect(await other.locks.tryAcquire('a', ofNext)).toBeNull();
    expect(waiter.state).toBe('pending');
    expect(reportsOf(other).filter((line) => line.includes('1 of its 1'))).toHaveLength(holders);

    for (const lock of locks) expect(await lock.release()).toBe('released');
    expect((await next).fencingToken).toBeGreaterThan(Math.max(...locks.map(({ fencingToken }) => fencingToken)));
  });

  it('after a restart of a server that refuses INFO', async () => {
    const server = await startAllowing(WITHOUT_INFO);
    const [holder, other] = [await start(urlFor(server)), await start(urlFor(server))];
    const lock = await holder.locks.acquire('a');
    const waiter = watch(other.locks.acquire('a', PATIENT));

    await restartAfterOutage(server, holder, other);
    await untilReported(other, 2);
    expect([waiter.state, await lock.release()]).toEqual(['pending', 'released']);
  });

  it('after a second failover to one server, which has had a holder of the key before', async () => {
    const [main, backup] = [await startRedis(), await startRedis()];
    const [holder, other] = [await startBehindProxy(main), await startBehindProxy(main)];
    for (const [index, server] of [backup, main].entries()) {
      for (const each of [holder, other]) each.moveTo(server.port);
      await untilReported(other, 2 * index + 2);
      await other.locks.withLock('a', PATIENT, () => undefined);
    }
    const lock = await holder.locks.acquire('a', PATIENT);
    const waiter = watch(other.locks.acquire('a', PATIENT));

    for (const each of [other, holder]) each.moveTo(backup.port);
    await untilReported(other, 6);
    expect([waiter.state, await lock.release()]).toEqual(['pending', 'released']);
  });

  it('with more locks than a distant server could restore in rounds of 1,024', async () => {
    const server = await startRedis();
    const holder = await startBehindProxy(server);
    const locks = await Promise.all(
      Array.from({ length: 4_000 }, (_, index) => holder.locks.acquire(`device:${index}`)),
    );

    holder.proxy.delay(300);
    await server.restart();
    await untilReported(holder, 1);
    expect(locks.filter(({ isHeld }) => !isHeld)).toHaveLength(0);
  });

  it('on a promoted replica that still has the previous holder, and the offer of a waiter', async () => {
    const [master, replica] = [await startRedis({ args: ['--repl-diskless-sync-delay', '0'] }), await startRedis()];
    await follow(replica, master);
    const next = () => startBehindProxy(master);
    const [first, second, third] = [await next(), await next(), await next()];
    const earlier = await first.locks.acquire('a');
    const queued = (count: number) =>
      eventually(async () => (await first.locks.inspect('a'))?.waitingProcesses === count);
    const holding = second.locks.acquire('a', PATIENT);
    await queued(1);
    const waiter = watch(third.locks.acquire('a', PATIENT));
    await queued(2);
    await untilServers(async () => String(await replica.command('KEYS', '*offers')) !== '');
    await replica.command('REPLICAOF', 'NO', 'ONE');
    await earlier.release();
    const lock = await holding;

    // The holder comes first, and has to wait until the previous one has repeated its release.
    const reclaiming = second.proxy.passed('Restores a lease');
    for (const each of [second, third]) each.moveTo(replica.port);
    await reclaiming;
    first.moveTo(replica.port);
    await untilReported(third, 3);

    expect([lock.isHeld, waiter.state]).toEqual([true, 'pending']);
    expect(await lock.release()).toBe('released');
  });

  it('on a Cluster whose new master lacks the lock, also for a caller that never used the old master', async () => {
    const cluster = await STARTS.cluster(60_000);
    const holder = await start(cluster.connection, ['a']);
    const other = await start(cluster.connection, []);
    await untilBack(other);
    const master = await cluster.ownerOf('lock:a');
    const [replica] = await cluster.replicasOf(master);
    const lock = await holder.locks.acquire('a', { renew: false, ttl: NEVER });
    await untilServers(async () => String(await replica!.command('KEYS', 'lock:a')) !== '');
    // The replica gets this deletion, and the master undoes it without telling the replica.
    await master.command('EVAL', DELETE_ON_REPLICAS, 1, 'lock:a');
    await untilServers(async () => String(await replica!.command('KEYS', 'lock:a')) === '');

    await master.kill();
    await replica!.command('CLUSTER', 'FAILOVER', 'TAKEOVER');
    const waiter = watch(other.locks.acquire('a', PATIENT));
    await untilReported(other, 2);

    expect([lock.isHeld, waiter.state]).toEqual([true, 'pending']);
    expect(await lock.release()).toBe('released');
  });
});

it('a holder reclaims its lock although the server was busy when its process first connected', async () => {
  const server = await startRedis();
  const proxy = await startFaultProxy(server.port);
  proxy.refuse('BUSY Redis is busy running a script', 'run_id');
  const holder = await start(proxy.url);
  const lock = await holder.locks.acquire('a');
  proxy.refuse(undefined);
  await proxy.passed('run_id');
  await lock.extend();

  await server.restart();
  await untilReported(holder, 1);
  expect(await lock.release()).toBe('released');
});

describe('a release that reaches a restarted server before its reclaim', () => {
  /** Leads a holder to a server that has started from a snapshot, and releases the lock during the handshake. */
  async function releaseAfterRestart(snapshotHas: 'an earlier holder' | 'a later holder'): Promise<unknown> {
    const [former, next] = [await startRedis({ args: ['--repl-diskless-sync-delay', '0'] }), await startRedis()];
    const [holder, other] = [await startBehindProxy(former), await start(former.url)];
    const saveWithOtherHolder = (): Promise<void> =>
      other.locks.withLock('a', async () => {
        await follow(next, former);
        await next.command('REPLICAOF', 'NO', 'ONE');
        await next.command('SAVE');
      });

    if (snapshotHas === 'an earlier holder') await saveWithOtherHolder();
    const lock = await holder.locks.acquire('a', { renew: false });
    if (snapshotHas === 'a later holder') {
      await former.command('DEL', 'lock:a');
      await saveWithOtherHolder();
    }
    // Redis only reports the second of its start.
    await sleep(1_000);
    await next.restart();

    const released = new Promise((resolve) => {
      const stop = holder.proxy.onCommand('run_id', () => {
        stop();
        resolve(lock.release());
      });
    });
    holder.moveTo(next.port);
    return released;
  }

  it('reports no loss if the key only has an earlier holder', async () => {
    expect(await releaseAfterRestart('an earlier holder')).toBe('released');
  });

  it('reports the loss if another caller has had the lock since', async () => {
    expect(await releaseAfterRestart('a later holder')).toBe('stolen');
  });
});

describe('on a Cluster', () => {
  it('a process that has never used a master keeps the grace period after its restart', async () => {
    const cluster = await STARTS.cluster(60_000);
    const master = await cluster.ownerOf('lock:a');
    const other = await start(cluster.connection, []);
    // The process connects to the master of slot 0 at its start, and `lock:a` is on another one.
    await eventually(() => other.locks.inspect('{b}').then(() => true));
    // Redis only reports the second of its start.
    await sleep(1_000);
    await master.restart();

    await other.locks.withLock('a', PATIENT, () => undefined);
    expect(await master.command('KEYS', '*grace')).toHaveLength(1);
  });

  it('a process that starts while all nodes are down keeps the grace period', async () => {
    const cluster = await STARTS.cluster(60_000);
    const master = await cluster.ownerOf('lock:a');
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    const newcomer = await start(cluster.connection, []);
    await untilDown(newcomer);
    await Promise.all(cluster.nodes.map((node) => node.restart()));

    await newcomer.locks.withLock('a', PATIENT, () => undefined);
    expect(await master.command('KEYS', '*grace')).toHaveLength(1);
  });

  it('a slot that is moving does not keep a process from reconnecting', async () => {
    const cluster = await STARTS.cluster(60_000);
    const master = await cluster.ownerOf('lock:a');
    const { locks } = await start(cluster.connection, ['a']);
    const ranges = (await master.command('CLUSTER', 'SLOTS')) as [number, number, [string, number, string]][];
    const [, lastSlot] = ranges.find(([, , [, port]]) => port === master.port)!;
    const [, , [, , targetId]] = ranges.find(([, , [, port]]) => port !== master.port)!;
    await master.command('CLUSTER', 'SETSLOT', lastSlot, 'MIGRATING', targetId);

    await master.command('CLIENT', 'KILL', 'TYPE', 'NORMAL');
    expect(await locks.withLock('a', { wait: '10s' }, () => 'ran')).toBe('ran');
  });
});

const DELETE_ON_REPLICAS = `
  local value = redis.call('GET', KEYS[1])
  redis.call('DEL', KEYS[1])
  redis.set_repl(redis.REPL_NONE)
  redis.call('SET', KEYS[1], value, 'PX', ${NEVER})`;

describe('a holder that cannot be sure loses its lock', () => {
  it('after a forced release that it has missed, and that Redis has lost', async () => {
    const server = await startRedis();
    const [holder, operator] = [await startBehindProxy(server), await startBehindProxy(server)];
    const lock = await holder.locks.acquire('a');
    holder.moveTo(NOWHERE);
    await operator.locks.forceRelease('a');
    operator.moveTo(NOWHERE);

    await server.restart();
    holder.moveTo(server.port);
    await untilServers(() => server.command('EXISTS', 'lock:a'));
    operator.moveTo(server.port);

    await untilLost(lock);
    expect(await server.command('EXISTS', 'lock:a')).toBe(0);
  });

  it.each(['before', 'after'])(
    'after two restarts that it has missed, if it is back %s the other caller',
    async (turn) => {
      const server = await startRedis();
      const [holder, other] = [await startBehindProxy(server), await startBehindProxy(server)];
      const lock = await holder.locks.acquire('a');
      holder.moveTo(NOWHERE);
      await server.restart();
      await other.locks.withLock('a', PATIENT, () => undefined);

      other.moveTo(NOWHERE);
      await server.restart();
      for (const each of turn === 'before' ? [holder, other] : [other, holder]) {
        each.moveTo(server.port);
        await untilBack(each);
      }

      expect(await untilLost(lock)).toMatchObject({ code: 'LOCK_LOST' });
    },
  );

  it.each(['holds', 'has held'])('on another running server, where a caller %s the key', async (state) => {
    const [former, next] = [await startRedis(), await startRedis()];
    const [holder, other] = [await startBehindProxy(former), await start(next.url)];
    await untilServers(async () => /uptime_in_seconds:[^0]/u.test(String(await next.command('INFO', 'server'))));
    const granted = await other.locks.acquire('a');
    const arriving = await holder.locks.acquire('a');
    if (state === 'has held') await granted.release();

    holder.moveTo(next.port);
    await untilLost(arriving);
    await untilReported(other, 1);
    expect(granted.signal.aborted).toBe(false);
    if (state === 'holds') expect(await granted.release()).toBe('released');
  });

  it('if its key was deleted, and another caller has had the lock since', async () => {
    const server = await startRedis();
    const [holder, other] = [await start(server.url), await start(server.url)];
    const lock = await holder.locks.acquire('a', { ttl: NEVER, renew: false });
    await server.command('DEL', 'lock:a');
    await other.locks.withLock('a', () => undefined);

    await server.restart();
    await untilReported(other, 2);
    expect(lock.isHeld).toBe(false);
  });

  it('at once, if a promoted replica has granted the key to a new process', async () => {
    const [master, replica] = [await startRedis({ args: ['--repl-diskless-sync-delay', '0'] }), await startRedis()];
    await follow(replica, master);
    const holder = await startBehindProxy(master);
    await replica.command('REPLICAOF', 'NO', 'ONE');
    const granted = await (await start(replica.url)).locks.acquire('a');
    const arriving = await holder.locks.acquire('a');

    const begin = performance.now();
    holder.moveTo(replica.port);
    await untilLost(arriving);
    expect(performance.now() - begin).toBeLessThan(GRACE_MS / 2);
    expect(await granted.release()).toBe('released');
  });

  it('after two restarts that it has missed, on a server that refuses INFO', async () => {
    const server = await startAllowing(WITHOUT_INFO);
    const [holder, other] = [await startBehindProxy(server, 'locks'), await start(urlFor(server))];
    const lock = await holder.locks.acquire('a');
    holder.moveTo(NOWHERE);
    await restartAfterOutage(server, other);
    // A process does not report the shared locks that it has released, so only the note can tell the holder.
    await other.locks.withLock('a', { ...PATIENT, shared: true }, () => undefined);

    await restartAfterOutage(server, other);
    await untilBack(other);
    holder.moveTo(server.port);
    expect(await untilLost(lock)).toMatchObject({ code: 'LOCK_LOST' });
  });

  it('if the server refuses INFO, and no dial has failed', async () => {
    const servers = [await startRedis(), await startRedis()] as const;
    for (const server of servers) await grant(server, LEAST_ACL.server);
    const proxy = await startFaultProxy(servers[0].port);
    const holder = await start(urlFor(proxy));
    const lock = await holder.locks.acquire('a');

    proxy.leadTo(servers[1].port);
    proxy.cut();
    await untilLost(lock);
    expect(await servers[1].command('EXISTS', 'lock:a')).toBe(0);
  });
});

describe('callers', () => {
  it('get a late answer in the grace period, and a whole lease', async () => {
    const server = await startRedis();
    const context = await start(server.url);
    const { locks } = context;
    const ticket = await (await locks.acquire('handed off')).handOff();
    const lostTicket = await (await locks.acquire('lost')).handOff();
    await server.restart();
    await untilBack(context);

    const begin = performance.now();
    const held = await Promise.all([
      locks.acquire('once', { wait: 0 }),
      locks.acquire('short wait', { wait: 100, backendWait: 0 }),
      locks.acquire('short lease', { ttl: 500 }),
      locks.acquire(['one', 'two'], { wait: 0 }),
      locks.acquire('handed off', { ticket, ttl: 500 }),
      locks.acquire('lost', { ticket: lostTicket, ttl: 500, wait: 0 }),
      ...[1, 2].map(() => locks.acquire('permits', { permits: 2, wait: 0 })),
    ]);

    expect(performance.now() - begin).toBeGreaterThan(GRACE_MS / 2);
    expect(held.filter(({ isHeld }) => !isHeld)).toEqual([]);
  });

  it('take turns after the grace period, although their wait has ended in it', async () => {
    const server = await startRedis();
    const { locks } = await start(server.url);
    await server.restart();
    await untilBack({ locks });

    const calls = [1, 2, 3].map((number) => locks.withLock('a', { wait: 500 }, () => sleep(10, number)));
    expect(await Promise.all(calls)).toEqual([1, 2, 3]);
  });

  it('keep the grace period in a process that starts during it', async () => {
    const server = await startRedis();
    const [holder, idle] = [await startBehindProxy(server), await start(server.url)];
    const lock = await holder.locks.acquire('a');
    holder.moveTo(NOWHERE);
    await server.restart();
    await untilBack(idle);

    const newcomer = await start(server.url, []);
    const trying = newcomer.locks.tryAcquire('a');
    await untilBack(newcomer);
    holder.moveTo(server.port);

    expect([await trying, lock.isHeld]).toEqual([null, true]);
  });

  it.each([
    ['with INFO', '+@all'],
    ['without INFO', WITHOUT_INFO],
  ])('keep the grace period in a process that starts while a server %s is down', async (_, commands) => {
    const server = await startAllowing(commands);
    const holder = await startBehindProxy(server, 'locks');
    const lock = await holder.locks.acquire('a');
    holder.moveTo(NOWHERE);
    await server.kill();

    const newcomer = await start(urlFor(server), []);
    await restartAfterOutage(server, newcomer);
    await untilBack(newcomer);
    const trying = newcomer.locks.tryAcquire('a');
    await untilBack(newcomer);
    holder.moveTo(server.port);

    expect([await trying, lock.isHeld]).toEqual([null, true]);
  });

  it('get an answer within their wait and two grace periods, while the server keeps restarting', async () => {
    const server = await startRedis();
    const { locks } = await start(server.url);
    const held = await locks.acquire('handed off');
    const restart = async (): Promise<void> => {
      await server.restart();
      await untilBack({ locks });
    };
    await restart();

    const begin = performance.now();
    const calls = [
      locks.acquire('once', { wait: 0 }),
      locks.acquire('short wait', { wait: 500 }),
      locks.acquire('short wait', { wait: 500 }),
      locks.acquire(['one', 'two'], { wait: 500 }),
      held.handOff(),
    ];
    const answers = watch(Promise.allSettled(calls).then(() => performance.now() - begin));
    while (answers.state === 'pending' && performance.now() - begin < 3 * MAX_GRACE_DELAY_MS) await restart();

    expect(answers.state).toBe('fulfilled');
    expect(answers.value).toBeLessThan(500 + MAX_GRACE_DELAY_MS + GRACE_MS / 4);
  });

  it("do not keep a newcomer's grace period after a reconnect to the same server", async () => {
    const server = await startRedis();
    const [veteran, proxy] = [await startBehindProxy(server), await startFaultProxy(server.port)];
    proxy.leadTo(NOWHERE);
    const newcomer = await start(proxy.url, []);
    await untilDown(newcomer);
    proxy.leadTo(undefined);
    await untilBack(newcomer);

    const calls = [newcomer.locks.withLock('a', () => 'newcomer')];
    veteran.proxy.cut();
    calls.push(veteran.locks.withLock('b', () => 'veteran'));
    await Promise.race(calls);
    expect(await server.command('KEYS', 'lock:a*')).toEqual([]);
    await Promise.all(calls);
  });

  it('with a single try all get their reply after one restart, although the backlog takes longer', async () => {
    const server = await startRedis();
    const context = await startBehindProxy(server);
    await server.restart();
    await untilBack(context);

    const calls = Array.from({ length: 6_000 }, (_, index) => context.locks.tryAcquire(`key:${index}`));
    context.proxy.delay(300);
    expect((await Promise.all(calls)).filter((lock) => lock === null)).toHaveLength(0);
  });

  it('keep their whole wait through more restarts than one attempt may wait for', async () => {
    const server = await startRedis();
    const { locks } = await start(server.url);
    await server.restart();
    await untilBack({ locks });

    const begin = performance.now();
    const calls = [1, 2, 3].map((number) => locks.withLock('a', { wait: NEVER }, () => sleep(10, number)));
    const answers = watch(Promise.all(calls));
    while (performance.now() - begin < 1.5 * GRACE_MS) {
      await server.restart();
      await untilBack({ locks });
    }

    await untilServers(() => answers.state !== 'pending');
    expect(answers).toMatchObject({ value: [1, 2, 3] });
  });

  it('get a free lock after a restart, although their event loop was blocked before the grace period', async () => {
    const server = await startRedis();
    const context = await startBehindProxy(server);
    context.moveTo((await startRedis()).port);

    const calls = [0, 500].map((wait) => context.locks.withLock(`wait ${wait}`, { wait }, () => wait));
    blockEventLoop(1.5 * GRACE_MS);
    expect(await Promise.all(calls)).toEqual([0, 500]);
  });

  it.each([
    ['with INFO', '+@all'],
    ['without INFO', WITHOUT_INFO],
  ])('do not wait on a new server %s, or after a dropped connection', async (_, commands) => {
    const server = await startAllowing(commands);
    const context = await startBehindProxy(server, 'locks');
    context.proxy.cut();
    await context.locks.withLock('a', PATIENT, () => undefined);

    expect(await server.command('KEYS', '*grace')).toEqual([]);
    expect(reportsOf(context)).toEqual([]);
  });
});
