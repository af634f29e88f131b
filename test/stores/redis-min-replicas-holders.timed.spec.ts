// What `minReplicas` means for tickets, for keys in constant use, and for holders while the replica is missing.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { QUANTUM_MS } from '../../lib/api/constants.js';
import type { Lock } from '../../lib/api/interfaces/lock.interface.js';
import { cleanUp } from '../support/clean-up.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startContext } from '../support/nest-context.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { follow } from '../support/until-followed.js';
import { rejection } from '../support/watch.js';

const WAIT = '\r\nwait\r\n';
const TOO_FEW = { transient: true, applied: 'unknown', message: expect.stringContaining('0 of the 1 replicas') };
/** A quarter of this timeout outlasts `SHORT_TTL` many times. */
const LONG_COMMAND_TIMEOUT = 60_000;
const SHORT_TTL = 1_000;
const ONE_TRY = { wait: 0, backendWait: 0 };

let master: RedisServer;
let replica: RedisServer;
let proxy: FaultProxy;

beforeAll(async () => {
  [master, replica] = await Promise.all([startRedis({ args: ['--repl-diskless-sync-delay', '0'] }), startRedis()]);
  await follow(replica, master);
  proxy = await startFaultProxy(master.port);
});
afterEach(async () => {
  replica.resume();
  await master.command('CONFIG', 'SET', 'hz', 10);
  await master.command('FLUSHALL');
});

async function startLocks(commandTimeout = 2_000) {
  const lock = { connection: proxy.url, keyPrefix: 'lock:', minReplicas: 1, commandTimeout };
  return (await startContext({ lock })).locks;
}

async function storeWithLock(ttl: number, commandTimeout = 2_000) {
  const store = makeRedisStore({ clients: clientsLike(proxy.url), commandTimeout, minReplicas: 1 });
  const acquire = (key: string) => store.acquire({ key, value: 'mine', ttl: 600_000, tokens: 1 });
  await store.acquire({ key: 'a', value: 'mine', ttl, tokens: 1 });
  return { store, acquire };
}

describe('a ticket', () => {
  it.each([
    ['only', '10m', 1],
    ['first', '30s', 1],
    ['second', '30s', 2],
  ] as const)('stays valid if the replica misses the %s command of its redemption', async (_, duration, missed) => {
    const locks = await startLocks();
    const ticket = await (await locks.acquire('a')).handOff(duration);
    const [value, left] = [await master.command('GET', 'lock:a'), Number(await master.command('PTTL', 'lock:a'))];

    let commands = 0;
    const stop = proxy.onCommand('lock:a\r\n', () => {
      commands += 1;
      if (commands === missed) replica.freeze();
    });
    const failure = await rejection(locks.acquire('a', { ticket, ttl: '1m', ...ONE_TRY }));
    stop();
    expect(failure).toMatchObject({ code: 'LOCK_BACKEND' });

    await eventually(async () => (await master.command('GET', 'lock:a')) === value);
    expect(await master.command('PTTL', 'lock:a')).toBeLessThan(left + 1_000);
    replica.resume();
    const lock = await locks.acquire('a', { ticket, wait: 0 });
    expect(await replica.command('GET', 'lock:a')).not.toBe(value);
    expect(await lock.release()).toBe('released');
  });

  it.each([{ minTtl: 0 }, { minTtl: 1 }, { maxTtl: 30_000 }])('is written without the replica: %j', async (change) => {
    const { store } = await storeWithLock(60_000);
    replica.freeze();
    expect(await store.replace('a', 'mine', 'ticket', change)).toMatchObject({ status: 'replaced' });
  });
});

describe('fencing tokens', () => {
  it.each([
    ['the next quantum', { tokens: 8, lookaheadMs: 0 }],
    ['a lock on several keys', { tokens: 1, lookaheadMs: -1, minToken: 1 }],
  ])('for %s need the replica', async (_, terms) => {
    const { store } = await storeWithLock(60_000);
    const request = { key: 'a', value: 'mine', ttl: 60_000, ...terms };
    expect(await store.renewQuantum(request)).toMatchObject({ status: 'kept' });

    replica.freeze();
    expect(await rejection(store.renewQuantum(request))).toMatchObject(TOO_FEW);
    expect(await store.renewQuantum({ ...request, value: 'theirs' })).toEqual({ status: 'stolen' });
  });

  it('run out for a key that passes from one caller to the next', async () => {
    const locks = await startLocks();
    const holder = await locks.acquire('a');
    const next = rejection(locks.acquire('a', { wait: '1m', backendWait: 0 }));
    replica.freeze();
    await sleep(QUANTUM_MS * 2);

    await holder.release();
    expect(await next).toMatchObject({ code: 'LOCK_BACKEND' });
  });

  it('run out for new readers, and the reader that has the lease keeps it', async () => {
    const locks = await startLocks();
    const reader = await locks.acquire('a', { shared: true });
    replica.freeze();
    await sleep(QUANTUM_MS * 2);

    const failure = await rejection(locks.acquire('a', { shared: true, wait: '1m', backendWait: 0 }));
    expect(failure).toMatchObject({ code: 'LOCK_BACKEND' });
    await reader.extend();
    expect(await reader.release()).toBe('released');
  });
});

describe('while the replica is missing', () => {
  /** Keeps the connection in a `WAIT` until the test ends. */
  function attemptConstantly(locks: Awaited<ReturnType<typeof startLocks>>): void {
    let isOver = false;
    const attempt = (key: string): void => {
      if (!isOver) locks.acquire(key, { ttl: '10m', ...ONE_TRY }).catch(() => attempt(key));
    };
    cleanUp(() => (isOver = true));
    for (const key of ['x', 'y']) attempt(key);
  }

  it('a holder keeps a lease that is shorter than the command timeout', async () => {
    const locks = await startLocks(LONG_COMMAND_TIMEOUT);
    const lock = await locks.acquire('a', { ttl: SHORT_TTL });
    replica.freeze();
    attemptConstantly(locks);

    await sleep(SHORT_TTL * 3);
    expect(lock.signal.reason).toBeUndefined();
    await lock.release();
  });

  it('a holder keeps a lease that extend() shortens just before an attempt', async () => {
    const locks = await startLocks(LONG_COMMAND_TIMEOUT);
    const lock = await locks.acquire('a', { ttl: '10m' });
    replica.freeze();
    const extended = lock.extend(SHORT_TTL);
    attemptConstantly(locks);
    await extended;

    await sleep(SHORT_TTL * 2);
    expect(lock.signal.reason).toBeUndefined();
    await lock.release();
  });

  it.each([
    ['handOff()', {}, (lock: Lock) => lock.handOff(SHORT_TTL)],
    ['extend() during minHold', { minHold: '1m' }, (lock: Lock) => lock.extend(SHORT_TTL)],
  ] as const)('%s may shorten a lease while a longer WAIT is in flight', async (_, options, shorten) => {
    const locks = await startLocks(SHORT_TTL * 8);
    const lock = await locks.acquire('a', { ttl: '10m', ...options });
    replica.freeze();
    const waiting = proxy.passed(WAIT);
    attemptConstantly(locks);
    await waiting;

    await shorten(lock);
    await sleep(SHORT_TTL * 4);
    expect(lock.signal.reason).toBeUndefined();
    await lock.release();
  });

  it('an idle server ends WAIT in time for a short lease, and does not wait for its own timer', async () => {
    const { acquire } = await storeWithLock(SHORT_TTL, LONG_COMMAND_TIMEOUT);
    await master.command('CONFIG', 'SET', 'hz', 1);
    replica.freeze();
    // Without help, the first WAIT ends with a run of the server's timer, and the second one with the next run.
    const begin = performance.now();
    for (const key of ['b', 'c']) await rejection(acquire(key));
    expect(performance.now() - begin).toBeLessThan(SHORT_TTL);
  });
});

it('WAIT gets its full timeout again once a short lease has ended', async () => {
  const { acquire } = await storeWithLock(SHORT_TTL);
  await eventually(async () => (await master.command('EXISTS', 'lock:a')) === 0);

  const waits: string[] = [];
  cleanUp(proxy.onCommand(WAIT, (command) => waits.push(command)));
  await eventually(async () => {
    await acquire('b');
    return waits.at(-1)?.endsWith('\r\n500\r\n');
  });
});
