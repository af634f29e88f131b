import { inspect } from 'node:util';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { useAppClient } from '../support/use-app-client.js';

const COMMAND_TIMEOUT = 100;
const SECRET = 'hunter2';

/** A call to the listener of the inbox. */
type InboxEvent =
  | 'open'
  | 'closed'
  | { readonly wake: string }
  | { readonly refusal: Error }
  | { readonly trouble: Error };

describe('the subscriber of a RedisStore', () => {
  const SUBSCRIBE = '\r\nsubscribe\r\n';
  let server: RedisServer;
  let proxy: FaultProxy;
  let store: RedisStore;
  let events: InboxEvent[];
  /** The times at which SUBSCRIBE was sent. */
  let attempts: number[];

  const listen = (clients = clientsLike(proxy.url), commandTimeout = COMMAND_TIMEOUT): void => {
    store = makeRedisStore({ clients, commandTimeout });
    store.open();
    store.subscribe({
      onWake: (wake) => void events.push({ wake }),
      onOpen: () => void events.push('open'),
      onClosed: (refusal) => void events.push(refusal === undefined ? 'closed' : { refusal }),
      onTrouble: (trouble) => void events.push({ trouble }),
    });
  };
  const untilEvent = (what: InboxEvent) => eventually(() => events.includes(what), 10_000);
  const acquireOrQueue = () =>
    store
      .acquireOrQueue({ key: 'a', value: 'mine', ttl: 60_000, tokens: 1, nextPollInMs: undefined })
      // A busy machine may need more than the short time limit.
      .catch(() => undefined);
  const contendUntil = (isOver: () => boolean) =>
    eventually(async () => {
      await acquireOrQueue();
      return isOver();
    }, 20_000);
  /** Checks that a release wakes the waiting store. */
  const isWoken = async (): Promise<void> => {
    await store.acquire({ key: 'b', value: 'theirs', ttl: 60_000, tokens: 1 });
    await store.acquireOrQueue({ key: 'b', value: 'mine', ttl: 60_000, tokens: 1, nextPollInMs: undefined });
    await store.release('b', 'theirs', 0);
    await eventually(() => events.some((each) => typeof each === 'object' && 'wake' in each && each.wake === 'b'));
  };

  beforeEach(async () => {
    events = [];
    attempts = [];
    server = await startRedis();
    proxy = await startFaultProxy(server.port);
    proxy.onCommand(SUBSCRIBE, () => attempts.push(performance.now()));
  });

  it.each(['LOADING Redis is loading the dataset in memory', 'NOAUTH Authentication required.'])(
    'tries again until it succeeds if the server replies -%s',
    async (error) => {
      proxy.refuse(error, SUBSCRIBE);
      listen();
      await eventually(() => attempts.length === 3);
      expect(events).toEqual([]);
      proxy.refuse(undefined);
      await untilEvent('open');
      expect(events).toEqual(['open']);
      await isWoken();
    },
  );

  it('reports once that the server forbids SUBSCRIBE, and opens when the server allows it', async () => {
    proxy.refuse("NOPERM this user has no permissions to run the 'subscribe' command", SUBSCRIBE);
    listen();
    await eventually(() => attempts.length === 2, 10_000);
    proxy.refuse(undefined);
    await untilEvent('open');
    expect(events).toMatchObject([{ refusal: { message: expect.stringContaining('grant +subscribe') } }, 'open']);
    expect(inspect(events, { depth: 9 })).not.toContain('inbox:');
    await isWoken();
  });

  it('stays subscribed if the server refuses the SUBSCRIBE with which it checks the connection', async () => {
    listen();
    await untilEvent('open');
    proxy.refuse('NOPERM no more', SUBSCRIBE);
    await contendUntil(() => attempts.length === 3);
    expect(events).toEqual(['open']);
    await isWoken();
  });

  it('replaces a connection on which SUBSCRIBE gets no reply', async () => {
    const stop = proxy.onCommand(SUBSCRIBE, () => {
      stop();
      proxy.halfOpen('subscribers');
    });
    listen();
    await eventually(() => attempts.length === 1);
    await contendUntil(() => events.includes('open'));
    expect(events).toEqual(['open']);
    await isWoken();
  });

  it('waits longer after each SUBSCRIBE that ends the connection, reports that once, and starts over after a success', async () => {
    proxy.loseReplies(Infinity, SUBSCRIBE);
    listen();
    await eventually(() => attempts.length === 7, 20_000);
    const gaps = attempts.slice(1).map((at, index) => at - (attempts[index] ?? 0));
    // A timer of Node may fire a millisecond early.
    expect(gaps.map((ms, index) => ms > 50 * 2 ** index - 2)).toEqual(gaps.map(() => true));
    expect(events).toEqual([
      { trouble: expect.objectContaining({ message: expect.stringContaining('closed the connection') }) },
    ]);
    proxy.loseReplies(0, '');
    await untilEvent('open');
    await server.command('CLIENT', 'KILL', 'TYPE', 'pubsub');
    const begin = performance.now();
    await eventually(() => events.filter((each) => each === 'open').length === 2);
    // The successful SUBSCRIBE has reset the backoff, so reconnecting takes less than the previous delay.
    expect(performance.now() - begin).toBeLessThan(3_200);
  }, 60_000);

  it('reports no trouble while Redis is down, because the connection for commands does', async () => {
    listen();
    await untilEvent('open');
    await server.stop('SIGKILL');
    await untilEvent('closed');
    // In two seconds, enough connection attempts fail that the subscriber would otherwise report trouble.
    const until = performance.now() + 2_000;
    await eventually(() => performance.now() > until);
    expect(events).toEqual(['open', 'closed']);
  });

  it('does not give up if the server refuses the login instead of SUBSCRIBE', async () => {
    await server.command('CONFIG', 'SET', 'requirepass', SECRET);
    listen(clientsLike(proxy.url.replace('//', `//:${SECRET}@`)));
    await untilEvent('open');
    const admin = useAppClient(new Redis(server.url, { password: SECRET }));
    proxy.refuse('NOPERM not today', 'auth');
    await admin.call('CLIENT', 'KILL', 'TYPE', 'pubsub');
    await eventually(() => events.length > 2, 20_000);
    proxy.refuse(undefined);
    await eventually(() => events.at(-1) === 'open', 20_000);
    expect(events).toEqual([
      'open',
      'closed',
      { trouble: expect.objectContaining({ message: 'NOPERM not today' }) },
      'open',
    ]);
  }, 60_000);

  describe('checks its connection while a caller waits', () => {
    it('at most once a second, and replaces it if there is no reply', async () => {
      // Raise the command timeout, so that only the unanswered check times out, even on a busy machine.
      listen(undefined, 10 * COMMAND_TIMEOUT);
      await untilEvent('open');
      // Wait for a reply, so that the store has confirmed that its channel has a subscriber. Otherwise it would
      // replace the subscriber's connection at once, without the check.
      await store.acquire({ key: 'c', value: 'mine', ttl: 60_000, tokens: 1 });
      proxy.halfOpen('subscribers');
      await contendUntil(() => events.length === 3);
      expect(events).toEqual(['open', 'closed', 'open']);
      // SUBSCRIBE was sent three times: at the start, to check the connection, and on the new connection.
      expect(attempts).toHaveLength(3);
      expect((attempts[1] ?? 0) - (attempts[0] ?? 0)).toBeGreaterThan(1_000 - 2);
      await isWoken();
    });

    it('unless a message has just arrived', async () => {
      listen();
      await untilEvent('open');
      const channels = (await server.command('PUBSUB', 'CHANNELS')) as string[];
      const channel = channels.find((each) => !each.endsWith(':news')) ?? '';
      const end = performance.now() + 1_500;
      while (performance.now() < end) {
        await server.command('PUBLISH', channel, 'lock:x');
        await eventually(() => events.at(-1) !== 'open' && events.splice(1));
        await acquireOrQueue();
      }
      expect(attempts).toHaveLength(1);
    });
  });
});
