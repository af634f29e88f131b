import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { blockEventLoop } from '../support/block-event-loop.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { startRelay } from '../support/relay.js';
import { follow } from '../support/until-followed.js';
import { rejection } from '../support/watch.js';

const COMMAND_TIMEOUT = 2_000;
/** How long WAIT may block the connection. */
const WAIT_MS = 500;
/** While replicas are missing, WAIT gets its full timeout once per this interval. Other WAITs get a tenth of it. */
const FULL_WAIT_INTERVAL_MS = 2_000;

describe('a store with minReplicas', () => {
  let master: RedisServer;
  let replica: RedisServer;
  let proxy: FaultProxy;
  let store: RedisStore;

  const open = (minReplicas = 1): void => {
    store = makeRedisStore({ clients: clientsLike(proxy.url), commandTimeout: COMMAND_TIMEOUT, minReplicas });
  };
  const acquire = (key: string) => store.acquire({ key, value: `mine ${key}`, ttl: 60_000, tokens: 1 });
  const acquireOrQueue = (key: string) =>
    store.acquireOrQueue({ key, value: `mine ${key}`, ttl: 60_000, tokens: 1, nextPollInMs: undefined });

  const tooFew = (required = 1, found = 0) => ({
    name: 'StoreFailure',
    transient: true,
    applied: 'unknown',
    message: `the lock reached ${found} of the ${required} replicas that minReplicas requires`,
  });

  beforeAll(async () => {
    [master, replica] = await Promise.all([startRedis({ args: ['--repl-diskless-sync-delay', '0'] }), startRedis()]);
    await follow(replica, master);
    proxy = await startFaultProxy(master.port);
  });
  beforeEach(() => open());
  afterEach(async () => {
    replica.resume();
    proxy.refuse(undefined);
    await store.close();
    await master.command('FLUSHALL');
  });

  it('only returns locks that have reached the replica: by acquire(), by acquireOrQueue(), and many at once', async () => {
    expect(await acquire('a')).toMatchObject({ status: 'acquired' });
    expect(await acquireOrQueue('b')).toMatchObject({ status: 'acquired' });
    const many = Array.from({ length: 300 }, (_, index) => `many-${index}`);
    expect(new Set((await Promise.all(many.map(acquire))).map(({ status }) => status))).toEqual(new Set(['acquired']));
    // The replica has the locks already, because the master has waited for it.
    for (const key of ['a', 'b', ...many.slice(-1)]) expect(await replica.command('EXISTS', `lock:${key}`)).toBe(1);
  });

  it('sends one WAIT for all locks of one tick', async () => {
    await acquire('warm');
    const waits: string[] = [];
    const stop = proxy.onCommand('', (command) => (/\bwait\b/iu.test(command) ? waits.push(command) : undefined));
    await Promise.all(Array.from({ length: 101 }, (_, index) => acquire(`batch-${index}`)));
    stop();
    expect(waits).toHaveLength(1);
  });

  it('fails if too few replicas have a lock, says how many have it, and leaves the key for the clean-up', async () => {
    replica.freeze();
    const all = [acquire('a'), acquireOrQueue('b'), acquire('c')];
    for (const each of all) expect(await rejection(each)).toMatchObject(tooFew());
    expect(await master.command('EXISTS', 'lock:a', 'lock:b', 'lock:c')).toBe(3);
    replica.resume();
    await eventually(() => acquire('a').then(({ status }) => status === 'acquired'));
    await store.close();
    open(3);
    expect(await rejection(acquire('a'))).toMatchObject(tooFew(3, 1));
  });

  it('does not wait the full time for each acquire while replicas are missing', async () => {
    await acquire('held');
    replica.freeze();
    const waits: number[] = [];
    for (const ms of [WAIT_MS, WAIT_MS / 10]) {
      const command = `\r\nwait\r\n$1\r\n1\r\n$${String(ms).length}\r\n${ms}\r\n`;
      cleanUp(proxy.onCommand(command, () => waits.push(ms)));
    }
    const begin = performance.now();
    for (const key of ['a', 'b', 'c', 'd', 'e']) expect(await rejection(acquire(key))).toMatchObject(tooFew());
    const intervals = Math.ceil((performance.now() - begin - WAIT_MS) / FULL_WAIT_INTERVAL_MS);
    expect(waits).toHaveLength(5);
    expect(waits[0]).toBe(WAIT_MS);
    expect(waits.filter((ms) => ms === WAIT_MS).length).toBeLessThanOrEqual(intervals);
    expect(performance.now() - begin).toBeGreaterThan(WAIT_MS);
    expect(await store.renew('held', 'mine held', 60_000)).toBe('renewed');
  });

  it('has at most one WAIT in flight, so a renewal does not queue behind a WAIT for each attempt', async () => {
    await acquire('held');
    replica.freeze();
    let waits = 0;
    cleanUp(proxy.onCommand('\r\nwait\r\n', () => (waits += 1)));

    const attempts = [];
    for (let index = 0; index < 50; index += 1) {
      attempts.push(rejection(acquire(`key-${index}`)));
      await nextTurn();
    }
    expect(await store.renew('held', 'mine held', 60_000)).toBe('renewed');

    for (const failure of await Promise.all(attempts)) expect(failure).toMatchObject(tooFew());
    expect(waits).toBe(2);
  });

  it.each([
    ['a stall', () => blockEventLoop(WAIT_MS)],
    ['network latency', () => proxy.delay(WAIT_MS / 2)],
  ])('shortens WAIT while the replica is gone, also if %s has delayed the last lock', async (_, delay) => {
    await store.inspect('connects');
    const delayed = acquire('delayed');
    delay();
    await delayed;
    proxy.delay(0);

    replica.freeze();
    let fullWaits = 0;
    cleanUp(proxy.onCommand(`\r\nwait\r\n$1\r\n1\r\n$3\r\n${WAIT_MS}\r\n`, () => (fullWaits += 1)));
    for (const key of ['a', 'b']) await rejection(acquire(key));
    expect(fullWaits).toBe(1);
  });

  it('judges each lock by the WAIT that follows it, and not by an earlier or a later one', async () => {
    await acquire('warm');
    // The replica confirms the first lock, and is gone before the master gets the second one.
    const stop = proxy.onCommand('lock:second', () => replica.freeze());
    cleanUp(stop);
    const replies = new Checkpoint();
    const hasWaited = proxy.passed('\r\nwait\r\n');
    proxy.holdReplies(replies);
    const first = acquire('first');
    await hasWaited;
    await eventually(async () => /blocked_clients:0/u.test(String(await master.command('INFO', 'clients'))));

    const second = rejection(acquire('second'));
    await eventually(async () => (await master.command('EXISTS', 'lock:second')) === 1);
    replies.open();
    expect(await first).toMatchObject({ status: 'acquired' });
    expect(await second).toMatchObject(tooFew());
  });

  it('does not need the replica for a taken lock, a renewal or a release', async () => {
    await acquire('a');
    replica.freeze();
    expect(await store.acquire({ key: 'a', value: 'theirs', ttl: 60_000, tokens: 1 })).toMatchObject({
      status: 'taken',
    });
    expect(await store.renew('a', 'mine a', 60_000)).toBe('renewed');
    expect(await store.release('a', 'mine a', 0)).toBe('released');
  });

  it('does not trust a reply to WAIT from another connection than that of the acquire', async () => {
    await acquire('a');
    replica.freeze();
    const lost = rejection(acquire('b'));
    await eventually(async () => (await master.command('EXISTS', 'lock:b')) === 1);
    // After the cut, the store resends WAIT on a new connection. That one has no writes, so WAIT proves nothing.
    proxy.cut();
    replica.resume();
    expect(await lost).toMatchObject({ transient: true, applied: 'unknown' });
  });

  it('sends WAIT again after a script that the server had forgotten', async () => {
    await acquire('a');
    await master.command('SCRIPT', 'FLUSH');
    replica.freeze();
    expect(await rejection(acquire('b'))).toMatchObject(tooFew());
    replica.resume();
    await master.command('SCRIPT', 'FLUSH');
    expect(await acquire('c')).toMatchObject({ status: 'acquired' });
    expect(await replica.command('EXISTS', 'lock:c')).toBe(1);
  });

  it.each([
    ["ERR unknown command 'wait', with args beginning with: '1' '500'", false],
    ['LOADING Redis is loading the dataset in memory', true],
  ])('names WAIT in its error if the server replies %s', async (error, transient) => {
    proxy.refuse(error, 'wait');
    expect(await rejection(acquire('a'))).toMatchObject({
      transient,
      applied: 'unknown',
      message: expect.stringMatching(/^minReplicas needs WAIT, which failed: /),
    });
  });
});

it('a store with minReplicas acquires locks as soon as a distant replica is back', async () => {
  const [master, replica] = await Promise.all([
    startRedis({ args: ['--repl-diskless-sync-delay', '0'] }),
    startRedis(),
  ]);
  // Raise `hz`. Redis only notices a WAIT timeout in its periodic timer, so by default up to 100 ms late.
  await master.command('CONFIG', 'SET', 'hz', 500);
  await replica.command('REPLICAOF', '127.0.0.1', await startRelay(master.port, { roundTripMs: WAIT_MS / 5 }));
  const store = makeRedisStore({ clients: clientsLike(master.url), commandTimeout: COMMAND_TIMEOUT, minReplicas: 1 });
  const acquire = (key: string) => store.acquire({ key, value: 'mine', ttl: 60_000, tokens: 1 });

  await eventually(() => acquire('before'));
  replica.freeze();
  await rejection(acquire('during'));
  replica.resume();
  expect(await acquire('after')).toMatchObject({ status: 'acquired' });
});
