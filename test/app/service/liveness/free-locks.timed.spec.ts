import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { Lock, RedisLockModuleOptions } from 'nestjs-redis-lock';
import { Workers } from '../../../chaos/harness/workers/workers.js';
import { blockEventLoop } from '../../../support/block-event-loop.js';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../../../support/fault-proxy.js';
import { useAppClient } from '../../../support/use-app-client.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { redirectSubscriber } from '../../../support/redirect-subscriber.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';

/**
 * The lease outlasts every time limit here, so a test fails if a caller has to wait for it to expire. Up to this
 * `wait`, the manual promises a free lock within two seconds. `long-waits.timed.spec.ts` tests longer waits.
 */
const TERMS = { ttl: 60_000, wait: 60_000 };
/** The longest delay after a lost wake-up or a dead or frozen process, plus time for one wake-up and one attempt. */
const FREE_MS = 2_000 + 100;
/** Enough for a process that polls (after 20, 40, 80 … ms), but not for one that sleeps 1 to 2 s for a wake-up. */
const POLLED_MS = 500;
/** The default `commandTimeout`, and an event-loop stall that outlasts it. */
const [COMMAND_MS, STALL_MS] = [1_000, 1_200];

describe('a free lock that callers wait for', () => {
  let server: RedisServer;
  let proxy: FaultProxy;
  let workers: Workers;

  beforeAll(async () => {
    server = await startRedis();
    proxy = await startFaultProxy(server.port);
    workers = new Workers();
  });
  afterEach(async () => {
    await server.command('FLUSHALL');
  });

  /** Starts an app. To Redis, it looks like a separate process. */
  const open = (lock: RedisLockModuleOptions = {}): Promise<NestContext> =>
    startContext({ lock: { connection: server.url, keyPrefix: 'lock:', shutdownGrace: 0, ...lock } });
  const queued = async ({ locks }: NestContext, count: number, key = 'a'): Promise<void> =>
    void (await eventually(async () => (await locks.inspect(key))?.waitingProcesses === count, HANG_TIMEOUT_MS));
  /** Checks that a lock which was released at `free` was taken in time. */
  const judge = (free: number, limit = FREE_MS): void => expect(performance.now() - free).toBeLessThan(limit);

  it('is taken within two seconds by a process whose subscriber connection is half-open, which then replaces it', async () => {
    const url = `${server.url}/1`;
    const client = redirectSubscriber(useAppClient(new Redis(url)), proxy.url);
    const [holder, waiter] = [
      await open({ connection: url }),
      await open({ connection: client, commandTimeout: COMMAND_MS }),
    ];
    // Each process has its own channel, and all share one more.
    const haveChannels = async (processes: number): Promise<boolean> =>
      ((await server.command('PUBSUB', 'CHANNELS')) as string[]).length === processes + 1;
    const lock = await holder.locks.acquire('a', TERMS);
    const next = waiter.locks.acquire('a', TERMS);
    await queued(holder, 1);
    await eventually(() => haveChannels(2));
    proxy.halfOpen();
    await lock.release();
    const free = performance.now();
    const taken = await next;
    judge(free);
    await taken.release();
    // The waiter only checks its subscriber when it attempts a lock, and its last attempt may have come too early. So
    // make it wait again, behind the other process: a caller behind a holder in its own process sends no attempts.
    const again = await holder.locks.acquire('a', TERMS);
    const last = waiter.locks.acquire('a', TERMS);
    await eventually(() => haveChannels(2));
    await again.release();
    await (await last).release();
  });

  it.each(['host:1:abc:1', 'host:4711:a1b2c3d4:17', 'reserved host:1:abc:1', 'a program'])(
    'is found by polling if another program held it with the value %j, because it wakes nobody',
    async (token) => {
      const waiter = await open();
      await server.command('SET', 'lock:a', token, 'PX', TERMS.ttl);
      const next = waiter.locks.acquire('a', TERMS);
      await queued(waiter, 1);
      await server.command('DEL', 'lock:a');
      const free = performance.now();
      await (await next).release();
      judge(free, POLLED_MS);
    },
  );

  it('goes to the next process within two seconds if the first one is frozen, or killed while a program listens to all channels', async () => {
    const [one, two] = [await open(), await open()];
    const listener = useAppClient(new Redis(server.url));
    /** Releases the lock after `act` has frozen or killed the worker, which is the first in the queue. */
    const passOver = async (lock: Lock, act: () => unknown, wait = TERMS.wait): Promise<void> => {
      await queued(one, 1);
      const next = two.locks.acquire('a', { ...TERMS, wait });
      await queued(one, 2);
      // A caller with `wait: Infinity` that is second in the queue is only woken if the lock was held for 2 s.
      await eventually(() => wait < Infinity || Date.now() >= lock.acquiredAt + 2_000, HANG_TIMEOUT_MS);
      await act();
      await lock.release();
      const free = performance.now();
      await (await next).release();
      judge(free);
    };
    const lock = await one.locks.acquire('a', TERMS);
    const worker = await workers.start(server.url);
    await passOver(lock, () => worker.kill('SIGSTOP'), Infinity);
    worker.kill('SIGCONT');
    await eventually(() => worker.got > 0, HANG_TIMEOUT_MS);
    await listener.psubscribe('*');
    await passOver(await one.locks.acquire('a', TERMS), () => {
      worker.kill('SIGKILL');
      return worker.exited;
    });
  });

  it('is not always taken by a crowd: a process that only tries now and then, like a cron job, gets it too', async () => {
    const crowd = await workers.start(server.url, { callers: 5, wait: 10_000 });
    await server.command('ACL', 'SETUSER', 'shy', 'on', '>secret', '~*', 'resetchannels', '+@all', '-@pubsub');
    const { locks } = await open({ connection: server.url.replace('redis://', 'redis://shy:secret@') });
    let got = 0;
    await eventually(async () => {
      await using lock = await locks.tryAcquire('a');
      await sleep(5);
      got += lock === null ? 0 : 1;
      return got === 3;
    }, HANG_TIMEOUT_MS);
    expect(crowd.got).toBeGreaterThan(got);
    expect(crowd.failures).toEqual([]);
  });

  it('costs a waiting process one command per second, or ten if the lease is short', async () => {
    const [holder, waiter] = [await open(), await open({ connection: proxy.url })];
    const locks = [
      { key: 'long', ttl: TERMS.ttl, perSecond: 1 },
      { key: 'short', ttl: 300, perSecond: 10 },
    ];
    const held = await Promise.all(locks.map(({ key, ttl }) => holder.locks.acquire(key, { ttl })));
    const stop = new AbortController();
    const calls = locks.flatMap(({ key, ttl }) =>
      Array.from({ length: 10 }, () => waiter.locks.acquire(key, { ttl, wait: Infinity, signal: stop.signal })),
    );
    const ended = Promise.allSettled(calls);
    // After 3 s, the waiter's sleeps have reached their full length.
    await sleep(3_000);
    const sent: string[] = [];
    const ends = locks.map(({ key }) => proxy.onCommand(`lock:${key}`, () => sent.push(key)));
    const begin = performance.now();
    await sleep(5_000);
    const seconds = (performance.now() - begin) / 1_000;
    for (const end of ends) end();
    stop.abort();
    await ended;
    expect(held.map(({ isHeld }) => isHeld)).toEqual([true, true]);
    for (const { key, perSecond } of locks)
      expect(sent.filter((one) => one === key).length).toBeLessThanOrEqual(perSecond * seconds + 1);
  });

  it('is acquired even if the event loop is blocked for longer than a command may take, because the reply has arrived', async () => {
    const usual = { commandTimeout: COMMAND_MS };
    const [{ locks }, fresh] = [await open(usual), await open(usual)];
    const [one, two, three] = [await locks.acquire('1'), await locks.acquire('2'), await locks.acquire('3')];
    const asked = Promise.all([
      locks.tryAcquire('a', TERMS).then((lock) => lock?.release()),
      locks.acquire(['b', 'c'], TERMS).then((lock) => lock.release()),
      one.release(),
      two.extend().then(() => two.isHeld),
      locks.inspect('2').then((info) => info?.key),
      locks.forceRelease(three.key),
      // This process is still connecting.
      fresh.locks.tryAcquire('d', TERMS).then((lock) => lock?.release()),
    ]);
    blockEventLoop(STALL_MS);
    expect(await asked).toEqual(['released', 'released', 'released', true, '2', true, 'released']);
  });
});
