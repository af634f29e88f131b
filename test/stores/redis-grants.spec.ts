import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { GRANT_MS } from '../../lib/api/constants.js';
import type { LockStore, Offer } from '../../lib/locks/engine/store/lock-store.interface.js';
import { keyOf } from '../../lib/locks/stores/redis/redis-keys.js';
import { QUEUE_MS } from '../../lib/locks/stores/scripts/lock-format.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { openQuorumStore } from '../support/quorum-store.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore, openRedisStore, type TestRedisStore } from '../support/redis-store.js';
import { uniqueKey } from '../support/unique-key.js';
import { follow } from '../support/until-followed.js';
import { useAppClient } from '../support/use-app-client.js';
import { openSubscriber, type Received } from './open-subscriber.js';

const TTL = 60_000;

const acquireOrQueue = (store: LockStore, key: string, value: string, offer?: Partial<Offer>) =>
  store.acquireOrQueue({
    key,
    value,
    ttl: TTL,
    tokens: 1,
    nextPollInMs: undefined,
    offer: offer && { value, tokens: 1, attempt: 7, ...offer },
  });

/** These tests cover the details of a grant. The simulation checks when a lock is granted. */
describe('a lock that is granted to a waiting process', () => {
  let server: RedisServer;
  let holder: TestRedisStore;
  let waiter: TestRedisStore;
  let received: Received;
  /** The channel of the waiter. */
  let inbox: string;
  let key: string;

  const part = (name: 'queue' | 'offers' | 'fence'): string => keyOf({ clientPrefix: '', prefix: 'lock:' }, key, name);
  const command = (...args: [string, ...(string | number)[]]) => server.command(...args);
  const acquire = async (by: string): Promise<number> => {
    const outcome = await holder.store.acquire({ key, value: by, ttl: TTL, tokens: 1 });
    if (outcome.status !== 'acquired') throw new Error('The key is taken.');
    return outcome.fencingToken;
  };
  /** Releases locks and inspects them in one batch, because a lock granted to a waiter expires within two seconds. */
  const release = (...keys: string[]) => {
    const outcomes = keys.map((each) => holder.store.release(each, 'holder', 0));
    return Promise.all([holder.store.inspectAll(keys), ...outcomes]);
  };
  /** Waits for the first message, which has to be a grant of the key. */
  const granted = async (): Promise<void> => {
    await eventually(() => received.length > 0);
    expect(received).toEqual([{ granted: key }]);
  };

  beforeAll(async () => {
    server = await startRedis();
    holder = await openRedisStore(server.url);
  });
  beforeEach(async () => {
    key = uniqueKey();
    waiter = await openRedisStore(server.url);
    received = await openSubscriber(waiter.store);
    [inbox = ''] = ((await command('PUBSUB', 'CHANNELS')) as string[]).filter((each) => !each.endsWith(':news'));
    await acquire('holder');
  });
  afterEach(async () => {
    await waiter.store.close();
    await eventually(async () => ((await command('PUBSUB', 'CHANNELS')) as string[]).length === 0);
  });

  it('has the value that the process has offered, and a short lease until its next attempt', async () => {
    expect(await acquireOrQueue(waiter.store, key, 'first', {})).toMatchObject({ status: 'taken' });
    const offerEnds = Number(await command('PTTL', part('offers')));
    expect([offerEnds > QUEUE_MS / 2, offerEnds <= QUEUE_MS]).toEqual([true, true]);
    const [[stored]] = await release(key);
    await granted();
    expect(stored).toMatchObject({ value: 'first' });
    expect(stored?.ttl).toBeGreaterThan(GRANT_MS / 2);
    expect(stored?.ttl).toBeLessThanOrEqual(GRANT_MS);
    expect(await acquireOrQueue(waiter.store, key, 'first', {})).toMatchObject({ status: 'acquired' });
    expect(await command('PTTL', `lock:${key}`)).toBeGreaterThan(TTL / 2);
  });

  it('is announced with the offered number of fencing tokens, without which the last release ignores it', async () => {
    const listener = useAppClient(new Redis(server.url));
    const published: string[] = [];
    listener.on('message', (_, message: string) => void published.push(message));
    await listener.subscribe(inbox);
    await acquireOrQueue(waiter.store, key, 'first', { tokens: 5 });
    const [[stored]] = await release(key);
    await eventually(() => published.length === 2);
    expect(published[1]).toBe(`\u001ffirst 7.0.0 ${Number(stored?.lastToken) - 4} lock:${key}`);
    await listener.quit();
  });

  describe('is released without an error, like other locks in the same batch, if the offers are replaced by', () => {
    it.each<[string, () => Promise<unknown>]>([
      ['data of another type', () => command('RPUSH', part('offers'), 'item')],
      ['a text that is not an offer', () => command('HSET', part('offers'), inbox, 'nonsense')],
      ['an offer without tokens', () => command('HSET', part('offers'), inbox, 'x first 7.0.0')],
      ['an empty text', () => command('HSET', part('offers'), inbox, '')],
    ])('%s', async (_, plant) => {
      const neighbour = `${key}-2`;
      await holder.store.acquire({ key: neighbour, value: 'holder', ttl: TTL, tokens: 1 });
      await Promise.all([
        acquireOrQueue(waiter.store, key, 'first', {}),
        acquireOrQueue(waiter.store, neighbour, 'second', {}),
      ]);
      await command('DEL', part('offers'));
      await plant();
      const [stored, ...outcomes] = await release(key, neighbour, uniqueKey());
      expect(outcomes).toEqual(['released', 'released', 'expired']);
      expect(stored).toMatchObject([{ value: `reserved ${inbox}` }, { value: 'second' }, null]);
      await eventually(() => received.length === 2);
      expect(received).toContain(key);
      expect(await acquireOrQueue(waiter.store, key, 'first', {})).toMatchObject({ status: 'acquired' });
    });

    it('an offer with an impossible number of tokens: the next tokens follow the clock', async () => {
      await acquireOrQueue(waiter.store, key, 'first', {});
      const stamp = String(await command('HGET', part('offers'), inbox))
        .split(' ')
        .at(-1);
      await command('HSET', part('offers'), inbox, `9${'9'.repeat(30)} first ${stamp}`);
      const before = await acquire('holder');
      await release(key);
      await granted();
      await waiter.store.release(key, 'first', 0);
      const next = await acquire('next');
      expect(next).toBeGreaterThan(before);
      expect(Number.isSafeInteger(next)).toBe(true);
    });
  });

  it.each([
    '',
    ' ',
    'x',
    'first 7.0.0 12',
    'first 7.0.0 12 ',
    'first 7.0.0 x lock:a',
    'first x 12 lock:a',
    ' 7.0.0 12 lock:a',
  ])('is not granted by a malformed message that ends with %j', async (rest) => {
    await command('PUBLISH', inbox, `\u001f${rest}`);
    await command('PUBLISH', inbox, 'lock:next');
    await eventually(() => received.length > 0);
    expect(received).toEqual(['next']);
  });

  it.each(['', 'holder'])('is not released by leaveQueue() without a value if its value is %j', async (held) => {
    await command('SET', `lock:${key}`, held, 'PX', TTL);
    await waiter.store.leaveQueue(key);
    expect(await command('GET', `lock:${key}`)).toBe(held);
  });

  it('is free for any process if the server refuses PUBLISH, and the waiter keeps its queue entry and its offer', async () => {
    await acquireOrQueue(waiter.store, key, 'first', {});
    const left = await command('HGETALL', part('offers'));
    await command('ACL', 'SETUSER', 'default', '-publish');
    try {
      expect(await holder.store.release(key, 'holder', 0)).toBe('released');
      expect(await command('EXISTS', `lock:${key}`)).toBe(0);
      expect(await command('ZCARD', part('queue'))).toBe(1);
      expect(await command('HGETALL', part('offers'))).toEqual(left);
    } finally {
      await command('ACL', 'SETUSER', 'default', '+publish');
    }
    expect(received).toEqual([]);
  });

  it.each(['', '.2.'])(
    'skips a process that is subscribed on a replica, which is only woken, and goes to the next one (%j before its value)',
    async (mark) => {
      const replica = await startRedis();
      await command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
      await follow(replica, server);
      const astray = `lock:inbox:0:${uniqueKey()}`;
      const listener = useAppClient(new Redis(replica.url));
      const published: string[] = [];
      listener.on('message', (_, message: string) => void published.push(message));
      await listener.subscribe(astray);
      await acquireOrQueue(waiter.store, key, `${mark}second`, {});
      // Queue a process that listens on the replica. After a planned failover, it may still be on the old master.
      await command('ZADD', part('queue'), 1, astray);
      await command('HSET', part('offers'), astray, `1 ${mark}astray 7.0.0`);
      const [[stored]] = await release(key);
      await granted();
      expect(stored?.value).toContain(`${mark}second`);
      await command('PUBLISH', astray, 'end');
      await eventually(() => published.at(-1) === 'end');
      expect(published.filter((message) => message.includes('astray'))).toEqual([]);
      expect(published).toContain(`lock:${key}`);
    },
  );

  it.each<[string, Partial<Offer> | undefined]>([
    ['an offer', {}],
    ['no offer, as with metadata or several keys', undefined],
  ])('goes to a reader if a writer in front of it has not reacted for a second, with %s', async (_, offer) => {
    key = uniqueKey();
    let count = 0;
    const tryToRead = async (): Promise<string> => {
      const value = `.0.host:1:a#${(count += 1)}`;
      return (await holder.store.acquire({ key, value, ttl: TTL, tokens: 1 })).status;
    };
    expect(await tryToRead()).toBe('acquired');
    await acquireOrQueue(waiter.store, key, 'host:2:b#1', offer);
    expect(await tryToRead()).toBe('taken');
    await eventually(async () => (await tryToRead()) === 'acquired');
    // The waiting writer got one wake-up message, which it ignored.
    expect(received).toEqual([key]);
  });

  it.each([
    ['.2.', 'taken'],
    ['.0.', 'acquired'],
  ])(
    'is shared as usual if its value is stored without the end of its lease (%j before its value)',
    async (mark, third) => {
      const join = async (name: string): Promise<string> =>
        (await holder.store.acquire({ key, value: mark + name, ttl: TTL, tokens: 1 })).status;
      // A process that writes format 1 grants any offer this way, even one for a shared lock.
      await command('SET', `lock:${key}`, `${mark}first`, 'PX', TTL);

      expect([await join('second'), await join('third')]).toEqual(['acquired', third]);
      expect(await waiter.store.renew(key, `${mark}first`, TTL)).toBe('renewed');
      expect(await waiter.store.release(key, `${mark}first`, 0)).toBe('released');
      expect(await holder.store.release(key, `${mark}second`, 0)).toBe('released');
    },
  );

  it('may have a key with spaces, and with a text that looks like part of a grant', async () => {
    key = `${uniqueKey()} with spaces \u{1f512} a 7.0.0 12`;
    await acquire('holder');
    await acquireOrQueue(waiter.store, key, 'first', {});
    await holder.store.release(key, 'holder', 0);
    await granted();
  });
});

describe('a waiting process makes no offer', () => {
  const offersOf = async (server: RedisServer): Promise<unknown> => {
    const stored = await server.command('HVALS', keyOf({ clientPrefix: '', prefix: 'lock:' }, 'a', 'offers'));
    return (stored as string[]).filter((offer) => offer.includes('mine')).length;
  };
  const wait = async (store: LockStore): Promise<void> => {
    await openSubscriber(store);
    await store.acquire({ key: 'a', value: 'holder', ttl: TTL, tokens: 1 });
    expect(await acquireOrQueue(store, 'a', 'mine', {})).toMatchObject({ status: 'taken' });
  };

  it('with minReplicas', async () => {
    const server = await startRedis();
    await server.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    const replica = await startRedis();
    await follow(replica, server);
    // On a busy machine, the replica may take a long time to confirm the lock.
    await wait(makeRedisStore({ clients: clientsLike(server.url), commandTimeout: 20_000, minReplicas: 1 }));
    expect(await offersOf(server)).toBe(0);
  });

  it('to a server of a quorum, because one server alone grants no lock', async () => {
    const { store, servers } = await openQuorumStore();
    await wait(store);
    expect(await Promise.all(servers.map(offersOf))).toEqual(servers.map(() => 0));
  });
});
