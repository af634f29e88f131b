import { beforeAll, describe, expect, it } from '@jest/globals';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { grant, grants, LEAST_ACL, urlFor } from '../support/least-acl.js';
import { Redis } from 'ioredis';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore, openRedisStore, type TestRedisStore } from '../support/redis-store.js';
import { LONG_TIMEOUTS } from '../support/timeouts.mjs';
import { openSubscriber } from './open-subscriber.js';

const TTL = 60_000;
const KINDS = { plain: 'host:1:a#1', permits: '.2.host:1:a#1', shared: '.0.host:1:a#1' };
const PERMISSIONS = grants(LEAST_ACL.server);
/** The permissions that a lock's holder only needs in order to serve other processes that wait. */
const OF_OTHERS = PERMISSIONS.filter((permission) => /^\+(?:z|h|publish)/u.test(permission));

describe('a missing permission never makes a holder lose its lock', () => {
  let server: RedisServer;
  let other: TestRedisStore;

  const open = async (user: string, rules: readonly string[]): Promise<RedisStore> => {
    await grant(server, rules, user);
    return makeRedisStore({
      ...LONG_TIMEOUTS,
      clients: clientsLike(new Redis(urlFor(server, user), { lazyConnect: true })),
    });
  };
  const wait = (key: string, value: string) =>
    other.store.acquireOrQueue({ key, value, ttl: TTL, tokens: 1, nextPollInMs: undefined });

  beforeAll(async () => {
    server = await startRedis();
    other = await openRedisStore(server.url);
    await openSubscriber(other.store);
  });

  const cases = Object.entries(KINDS).flatMap(([kind, value]) =>
    PERMISSIONS.map((permission) => ({ kind, value, permission })),
  );
  it.each(cases)('$kind, without $permission: refused or kept', async ({ kind, value, permission }) => {
    const key = `${kind} ${permission}`;
    const store = await open(
      key.replace(/\W/gu, '-'),
      LEAST_ACL.server.filter((rule) => rule !== permission),
    );
    const outcome = await store.acquire({ key, value, ttl: TTL, tokens: 1 }).catch((error: Error) => error);
    if (outcome instanceof Error)
      expect(outcome.message).toContain(permission.startsWith('+') ? `grant ${permission} to the user` : '~');
    else {
      expect(await wait(key, 'host:2:b#1')).toMatchObject({ status: 'taken' });
      for (let times = 0; times < 2; times += 1) expect(await store.renew(key, value, TTL)).toBe('renewed');
      expect(await store.renew(key, value, TTL / 2, true)).toBe('renewed');
      expect(await store.release(key, value, 0)).toBe('released');
    }
  });

  it.each(OF_OTHERS)(
    '%s is revoked while the lock is held, and a waiting process could join the holder',
    async (permission) => {
      const [key, user] = [`revoked ${permission}`, `revoked-${permission.slice(1)}`];
      const store = await open(user, LEAST_ACL.server);
      await store.acquire({ key, value: KINDS.permits, ttl: TTL, tokens: 1 });
      await store.acquire({ key, value: '.2.host:1:a#2', ttl: 500, tokens: 1 });
      await wait(key, '.2.host:2:b#1');
      await server.command('ACL', 'SETUSER', user, permission.replace('+', '-'));
      const renewals = new Set<unknown>();
      // Keep renewing the first holder's lease until the second holder's lease has expired.
      await eventually(async () => {
        renewals.add(await store.renew(key, KINDS.permits, TTL).catch((error: unknown) => error));
        return (await other.store.inspect(key))?.value.includes('a#2') === false;
      });
      expect([...renewals]).toEqual(['renewed']);
      expect(await store.release(key, KINDS.permits, 0)).toBe('released');
    },
  );
});
