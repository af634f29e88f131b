import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { startBareCluster } from '../support/bare-cluster.js';
import { clientsLike } from '../support/clients-like.js';
import { clusterStoreOn } from '../support/cluster-store.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startRedis } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../support/timeouts.mjs';
import { openSubscriber } from './open-subscriber.js';

const SUBSCRIBE = '\r\nsubscribe\r\n';
/** Matches the script call that pings the subscriber's channel: the end of its key, and the start of the channel. */
const PUBLISH = 'offers\r\n$25\r\nlock:inbox:';
const REQUEST = { key: 'a', value: 'mine', ttl: 600_000, tokens: 1 };

/** An idle subscriber stops dialing after this many refusals. */
const OWN_DIALS = 8;

/** To show that no more dials come, the tests have to wait longer than any backoff. */
const QUIET_MS = 7_000;

const REFUSALS: Record<string, (proxy: FaultProxy) => void> = {
  'the user may not subscribe': (proxy) => proxy.refuse("NOPERM no permissions to run the 'subscribe'", SUBSCRIBE),
  'the user may not publish': (proxy) => proxy.refuse("NOPERM no permissions to run the 'publish'", PUBLISH),
  'a proxy rejects SUBSCRIBE in its own words': (proxy) => proxy.refuse('ERR not on this plan', SUBSCRIBE),
  'a proxy rejects PUBLISH in its own words': (proxy) => proxy.refuse('ERR not on this plan', PUBLISH),
  'a proxy closes the connection at SUBSCRIBE': (proxy) => proxy.loseReplies(Infinity, SUBSCRIBE),
  'the ping finds no subscriber': (proxy) => proxy.replyWith(0, PUBLISH),
};

/** A store whose subscriber connects through a proxy with a fault. */
class App {
  dials = 0;
  /** Dials that have reached SUBSCRIBE. */
  subscribes = 0;
  isOpen = false;
  readonly reports: Error[] = [];
  readonly store: RedisStore;

  constructor(readonly proxy: FaultProxy) {
    const clients = clientsLike(proxy.url);
    const createClient: typeof clients.createClient = (session, overrides) => {
      if (overrides?.db === 0) this.dials += 1;
      return clients.createClient(session, overrides);
    };
    proxy.onCommand(SUBSCRIBE, () => (this.subscribes += 1));

    this.store = makeRedisStore({ ...LONG_TIMEOUTS, clients: { ...clients, createClient } });
    this.store.open();
    this.store.subscribe({
      onWake: () => undefined,
      onOpen: () => (this.isOpen = true),
      onClosed: (refusal) => refusal && this.reports.push(refusal),
      onTrouble: (error) => this.reports.push(error),
    });
  }

  poll(): Promise<unknown> {
    return this.store.acquireOrQueue({ ...REQUEST, nextPollInMs: 1_000 });
  }

  allow(): void {
    this.proxy.refuse(undefined);
    this.proxy.loseReplies(0, '');
  }
}

async function start(fault: (proxy: FaultProxy) => void): Promise<App> {
  const proxy = await startFaultProxy((await startRedis()).port);
  fault(proxy);
  return new App(proxy);
}

/** Resolves when the subscriber has stopped dialing, and has closed its connection. */
async function startRefused(fault = (proxy: FaultProxy) => proxy.refuse('NOPERM no', SUBSCRIBE)): Promise<App> {
  const app = await start(fault);
  await eventually(() => app.subscribes >= OWN_DIALS && app.proxy.connections === 1, HANG_TIMEOUT_MS);
  return app;
}

const realNow = performance.now.bind(performance);

/** Sets the monotonic clock this far ahead of the real one. */
function skipTime(ms: number): void {
  jest.spyOn(performance, 'now').mockImplementation(() => realNow() + ms);
}

afterEach(() => void jest.restoreAllMocks());

describe('a process whose wake-ups are refused', () => {
  it('stops dialing while it is idle, and reports the refusal once', async () => {
    const outcomes = Object.entries(REFUSALS).map(async ([cause, fault]) => {
      const app = await startRefused(fault);
      await sleep(QUIET_MS);
      const { dials } = app;
      await sleep(QUIET_MS);
      return { cause, laterDials: app.dials - dials, reports: app.reports.length };
    });

    expect(await Promise.all(outcomes)).toEqual(
      Object.keys(REFUSALS).map((cause) => ({ cause, laterDials: 0, reports: 1 })),
    );
  });

  it('dials as soon as it is used again', async () => {
    const app = await startRefused();

    app.allow();
    skipTime(5_000);
    await app.poll();
    await eventually(() => app.isOpen);
  });

  it('dials less and less often while it is in use, but at least once a minute', async () => {
    const app = await startRefused();
    const secondsOfDials: number[] = [];

    for (let second = 5; second <= 200; second += 5) {
      const { dials, subscribes } = app;
      skipTime(second * 1_000);
      await app.poll();
      if (app.dials === dials) continue;

      secondsOfDials.push(second);
      await eventually(() => app.subscribes > subscribes && app.proxy.connections === 1);
    }
    expect(secondsOfDials).toEqual([5, 15, 35, 75, 135, 195]);

    app.allow();
    skipTime(260_000);
    await app.store.inspect('a');
    await eventually(() => app.isOpen);
  });

  it('dials again when its commands have reconnected', async () => {
    const app = await startRefused();

    app.allow();
    app.proxy.cut();
    await eventually(() => app.isOpen);
  });
});

it('an idle process subscribes by itself after a long outage, even if its commands have kept their connection', async () => {
  const outages = ['BUSY Redis is busy running a script', 'CLUSTERDOWN The cluster is down'].map(async (error) => {
    const app = await start((proxy) => proxy.refuse(error, ''));
    await eventually(() => app.subscribes > OWN_DIALS, HANG_TIMEOUT_MS);

    app.allow();
    await eventually(() => app.isOpen);
  });
  await Promise.all(outages);
});

it('on a Cluster, a process stops dialing for grants once the permission is revoked', async () => {
  const server = await startBareCluster();
  const store = clusterStoreOn({ cluster: [{ host: '127.0.0.1', port: server.port }] });
  const offer = { value: 'mine', tokens: 1, attempt: 1 };
  const stat = async (pattern: RegExp): Promise<number> =>
    Number(pattern.exec(String(await server.command('INFO', 'all')))?.[1]);
  const refusals = (): Promise<number> => stat(/cmdstat_subscribe:.*rejected_calls=(\d+)/u);
  await openSubscriber(store);
  await store.acquireOrQueue({ ...REQUEST, offer, nextPollInMs: undefined });
  await eventually(async () => (await stat(/cmdstat_subscribe:calls=(\d+)/u)) >= 2);

  await server.command('ACL', 'SETUSER', 'default', '-subscribe');
  await server.command('CLIENT', 'KILL', 'TYPE', 'pubsub');
  await eventually(async () => (await refusals()) >= 2 * OWN_DIALS, HANG_TIMEOUT_MS);
  await sleep(QUIET_MS);
  const before = await refusals();
  await sleep(QUIET_MS);
  expect(await refusals()).toBe(before);
});
