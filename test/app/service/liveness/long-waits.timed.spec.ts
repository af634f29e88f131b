import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { Workers } from '../../../chaos/harness/workers/workers.js';
import { eventually } from '../../../support/eventually.js';
import { startFaultProxy } from '../../../support/fault-proxy.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';

/** The lease outlasts every limit, so the test fails if a caller has to wait for its end. */
const TTL = 120_000;
/** The promised delays for short and for long waits, each plus time for one attempt. */
const FREE_MS = 2_000 + 100;
const FREE_FOR_LONG_WAITS_MS = 25_000 + 100;
/** The shortest sleep of a process whose callers all wait for long. */
const LONG_SLEEP_MS = 15_000;
/** Less than the shortest sleep of any process that expects a wake-up. */
const WOKEN_MS = 1_000;

/** Resolves when the caller has the lock. */
type Caller = (locks: RedisLockService, key: string) => Promise<unknown>;

const waitingFor =
  (wait: number): Caller =>
  (locks, key) =>
    locks.withLock(key, { ttl: TTL, wait }, () => undefined);

const leading: Caller = async (locks, key) => {
  const stop = new AbortController();
  await locks.lead(key, { ttl: TTL, signal: stop.signal }, () => stop.abort());
};

const LONG_WAITS = [waitingFor(60_001), waitingFor(Infinity), leading];

describe('a process that sleeps in the queue', () => {
  let server: RedisServer;
  let holder: RedisLockService;
  let keys = 0;

  const open = async (connection: string): Promise<RedisLockService> =>
    (await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } })).locks;

  beforeAll(async () => {
    server = await startRedis();
    holder = await open(server.url);
  });

  /** Starts a process whose caller waits for a key that is taken, and returns when that process sleeps. */
  const startSleeper = async (caller: Caller, key: string) => {
    const proxy = await startFaultProxy(server.port);
    const locks = await open(proxy.url);
    const attempts: number[] = [];
    proxy.onCommand(`lock:${key}`, () => attempts.push(performance.now()));
    const acquiredAt = caller(locks, key).then(() => performance.now());

    // A process polls until it has subscribed to wake-ups, so 500 ms without an attempt show that it sleeps.
    await eventually(() => {
      const last = attempts.at(-1) ?? Infinity;
      return performance.now() - last > 500;
    });
    return { proxy, locks, attempts, acquiredAt };
  };

  const startBehindHolder = async (caller: Caller) => {
    keys += 1;
    const key = `key-${keys}`;
    const lock = await holder.acquire(key, { ttl: TTL });
    return { key, lock, ...(await startSleeper(caller, key)) };
  };

  const expectWithin = async (limit: number, acquiredAt: Promise<number>): Promise<void> => {
    const freeAt = performance.now();
    expect((await acquiredAt) - freeAt).toBeLessThan(limit);
  };

  type Sleeper = Awaited<ReturnType<typeof startBehindHolder>>;
  /** The ways in which a lock becomes free without a wake-up. */
  const SILENT_ENDS: readonly ((sleeper: Sleeper) => Promise<unknown>)[] = [
    ({ key }) => server.command('DEL', `lock:${key}`),
    ({ proxy, lock }) => {
      proxy.halfOpen('subscribers');
      return lock.release();
    },
  ];

  it('finds a lock within 2 s after DEL or a lost wake-up with a wait of 60,000 ms', async () => {
    for (const end of SILENT_ENDS) {
      const sleeper = await startBehindHolder(waitingFor(60_000));
      await end(sleeper);
      await expectWithin(FREE_MS, sleeper.acquiredAt);
    }
  });

  it('finds a lock within 25 s after DEL or a lost wake-up with a wait of 60,001 ms, without a limit, and in lead()', async () => {
    const play = async (caller: Caller, end: (typeof SILENT_ENDS)[number]): Promise<void> => {
      const sleeper = await startBehindHolder(caller);
      const sleptAt = sleeper.attempts.at(-1) ?? NaN;
      await end(sleeper);
      await expectWithin(FREE_FOR_LONG_WAITS_MS, sleeper.acquiredAt);
      // The 25 s limit exists to save commands, so check that the process really sleeps that long.
      expect((await sleeper.acquiredAt) - sleptAt).toBeGreaterThan(LONG_SLEEP_MS - 100);
    };
    await Promise.all(LONG_WAITS.flatMap((caller) => SILENT_ENDS.map((end) => play(caller, end))));
  });

  it('is woken at once by a release and by forceRelease(), however long its callers wait', async () => {
    const ends = [({ lock }: Sleeper) => lock.release(), ({ key }: Sleeper) => holder.forceRelease(key)];
    const play = async (caller: Caller, end: (typeof ends)[number]): Promise<void> => {
      const sleeper = await startBehindHolder(caller);
      await end(sleeper);
      await expectWithin(WOKEN_MS, sleeper.acquiredAt);
    };
    await Promise.all(LONG_WAITS.flatMap((caller) => ends.map((end) => play(caller, end))));
  });

  it('finds a deleted lock within 2 s as soon as one of its callers has a wait of 60,000 ms', async () => {
    const { key, locks, attempts, acquiredAt } = await startBehindHolder(leading);
    const before = attempts.length;
    const second = waitingFor(60_000)(locks, key);
    // The key has to vanish after the attempt that the new caller causes.
    await eventually(() => attempts.length > before, FREE_MS);
    await sleep(100);

    await server.command('DEL', `lock:${key}`);
    await expectWithin(FREE_MS, acquiredAt);
    await second;
  });

  it('gets the lock when the lease of a killed holder ends, however long its callers wait', async () => {
    const [key, ttl] = ['killed', 3_000];
    const worker = await new Workers().start(server.url, { key, ttl, holdMs: TTL });
    await eventually(() => holder.inspect(key));
    const { acquiredAt } = await startSleeper(leading, key);

    worker.kill('SIGKILL');
    await worker.exited;
    await expectWithin(ttl + WOKEN_MS, acquiredAt);
  });
});
