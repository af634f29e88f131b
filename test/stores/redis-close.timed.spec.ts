import { beforeEach, describe, expect, it } from '@jest/globals';
import { MAX_TIMER_MS } from '../../lib/api/constants.js';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { cleanUp } from '../support/clean-up.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { watch } from '../support/watch.js';

const KEYS = ['a', 'b', 'c'];
const VALUE = 'mine';
/** Replies are delayed this long, so a `close()` that did not wait for them would finish first. */
const ON_THE_WIRE_MS = 50;

/** `single.faults.spec.ts` also covers shutdowns while servers freeze, disconnect or forget their scripts. */
describe('closing a RedisStore', () => {
  let server: RedisServer;
  let proxy: FaultProxy;
  let store: RedisStore;

  const left = () => server.command('EXISTS', ...KEYS.map((key) => `lock:${key}`));
  const release = (key: string) => watch(store.release(key, VALUE, 0));
  const open = async (commandTimeout?: number): Promise<void> => {
    store = makeRedisStore({ clients: clientsLike(proxy.url), commandTimeout });
    await eventually(() => store.release('another', VALUE, 0));
  };
  const reopen = async (commandTimeout: number): Promise<void> => {
    await store.close();
    await open(commandTimeout);
  };

  beforeEach(async () => {
    server = await startRedis();
    proxy = await startFaultProxy(server.port);
    await open();
    for (const key of KEYS) await store.acquire({ key, value: VALUE, ttl: 60_000, tokens: 1 });
  });

  it('sends the commands of the same tick, and waits for their replies', async () => {
    proxy.delay(ON_THE_WIRE_MS);
    const outcomes = KEYS.map(release);
    await store.close();
    expect(outcomes.map(({ state, value }) => [state, value])).toEqual(KEYS.map(() => ['fulfilled', 'released']));
    expect(await left()).toBe(0);
  });

  it('gives the last command its full time, even if the server has not replied to older ones', async () => {
    await reopen(1_000);
    server.freeze();
    const first = release('another');
    await new Promise((resolve) => setTimeout(resolve, 800));
    const last = release('a');
    setTimeout(() => server.resume(), 300);
    await store.close();
    expect([first.state, last.value]).toEqual(['rejected', 'released']);
  });

  // This happens on a Cluster, if a shutdown and a new slot map both close the connection to a frozen master.
  it('finishes if it is closed a second time while it waits for a frozen server', async () => {
    await reopen(1_000);
    server.freeze();
    cleanUp(() => server.kill());
    release('a');
    const first = store.close();
    await new Promise((resolve) => setTimeout(resolve, 500));

    const both = watch(Promise.all([first, store.close()]));

    await eventually(() => both.state !== 'pending');
    expect(both.state).toBe('fulfilled');
  });

  it('does not wait for a connection that broke', async () => {
    await reopen(MAX_TIMER_MS);
    server.freeze();
    release('a');
    const closing = store.close();
    proxy.cut();
    await closing;
  });
});
