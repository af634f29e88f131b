import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { LockStore } from '../../lib/locks/engine/store/lock-store.interface.js';
import { QuorumStore } from '../../lib/locks/stores/quorum/quorum-store.js';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { SingleTimerClock } from '../../lib/util/time/single-timer-clock.js';
import { cleanUp } from '../support/clean-up.js';
import { clusterStoreOn } from '../support/cluster-store.js';
import { commandCounts } from '../support/command-stats.js';
import { eventually } from '../support/eventually.js';
import { grant, LEAST_ACL, urlFor } from '../support/least-acl.js';
import { randomFrom } from '../support/random.mjs';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { openRedisStore } from '../support/redis-store.js';
import { SEED } from '../support/seed.js';
import { sendCommand } from '../support/send-command.js';
import { startServerlessCache, startServerWithoutTime } from '../support/serverless-cache.js';
import { LONG_TIMEOUTS } from '../support/timeouts.mjs';
import { AGED_TTL, describeLockStore, type StoreUnderTest } from './lock-store.js';
import { openSubscriber, type Received } from './open-subscriber.js';

type Server = Pick<RedisServer, 'url' | 'command'>;

const TTL = 60_000;
const VALUE = 'host:1:a#1';
const RECORD = '{lock:job}lock:job\u001fjob';

/** Redis 6 has no PEXPIRETIME, so its scripts cannot read the time without TIME. */
const isRedis6 = String(await sendCommand(process.env.TEST_REDIS_URL ?? '', 'INFO')).includes('redis_version:6.');

const attempt = (key: string, value = VALUE, tokens = 1) => ({ key, value, ttl: TTL, tokens });

async function tokenOf(acquiring: ReturnType<LockStore['acquire']>): Promise<number> {
  const outcome = await acquiring;
  if (outcome.status !== 'acquired') throw new Error('The lock is taken.');
  return outcome.fencingToken;
}

async function timeOf(server: Server): Promise<number> {
  const [seconds, micros] = ((await server.command('TIME')) as string[]).map(Number) as [number, number];
  return seconds * 1_000 + Math.floor(micros / 1_000);
}

function underTest(store: LockStore, servers: readonly Server[], clientPrefix = ''): StoreUnderTest {
  const setTtl = (key: string, ms: number): Promise<unknown[]> =>
    Promise.all(servers.map(({ command }) => command('PEXPIRE', `${clientPrefix}lock:${key}`, ms)));
  return {
    store,
    expire: async (key) => void (await setTtl(key, 0)),
    age: async (key) => void (await setTtl(key, AGED_TTL)),
  };
}

describe('a server that allows TIME', () => {
  it('never gets the PEXPIRETIME fallback', async () => {
    const server = await startRedis();
    const { store } = await openRedisStore(server.url);
    await store.acquire(attempt('a', '.2.host:1:a#1'));
    await store.records.read('job');

    expect(await commandCounts(server.url)).not.toHaveProperty('pexpiretime');
  });

  it('names only TIME to a user who may not run it', async () => {
    const server = await startRedis();
    await grant(server, [...LEAST_ACL.server, '-time']);
    const { store } = await openRedisStore(urlFor(server), { enableReadyCheck: false });

    await expect(store.acquire(attempt('a'))).rejects.toThrow('grant +time to');
    await expect(store.records.read('job')).rejects.toThrow('grant +time to');
    expect(await server.command('KEYS', '*')).toEqual([]);
  });
});

it('a server on which scripts can read no clock refuses locks permanently, and keeps no key', async () => {
  const clocks = isRedis6 ? ['TIME'] : ['TIME', 'PEXPIRETIME'];
  const server = await startRedis({ args: clocks.flatMap((name) => ['--rename-command', name, `OLD${name}`]) });
  const { store } = await openRedisStore(server.url);

  const refusal = { transient: false, message: expect.stringMatching(/unknown/iu) };
  await expect(store.acquire(attempt('a'))).rejects.toMatchObject(refusal);
  await expect(store.records.read('job')).rejects.toMatchObject(refusal);
  expect(await server.command('KEYS', '*')).toEqual([]);
});

if (!isRedis6) {
  describeLockStore('RedisStore on a serverless cache without TIME', async () => {
    const cache = await startServerlessCache(['no TIME in scripts']);
    // With one slot for all keys, one command can reserve several of them.
    const keyPrefix = '{all}';
    return underTest(clusterStoreOn({ ...cache.connection, options: { keyPrefix } }), [cache], keyPrefix);
  });

  describeLockStore(
    'QuorumStore over three servers without TIME',
    async () => {
      const servers = await Promise.all([1, 2, 3].map(() => startServerWithoutTime()));
      const nodes = await Promise.all(
        servers.map(async ({ url }) => (await openRedisStore(url, {}, { ...LONG_TIMEOUTS, isOfQuorum: true })).store),
      );
      const store = new QuorumStore({ nodes, clock: new SingleTimerClock(), random: randomFrom(SEED) });
      cleanUp(() => store.close());
      return underTest(store, servers);
    },
    true,
  );

  it('a user who may run all commands but TIME gets locks', async () => {
    const server = await startRedis();
    await grant(server, [...LEAST_ACL.server, '+@all', '-time']);
    const { store } = await openRedisStore(urlFor(server));

    expect(await store.acquire(attempt('a'))).toMatchObject({ status: 'acquired' });
  });

  describe('a server without TIME', () => {
    let server: Server;
    let store: RedisStore;
    let waiter: RedisStore;

    const wait = (key: string) => waiter.acquireOrQueue({ ...attempt(key, 'host:2:b#1'), nextPollInMs: undefined });
    const fillMemory = () => server.command('CONFIG', 'SET', 'maxmemory', 1);

    beforeAll(async () => {
      server = await startServerWithoutTime();
      [{ store }, { store: waiter }] = [await openRedisStore(server.url), await openRedisStore(server.url)];
      await openSubscriber(waiter);
    });
    beforeEach(async () => {
      await server.command('CONFIG', 'SET', 'maxmemory', 0);
      await server.command('FLUSHALL');
    });

    it.each([
      ['is missing', []],
      ['expires', ['SET', RECORD, '1 a', 'PX', TTL]],
      ['never expires', ['SET', RECORD, '1 a']],
    ] as const)('tells its time, and changes nothing, if the record of a job %s', async (_, [name, ...args]) => {
      if (name !== undefined) await server.command(name, ...args);
      const before = await timeOf(server);
      const { now, record } = await store.records.read('job');

      expect(now).toBeGreaterThanOrEqual(before);
      expect(now).toBeLessThanOrEqual(await timeOf(server));
      expect(record).toEqual(name === undefined ? null : { version: 1, text: 'a' });
      expect(await server.command('KEYS', '*')).toEqual(name === undefined ? [] : [RECORD]);
    });

    it.each([
      { value: VALUE, tokens: 1 },
      { value: VALUE, tokens: 5_000 },
      { value: '.2.host:1:a#1', tokens: 128 },
    ])('issues growing tokens to holders that follow each other at once: %j', async ({ value, tokens }) => {
      // Load the scripts first. Otherwise the server might run the concurrent commands below out of order.
      await store.acquire(attempt('a', value));
      await store.release('a', value, 0);
      const rounds = Array.from({ length: 200 }, () =>
        Promise.all([tokenOf(store.acquire(attempt('a', value, tokens))), store.release('a', value, 0)]),
      );
      const firstTokens = (await Promise.all(rounds)).map(([token]) => token);

      const steps = firstTokens.slice(1).map((token, index) => token - (firstTokens[index] ?? NaN));
      expect(Math.min(...steps)).toBeGreaterThanOrEqual(tokens);
    });

    it('issues a greater token after a loss of data, once its clock has passed the last one', async () => {
      const last = await tokenOf(store.acquire(attempt('a')));
      await server.command('FLUSHALL');
      await eventually(async () => (await timeOf(server)) * 1_000 > last);

      const token = await tokenOf(store.acquire(attempt('a')));
      expect(token).toBeGreaterThan(last);
      expect(token).toBeLessThanOrEqual((await timeOf(server)) * 1_000);
    });

    it('wakes the process that joined the queue first', async () => {
      await store.acquire(attempt('a'));
      const inboxes: Received[] = [];
      for (const value of ['host:5:a#1', 'host:4:a#1', 'host:3:a#1', 'host:2:a#1']) {
        const { store: next } = await openRedisStore(server.url);
        inboxes.push(await openSubscriber(next));
        await next.acquireOrQueue({ ...attempt('a', value), nextPollInMs: undefined });
        const joinedBy = await timeOf(server);
        await eventually(async () => (await timeOf(server)) > joinedBy);
      }

      await store.release('a', VALUE, 0);
      await eventually(() => inboxes.flat().length > 0);
      expect(inboxes.map((received) => received.length)).toEqual([1, 0, 0, 0]);
    });

    it("leaves another program's lock without an expiry as it is, and can release it by force", async () => {
      await server.command('SET', 'lock:a', 'foreign');

      expect(await store.acquire(attempt('a'))).toMatchObject({ status: 'taken', remaining: Infinity });
      expect(await store.renew('a', VALUE, TTL)).toBe('stolen');
      expect([await server.command('KEYS', '*'), await server.command('PTTL', 'lock:a')]).toEqual([['lock:a'], -1]);
      await fillMemory();
      expect(await store.forceRelease('a')).toBe(true);
    });

    it.each([VALUE, '.2.host:1:a#1'])('with full memory, serves the holder %j and admits no new one', async (value) => {
      // Use a separate store for the OOM errors. A store reconnects after one, and reports commands as 'resent'.
      const { store: newcomer } = await openRedisStore(server.url);
      await store.acquire(attempt('a', value));
      await fillMemory();

      await expect(newcomer.acquire(attempt('b', value))).rejects.toThrow('OOM');
      await expect(newcomer.acquireOrQueue({ ...attempt('b'), nextPollInMs: undefined })).rejects.toThrow('OOM');
      expect(await store.renew('a', value, TTL)).toBe('renewed');
      expect(await store.renewQuantum({ ...attempt('a', value), lookaheadMs: 0 })).toMatchObject({ status: 'kept' });
      expect(await wait('a')).toMatchObject({ status: 'taken' });
      expect(await store.release('a', value, 0)).toBe('released');
    });

    it('with full memory, notifies a holder whose keys are all gone, and reads a missing record', async () => {
      await fillMemory();

      expect(await store.renew('a', VALUE, TTL)).toBe('expired');
      expect(await store.records.read('job')).toMatchObject({ record: null });
      expect(await server.command('KEYS', '*')).toEqual([]);
    });
  });

  it.each<[string, (store: RedisStore) => Promise<unknown>]>([
    ['an attempt on a free lock', (store) => store.acquire(attempt('free'))],
    ['an attempt on a taken lock', (store) => store.acquire(attempt('stale', 'host:2:b#1'))],
    ['an attempt for a permit', (store) => store.acquire(attempt('stale', '.2.host:2:b#1'))],
    ['a replacement', (store) => store.replace('free', VALUE, 'next', { minTtl: TTL })],
    ['a renewal', (store) => store.renew('free', VALUE, TTL)],
    ['a read of a record', (store) => store.records.read('job')],
  ])('a former master without TIME refuses %s', async (_, call) => {
    const server = await startServerWithoutTime();
    const { store } = await openRedisStore(server.url);
    await store.acquire(attempt('stale'));
    // The replica never reaches its master, so it keeps its data.
    await server.command('REPLICAOF', '127.0.0.1', 1);

    await expect(call(store)).rejects.toThrow('READONLY');
  });
}
