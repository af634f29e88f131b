import { beforeEach, describe, expect, it } from '@jest/globals';
import type { RedisStore, RedisStoreInit } from '../../lib/locks/stores/redis/redis-store.js';
import { clientsLike } from '../support/clients-like.js';
import { commandCounts, resetCommandCounts } from '../support/command-stats.js';
import { eventually } from '../support/eventually.js';
import { grant, LEAST_ACL, urlFor } from '../support/least-acl.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { LONG_TIMEOUTS } from '../support/timeouts.mjs';
import { uniqueKey } from '../support/unique-key.js';
import { rejection } from '../support/watch.js';

const TTL = 600_000;

let server: RedisServer;
let store: RedisStore;

const acquire = (key = uniqueKey()) => store.acquire({ key, value: 'mine', ttl: TTL, tokens: 1 });
const setRule = (rule: string) => server.command('ACL', 'SETUSER', 'locks', rule);

/** Opens a store that has passed its first check, and holds the key `held`. */
async function open(intervals: Pick<RedisStoreInit, 'recheckAfter' | 'recheckAclAfter'> = {}): Promise<void> {
  store = makeRedisStore({ ...LONG_TIMEOUTS, ...intervals, clients: clientsLike(urlFor(server)) });
  await acquire('held');
}

beforeEach(async () => {
  server = await startRedis();
  await grant(server, LEAST_ACL.server);
});

it('an acquire after a periodic endpoint check still costs only one script call', async () => {
  await open({ recheckAfter: 100 });
  await resetCommandCounts(server.url);
  // Wait for two endpoint checks. Each check ends by deleting its probe key.
  await eventually(async () => ((await commandCounts(server.url)).del ?? 0) >= 2);

  await acquire();

  const { eval: byText = 0, evalsha: byHash = 0 } = await commandCounts(server.url);
  expect(byText + byHash).toBe(1);
});

// Acquiring a free lock does not use the revoked commands, so only the store's permission check can notice them.
describe('a revoked permission makes acquires fail', () => {
  it('on a new connection', async () => {
    await open();
    await setRule('-zadd');

    await server.command('CLIENT', 'KILL', 'USER', 'locks');
    await eventually(() => store.inspect('held'));

    await expect(acquire()).rejects.toThrow('+zadd');
  });

  it.each(['pexpire', 'eval'])('after the server has refused %s to a renewal', async (command) => {
    await open();
    await setRule(`-${command}`);

    await expect(store.renew('held', 'mine', 2 * TTL)).rejects.toThrow(`+${command}`);

    await expect(acquire()).rejects.toThrow(`+${command} `);
  });

  it.each(['zadd', 'eval'])('after the next ACL check, until %s is allowed again', async (command) => {
    await open({ recheckAclAfter: 100 });
    await setRule(`-${command}`);

    await eventually(() => rejection(acquire()));
    await expect(acquire()).rejects.toThrow(`+${command} `);

    await setRule(`+${command}`);
    expect(await acquire()).toMatchObject({ status: 'acquired' });
  });
});
