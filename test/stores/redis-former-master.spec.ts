import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { APP_CLIENTS } from '../support/app-clients.js';
import { startFaultProxy } from '../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { LONG_TIMEOUTS } from '../support/timeouts.mjs';

const TTL = 60_000;

type Call = (store: RedisStore) => Promise<unknown> | undefined;

const attempt = (key: string, value: string) => ({ key, value, ttl: TTL, tokens: 1 });
const record = (version: number) => ({ key: 'job', version, text: '{}', ttl: TTL, base: version });
const ACQUIRED = expect.objectContaining({ status: 'acquired' });

/** The keys `stale…` only exist on the former master, and the key `fresh` only on the new one. */
const CALLS: [what: string, call: Call, outcome: unknown][] = [
  ['an attempt', (store) => store.acquire(attempt('stale', 'mine')), ACQUIRED],
  ['an attempt for a permit', (store) => store.acquire(attempt('stale permits', '.2.mine')), ACQUIRED],
  ['an attempt of a reader', (store) => store.acquire(attempt('stale', '.0.mine')), ACQUIRED],
  ['an attempt on data of another type', (store) => store.acquire(attempt('stale hash', 'mine')), ACQUIRED],
  ['a reservation', (store) => store.reserve(['free', 'stale'], 'mine'), null],
  ['a renewal of a missing lock', (store) => store.renew('fresh', 'mine', TTL), 'renewed'],
  ['a renewal of a lock with another holder', (store) => store.renew('stale', 'mine', TTL), 'expired'],
  ['a release of a missing lock', (store) => store.release('fresh', 'mine', 0), 'released'],
  ['a release of a lock with another holder', (store) => store.release('stale', 'mine', 0), 'expired'],
  ['a release of a lock that the failover has lost', (store) => store.release('stale', 'other', 0), 'expired'],
  [
    'a replacement',
    (store) => store.replace('fresh', 'mine', 'next', { minTtl: TTL }),
    expect.objectContaining({ status: 'replaced' }),
  ],
  ['an inspection of a missing lock', (store) => store.inspect('fresh'), expect.objectContaining({ value: 'mine' })],
  ['an inspection of a released lock', (store) => store.inspect('stale'), null],
  ['a read of a record', (store) => store.records.read('job'), expect.objectContaining({ record: null })],
  ['a write of a record', (store) => store.records.write(record(1)), 'written'],
  ['a request for the node ID', (store) => store.identify({ longestTtl: TTL }), null],
];

describe.each(['ioredis 5', 'ioredis 6'])('RedisStore with %s, still connected to a former master', (library) => {
  let former: RedisServer;
  let master: RedisServer;
  let store: RedisStore;

  beforeAll(async () => {
    [former, master] = await Promise.all([startRedis(), startRedis()]);
  });

  beforeEach(async () => {
    await former.command('REPLICAOF', 'NO', 'ONE');
    await Promise.all([former.command('FLUSHALL'), master.command('FLUSHALL')]);
    const address = await startFaultProxy(former.port);
    store = makeRedisStore({ clients: APP_CLIENTS[library]!(address.url), ...LONG_TIMEOUTS });

    await store.acquire(attempt('stale', 'other'));
    for (const value of ['.2.one', '.2.two']) await store.acquire(attempt('stale permits', value));
    await store.records.write(record(2));
    await store.identify({ nodeId: 'former', longestTtl: TTL });
    await former.command('HSET', 'lock:stale hash', 'field', 'value');
    await master.command('SET', 'lock:fresh', 'mine', 'PX', TTL);

    // The replica never reaches its master, so it keeps its data.
    await former.command('REPLICAOF', '127.0.0.1', '1');
    address.leadTo(master.port);
  });

  it.each(CALLS)('gets the reply to %s from the new master', async (_, call, outcome) => {
    expect(await call(store)).toEqual(outcome);
  });

  it('fails a forced release, which is never resent, and sends the next one to the new master', async () => {
    await expect(store.forceRelease('fresh')).rejects.toThrow('READONLY');
    expect(await store.forceRelease('fresh')).toBe(true);
  });
});
