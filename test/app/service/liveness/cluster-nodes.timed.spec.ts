import { beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { GRACE_MS } from '../../../../lib/api/constants.js';
import { faultNamed } from '../../../chaos/harness/faults/faults.js';
import { startCluster, type TestCluster } from '../../../chaos/harness/servers/redis-cluster.js';
import { eventually } from '../../../support/eventually.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';

/**
 * The lease outlasts every limit, so the test fails if a caller has to wait for its end. With a longer `wait`, the
 * manual would allow 25 s for a lost wake-up.
 */
const TERMS = { ttl: 30_000, wait: 60_000, backendWait: HANG_TIMEOUT_MS };
/** The longest delay after a lost wake-up, plus time for one wake-up and one attempt. */
const FREE_MS = 2_000 + 100;
/** Without a wake-up, a process sleeps for at least a second. Getting the lock sooner shows that it was woken. */
const WOKEN_MS = 900 + 100;
/** How long logging an outage may take: about twice what a waiter needs to probe its connections and redial. */
const LOGGED_MS = 15_000;

describe('if the Cluster node that would wake a process', () => {
  let cluster: TestCluster;
  let holder: NestContext;
  let waiter: NestContext;
  let keys = 0;

  beforeAll(async () => {
    cluster = await startCluster();
  });

  // Each test gets new apps, so that an outage logged in one test cannot satisfy the next test.
  beforeEach(async () => {
    [holder, waiter] = await Promise.all([open(), open()]);
  });

  const open = (): Promise<NestContext> =>
    startContext({
      lock: { connection: cluster.connection, keyPrefix: 'lock:', shutdownGrace: 0, commandTimeout: 1_500 },
    });
  it('is still unknown when the app closes, no outage is logged', async () => {
    for (const node of cluster.nodes) node.freeze();
    const { app, log, locks } = await open();
    const inspecting = locks.inspect('key').catch(() => undefined);
    const closing = app.close();
    for (const node of cluster.nodes) node.resume();
    await Promise.all([inspecting, closing]);

    expect(log.at('warn', 'error')).toEqual([]);
  });

  /** Opens an app without the slot query that an idle process sends every 10 s, which could find a frozen node too. */
  const openWithoutPeriodicChecks = async (): Promise<NestContext> => {
    const { setInterval } = globalThis;
    const spy = jest.spyOn(globalThis, 'setInterval').mockImplementation((_, ms) => setInterval(() => undefined, ms));
    try {
      const context = await open();
      expect(spy).toHaveBeenCalled();
      return context;
    } finally {
      spy.mockRestore();
    }
  };

  /** Returns a new key on a master that `isRight` accepts. */
  const keyOf = async (isRight: (master: RedisServer) => boolean): Promise<string> => {
    for (;;) {
      const key = `key-${(keys += 1)}`;
      if (isRight(await cluster.ownerOf(`lock:${key}`))) return key;
    }
  };
  /** Waits until the process listens on another node than `struck`, and returns that node. */
  const inboxBeside = async (struck?: RedisServer, channels = '*inbox*'): Promise<RedisServer> => {
    const nodes = cluster.nodes.filter((node) => node !== struck && node.state === 'running');
    const found = await eventually(async () => {
      const inboxes = await Promise.all(nodes.map((node) => node.command('PUBSUB', 'CHANNELS', channels)));
      return nodes.find((_, index) => (inboxes[index] as string[]).length > 0);
    }, HANG_TIMEOUT_MS);
    return found as RedisServer;
  };
  /** Releases a lock after `meanwhile`. The waiting process has to get it within `limit`. */
  const handOver = async (key: string, limit: number, meanwhile: () => unknown): Promise<void> => {
    const lock = await holder.locks.acquire(key, TERMS);
    const next = waiter.locks.acquire(key, TERMS);
    await eventually(async () => (await holder.locks.inspect(key))?.waitingProcesses === 1, HANG_TIMEOUT_MS);
    await meanwhile();
    await lock.release();
    const free = performance.now();
    await (await next).release();
    expect(performance.now() - free).toBeLessThan(limit);
  };
  /** Keeps a caller waiting for a taken key until its process logs this text. */
  const waitUntilLogged = async (key: string, text: string): Promise<void> => {
    const begin = performance.now();
    const isLogged = (): boolean => waiter.log.at('warn').some((line) => line.includes(text));
    while (!isLogged() && performance.now() < begin + LOGGED_MS)
      await waiter.locks.acquire(key, { ...TERMS, wait: 200 }).catch(() => undefined);
    expect(waiter.log.at('warn')).toContainEqual(expect.stringContaining(text));
  };
  const openSubscriber = async (): Promise<RedisServer> => {
    let node: RedisServer | undefined;
    // Finds the node of the main subscriber by its `news` channel, which connections that only receive grants lack.
    const find = async (): Promise<unknown> => (node = await inboxBeside(undefined, '*inbox*news'));
    await handOver(await keyOf(() => true), HANG_TIMEOUT_MS, find);
    return node as RedisServer;
  };

  it.each(['killed', 'frozen'])(
    'is %s, the lock is taken within two seconds, another node sends the next wake-ups, and the log names the node',
    async (name) => {
      const struck = await openSubscriber();
      const key = await keyOf((master) => master !== struck);
      // With full coverage required, all masters would refuse commands while one of them is replaced.
      for (const node of cluster.nodes) await node.command('CONFIG', 'SET', 'cluster-require-full-coverage', 'no');
      let end: unknown;
      await handOver(key, FREE_MS, async () => {
        end = await faultNamed(name).begin({ topology: cluster, server: struck, scaled: (ms) => ms });
      });
      await handOver(key, WOKEN_MS, () => inboxBeside(struck));
      const outage = `connection to Redis failed: node ${struck.host}:${struck.port}: `;
      const lock = await holder.locks.acquire(key, TERMS);
      await waitUntilLogged(key, outage);
      await lock.release();
      await (end as () => Promise<void>)();
      await cluster.untilSettled();
    },
  );

  it('is frozen and gets no commands, a waiting process notices that through its subscriber', async () => {
    // Close the other apps: they share Nest's logger with the waiter, and could log the frozen node too.
    await Promise.all([holder.app.close(), waiter.app.close()]);
    waiter = await openWithoutPeriodicChecks();
    // Opening a connection also checks the subscriber, which would reveal the fault. So connect to all masters now.
    const takenKeys = new Map<RedisServer, string>();
    for (const tag of ['{a}', '{b}', '{c}']) {
      const master = await cluster.ownerOf(`lock:${tag}`);
      await master.command('SET', `lock:${tag}`, 'a program', 'PX', HANG_TIMEOUT_MS);
      await expect(waiter.locks.acquire(tag, { ...TERMS, wait: 200 })).rejects.toThrow();
      takenKeys.set(master, tag);
    }
    const struck = await inboxBeside(undefined, '*inbox*news');
    const [, key = ''] = [...takenKeys].find(([master]) => master !== struck) ?? [];
    // This wait gives the process time to finish the handshake of its inbox.
    await expect(waiter.locks.acquire(key, { ...TERMS, wait: 2_000 })).rejects.toThrow();
    for (const node of cluster.nodes) await node.command('CONFIG', 'SET', 'cluster-require-full-coverage', 'no');

    const end = await faultNamed('frozen').begin({ topology: cluster, server: struck, scaled: (ms) => ms });
    try {
      await waitUntilLogged(key, `connection to Redis failed: node ${struck.host}:${struck.port}: `);
    } finally {
      await (end as () => Promise<void>)();
      await cluster.untilSettled();
    }
  });

  it('becomes a replica that still replies, the new master sends the wake-ups', async () => {
    const struck = await openSubscriber();
    const key = await keyOf((master) => master === struck);
    await handOver(key, GRACE_MS + WOKEN_MS, () => cluster.replace(struck));
    await handOver(key, WOKEN_MS, () => inboxBeside(struck));
  });
});
