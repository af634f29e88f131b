import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Lock, LockOptions, RedisLockService } from 'nestjs-redis-lock';
import { POLLER } from '../../../lib/locks/stores/scripts/lock-format.js';
import { Workers } from '../../chaos/harness/workers/workers.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { warmUp } from '../../support/warm-up.js';

// The lines of docs/guarantees.md that no other spec shows directly.

/** No renewal and no expiry happens during a test. */
const LONG = { ttl: 600_000, wait: 60_000 };

let server: RedisServer;
/** To Redis, each app looks like a separate process. */
let one: RedisLockService;
let two: RedisLockService;
let three: RedisLockService;
let four: RedisLockService;

async function open(): Promise<RedisLockService> {
  const { locks } = await startContext({ lock: { connection: server.url, keyPrefix: 'lock:', shutdownGrace: 0 } });
  await warmUp(locks, `warm ${Math.random()}`);
  return locks;
}

/** Waits until this many processes are queued for a wake-up. Processes that still poll can be overtaken. */
async function untilQueued(processes: number): Promise<void> {
  await eventually(async () => {
    const [queue = ''] = (await server.command('KEYS', '*queue*')) as string[];
    const entries = (await server.command('ZRANGE', queue, 0, -1)) as string[];
    return entries.filter((entry) => !entry.startsWith(POLLER)).length === processes;
  });
}

beforeAll(async () => {
  server = await startRedis();
});

beforeEach(async () => {
  await server.command('FLUSHALL');
  [one, two, three, four] = await Promise.all([open(), open(), open(), open()]);
});

describe('a lock with one holder', () => {
  it('is a key that expires after 30 s by default', async () => {
    const begin = performance.now();
    await one.acquire('a');
    const remaining = (await server.command('PTTL', 'lock:a')) as number;

    expect(remaining).toBeLessThanOrEqual(30_000);
    expect(remaining).toBeGreaterThanOrEqual(30_000 - Math.ceil(performance.now() - begin) - 1);
  });

  it('is reported as lost when its process is connected again, long before the next renewal', async () => {
    const lock = await one.acquire('a', LONG);
    await server.command('DEL', 'lock:a');
    await server.command('CLIENT', 'KILL', 'TYPE', 'normal');

    await eventually(() => lock.signal.aborted);
    expect(lock.signal.reason).toMatchObject({ reason: 'expired' });
  });

  it('has a second holder if its lease ends early on the server, until the first one renews', async () => {
    const first = await one.acquire('a', LONG);
    await server.command('PEXPIRE', 'lock:a', 1);
    const second = await two.acquire('a', LONG);
    expect([first.isHeld, second.isHeld]).toEqual([true, true]);

    await expect(first.extend()).rejects.toMatchObject({ code: 'LOCK_LOST' });
    expect([first.isHeld, second.isHeld]).toEqual([false, true]);
  });

  it('has a greater fencing token after a loss of all data', async () => {
    const first = await one.acquire('a', LONG);
    await server.command('FLUSHALL');
    expect((await two.acquire('a', LONG)).fencingToken).toBeGreaterThan(first.fencingToken);
  });

  it('goes to the processes in the order in which they came', async () => {
    const lock = await one.acquire('a', LONG);
    const order: number[] = [];
    const calls: Promise<unknown>[] = [];
    for (const [index, locks] of [three, two, four].entries()) {
      calls.push(locks.withLock('a', LONG, () => order.push(index)));
      await untilQueued(index + 1);
    }

    await lock.release();
    await Promise.all(calls);
    expect(order).toEqual([0, 1, 2]);
  });

  it('goes to the callers of a process in the order in which they came', async () => {
    const lock = await one.acquire('a', LONG);
    const order: number[] = [];
    const calls = [0, 1, 2, 3].map((index) => two.withLock('a', LONG, () => order.push(index)));
    await untilWaiting(two, 'a', 4);

    await lock.release();
    await Promise.all(calls);
    expect(order).toEqual([0, 1, 2, 3]);
  });

  it('goes to exactly one of the callers that try once at the same moment', async () => {
    const tries = [one, two, three, four].flatMap((locks) =>
      [0, 1].map(() => locks.tryAcquire('a', { ttl: LONG.ttl })),
    );
    expect((await Promise.all(tries)).filter((lock) => lock !== null)).toHaveLength(1);
  });
});

describe('a lock with several holders', () => {
  const attempt = (locks: RedisLockService, options: LockOptions): Promise<Lock | null> =>
    locks.tryAcquire('a', { ttl: LONG.ttl, ...options });
  const countHolders = async (options: LockOptions, processes: readonly RedisLockService[]): Promise<number> => {
    let holders = 0;
    for (const locks of processes) {
      if ((await attempt(locks, options)) !== null) holders += 1;
    }
    return holders;
  };

  it('has no more holders than permits, across all processes', async () => {
    expect(await countHolders({ permits: 3 }, [one, two, one, two, three, four])).toBe(3);
  });

  it('has the smallest number of permits among its current holders', async () => {
    const strict = await one.acquire('a', { ...LONG, permits: 2 });
    expect(await countHolders({ permits: 4 }, [two, three, four])).toBe(1);

    await strict.release();
    expect(await countHolders({ permits: 4 }, [one, two, three, four])).toBe(3);
  });

  it('has one writer or any number of readers', async () => {
    const writer = await one.acquire('a', LONG);
    expect(await countHolders({ shared: true }, [one, two])).toBe(0);

    await writer.release();
    expect(await countHolders({ shared: true }, [one, two, three, one, two, three])).toBe(6);
    expect(await countHolders({}, [one, four])).toBe(0);
  });

  it('goes to a waiting writer before later readers, and the tokens grow from readers to writer to readers', async () => {
    const reader = await one.acquire('a', { ...LONG, shared: true });
    const tokens = [reader.fencingToken];
    const order: string[] = [];
    const work = (name: string) => (lock: Lock) => {
      order.push(name);
      tokens.push(lock.fencingToken);
    };
    const writer = two.withLock('a', LONG, work('writer'));
    await untilQueued(1);
    const laterReader = three.withLock('a', { ...LONG, shared: true }, work('later reader'));
    await untilQueued(2);

    await reader.release();
    await Promise.all([writer, laterReader]);
    expect(order).toEqual(['writer', 'later reader']);
    expect(tokens).toEqual([...new Set(tokens)].sort((first, second) => first - second));
  });

  it('gives a free permit to the next process within 2 s if the first one is frozen', async () => {
    const options = { ...LONG, permits: 2 };
    const [leaving] = [await one.acquire('a', options), await two.acquire('a', options)];
    const plan = { options: { ...options, backendWait: 20_000 } };
    const worker = await new Workers().start(server.url, { plan });
    await untilQueued(1);
    const next = three.acquire('a', options);
    await untilQueued(2);
    worker.kill('SIGSTOP');

    await leaving.release();
    const freeAt = performance.now();
    await next;
    expect(performance.now() - freeAt).toBeLessThan(2_000 + 100);
  });

  it('has up to permits new holders after a loss of data, until the old ones notice it', async () => {
    const old = [await one.acquire('a', { ...LONG, permits: 2 }), await two.acquire('a', { ...LONG, permits: 2 })];
    await server.command('FLUSHALL');
    expect(await countHolders({ permits: 2 }, [three, four, three, four])).toBe(2);

    for (const lock of old) await expect(lock.extend()).rejects.toMatchObject({ code: 'LOCK_LOST' });
  });

  it('keeps other programs out until its last reader has left', async () => {
    const setIfFree = (): Promise<unknown> => server.command('SET', 'lock:a', 'a program', 'NX', 'PX', 1_000);
    const readers = await Promise.all([one, two].map((locks) => locks.acquire('a', { ...LONG, shared: true })));
    for (const reader of readers) {
      expect(await setIfFree()).toBeNull();
      await reader.release();
    }
    expect(await setIfFree()).toBe('OK');
  });
});
