import { beforeAll, describe, expect, it } from '@jest/globals';
import { LockBackendError, type Lock, type RedisLockModuleOptions, type RedisLockService } from 'nestjs-redis-lock';
import {
  startIndependentServers,
  type IndependentServers,
} from '../../../chaos/harness/servers/independent-servers.js';
import { cleanUp } from '../../../support/clean-up.js';
import { startFaultProxy, type FaultProxy } from '../../../support/fault-proxy.js';
import { startContext } from '../../../support/nest-context.js';
import { TEST_LIMIT_MS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import { rejection } from '../../../support/watch.js';

/** The one-way latency between two availability zones. */
const ZONE_MS = 15;
const ROUNDS = 4;
const PREFIX = 'lock:';

interface Replica {
  readonly locks: RedisLockService;
  readonly proxies: readonly FaultProxy[];
}

/** Starts apps that each have one nearby server, and reach the other servers `ZONE_MS` later. */
async function startReplicas(
  servers: IndependentServers,
  count: number,
  options: RedisLockModuleOptions = {},
): Promise<Replica[]> {
  const replicas: Replica[] = [];
  for (let index = 0; index < count; index += 1) {
    const proxies = await Promise.all(servers.connection.map((url) => startFaultProxy(Number(new URL(url).port))));
    const connection = proxies.map(({ url }) => url);
    const { locks } = await startContext({ lock: { connection, keyPrefix: PREFIX, shutdownGrace: 0, ...options } });
    await locks.withLock(uniqueKey('warm-up'), () => undefined);

    for (const [zone, proxy] of proxies.entries()) proxy.delay(zone === index % proxies.length ? 0 : ZONE_MS);
    // Closing an app waits for its servers, so they have to be reachable again by then.
    cleanUp(() => proxies.forEach(heal));
    replicas.push({ locks, proxies });
  }
  return replicas;
}

function heal(proxy: FaultProxy): void {
  proxy.delay(0);
  proxy.refuse(undefined);
  proxy.set('forward');
  proxy.cut();
}

/** All replicas call at the same moment, several times. Exactly one gets the lock, and the others get `code`. */
async function expectOneWinner(
  replicas: readonly Replica[],
  acquire: (locks: RedisLockService, key: string) => Promise<Lock>,
  code = 'LOCK_NOT_ACQUIRED',
): Promise<void> {
  for (let round = 0; round < ROUNDS; round += 1) {
    const key = uniqueKey('job');
    const results = await Promise.allSettled(replicas.map(({ locks }) => acquire(locks, key)));

    const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as unknown] : []));
    expect(errors).toEqual(replicas.slice(1).map(() => expect.objectContaining({ code })));
    for (const result of results) if (result.status === 'fulfilled') await result.value.release();
  }
}

const tryOnce = (locks: RedisLockService, key: string): Promise<Lock> => locks.acquire(key, { wait: 0 });

describe.each([3, 5])('callers that try a lock once on %d independent servers', (size) => {
  const majority = Math.ceil(size / 2);
  let servers: IndependentServers;

  /** Stores the nth value on the nth server. */
  const store = async (key: string, values: readonly string[]): Promise<void> => {
    for (const [index, value] of values.entries())
      await servers.nodes[index]?.command('SET', PREFIX + key, value, 'PX', 600_000);
  };

  beforeAll(async () => {
    servers = await startIndependentServers(size);
  });

  it('have exactly one winner', async () => {
    const replicas = await startReplicas(servers, size);
    await expectOneWinner(replicas, tryOnce);
    await expectOneWinner(replicas, (locks, key) => locks.acquire([`${key}:a`, `${key}:b`], { wait: 0 }));
  });

  it('have exactly one winner among twenty', async () => {
    await expectOneWinner(await startReplicas(servers, 20), tryOnce);
  });

  it('have exactly one winner with maxWaiters: 0', async () => {
    const replicas = await startReplicas(servers, size, { maxWaiters: 0 });
    await expectOneWinner(replicas, (locks, key) => locks.acquire(key), 'LOCK_QUEUE_FULL');
    await expectOneWinner(replicas, (locks, key) => locks.acquire([`${key}:a`, `${key}:b`]), 'LOCK_QUEUE_FULL');
  });

  it.each([
    ['silent', (proxy: FaultProxy) => proxy.set('black-hole')],
    ['slow', (proxy: FaultProxy) => proxy.delay(200)],
    ['failing', (proxy: FaultProxy) => proxy.refuse('LOADING Redis is loading the dataset in memory')],
  ])('have exactly one winner while a minority of the servers is %s', async (_, disturb) => {
    const replicas = await startReplicas(servers, size, { commandTimeout: 3_000 });
    for (const { proxies } of replicas) proxies.slice(majority).forEach(disturb);

    await expectOneWinner(replicas, tryOnce);
  });

  it('are refused after one attempt if a bare majority has the same holder', async () => {
    const [{ locks, proxies }] = (await startReplicas(servers, 1)) as [Replica];
    const key = uniqueKey('held');
    await store(
      key,
      Array.from({ length: majority }, () => 'holder'),
    );
    // The servers where the key is free reply last, so the app cannot decide before the holder's servers reply.
    for (const [index, proxy] of proxies.entries()) proxy.delay(index < majority ? 0 : 200);
    let commands = 0;
    proxies[0]?.onCommand(key, () => (commands += 1));

    expect(await locks.tryAcquire(key)).toBeNull();
    expect(commands).toBe(1);
  });

  it('do not wait for a silent server if the bare majority of the holder includes it', async () => {
    // No command times out during the test, so a call that waits for the silent server never settles.
    const commandTimeout = 2 * TEST_LIMIT_MS;
    const [{ locks, proxies }] = (await startReplicas(servers, 1, { commandTimeout })) as [Replica];
    const key = uniqueKey('held');
    await store(
      key,
      Array.from({ length: majority }, () => 'holder'),
    );
    proxies[0]?.set('black-hole');

    expect(await locks.tryAcquire(key)).toBeNull();
  });

  it.each([
    [{ wait: 0 }, {}],
    [{ wait: Infinity }, { maxWaiters: 0 }],
  ])(
    'are not rejected as "taken" if the attempts of dead processes block the key: %j %j',
    async (options, moduleOptions) => {
      const [{ locks }] = (await startReplicas(servers, 1, { commandTimeout: 1_000, ...moduleOptions })) as [Replica];
      const key = uniqueKey('blocked');
      await store(
        key,
        Array.from({ length: size }, (_, index) => `dead ${index}`),
      );

      const error: unknown = await rejection(locks.acquire(key, options));

      expect(error).toBeInstanceOf(LockBackendError);
      expect(error).toMatchObject({ message: expect.stringContaining('none of them got a majority') });
    },
  );
});
