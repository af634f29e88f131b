import { beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { ClientFactory } from '../../lib/locks/stores/connection/client-factory.js';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { follow } from '../support/until-followed.js';

const acquireOrQueue = (store: RedisStore) =>
  store
    .acquireOrQueue({ key: 'a', value: 'mine', ttl: 60_000, tokens: 1, nextPollInMs: undefined })
    .catch(() => undefined);

describe('if one address leads to several servers, the subscriber of a RedisStore', () => {
  let one: RedisServer;
  let other: RedisServer;
  let store: RedisStore;
  /** Chooses which server a new connection reaches, depending on whether it is the subscriber's or for commands. */
  let leadsTo: (isSubscriber: boolean) => RedisServer;

  const listensOn = async (server: RedisServer): Promise<boolean> =>
    ((await server.command('PUBSUB', 'CHANNELS')) as string[]).length > 0;

  beforeEach(async () => {
    [one, other] = await Promise.all([startRedis(), startRedis()]);
    for (const server of [one, other]) await server.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    leadsTo = () => one;
    const clients = clientsLike(new Redis(one.url, { lazyConnect: true }));
    const createClient: ClientFactory['createClient'] = (session, overrides) =>
      clients.createClient(session, { ...overrides, port: leadsTo(overrides?.db === 0).port });
    store = makeRedisStore({ clients: { ...clients, createClient } });
  });
  const listen = () => store.subscribe({ onWake: () => undefined, onOpen: () => undefined, onClosed: () => undefined });

  it('follows the commands to a new master', async () => {
    await follow(other, one);
    listen();
    await acquireOrQueue(store);
    await eventually(() => listensOn(one));
    leadsTo = () => other;
    await other.command('REPLICAOF', 'NO', 'ONE');
    await follow(one, other);
    await eventually(async () => {
      await acquireOrQueue(store);
      return (await listensOn(other)) && !(await listensOn(one));
    });
  });

  it('does not listen on a replica', async () => {
    await follow(other, one);
    let refused = 0;
    leadsTo = (isSubscriber) => (isSubscriber && (refused += 1) < 3 ? other : one);
    listen();
    await acquireOrQueue(store);
    await eventually(() => listensOn(one));
    expect(refused).toBeGreaterThanOrEqual(3);
    expect(await listensOn(other)).toBe(false);
  });

  it('reconnects if it has reached a different master than the commands', async () => {
    let dials = 0;
    leadsTo = (isSubscriber) => (isSubscriber && (dials += 1) === 1 ? other : one);
    listen();
    await acquireOrQueue(store);
    await eventually(async () => (await listensOn(one)) && !(await listensOn(other)));
    expect(dials).toBe(2);
  });
});
