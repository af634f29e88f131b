import { beforeEach, describe, expect, it } from '@jest/globals';
import { broken, silence } from '../../../support/tapped-store.js';
import { testEngine, twoProcesses, type TestEngine } from '../../../support/test-engine.js';
import { rejection, watch } from '../../../support/watch.js';

const TTL = 3_000;
const aboutB = { key: 'b', message: expect.stringMatching(/^Lock "b" /u) };

describe('a lock on several keys', () => {
  let world: TestEngine;

  const holders = async (...keys: string[]): Promise<unknown[]> =>
    Promise.all(keys.map(async (key) => (await world.store.inner.inspect(key))?.value ?? null));
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => world.clock.setTimer(ms, resolve));
  const time = async (ms: number): Promise<void> => {
    await world.clock.advance(ms);
    await world.clock.settle();
  };

  beforeEach(() => {
    world = testEngine();
  });

  it.each([0, 5_000])('holds none of them if one stays taken, and the error names it (wait: %d)', async (wait) => {
    await world.occupy('b');
    const lock = watch(world.acquire(['a', 'b', 'c'], { wait }));
    await time(wait || 100);
    expect(lock.error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED', key: 'b', waitedMs: wait });
    expect(await holders('a', 'b', 'c')).toEqual([null, 'foreign', null]);
    expect(world.clock.pending).toBe(0);
  });

  it('is lost as soon as one of them is, and the error names that one', async () => {
    const lock = await world.acquire(['a', 'b', 'c'], { ttl: TTL });
    await world.store.inner.forceRelease('b');
    await world.clock.advance(TTL / 3);
    expect(lock.isHeld).toBe(false);
    expect(lock.signal.reason).toMatchObject({ ...aboutB, code: 'LOCK_LOST', reason: 'expired' });
    expect(world.losses).toEqual([lock.signal.reason]);
    expect(await lock.release()).toBe('expired');
    expect(await holders('a', 'b', 'c')).toEqual([null, null, null]);
  });

  it('names the key that could not be extended or released', async () => {
    const lock = await world.acquire(['a', 'b', 'c'], { ttl: TTL });
    for (const method of ['renew', 'release'] as const)
      world.store.intercept(method, ({ key }, run) => (key === 'b' ? Promise.reject(broken()) : run()));
    expect(await rejection(lock.extend())).toMatchObject({ ...aboutB, code: 'LOCK_BACKEND' });
    expect(await rejection(lock.release())).toMatchObject({ ...aboutB, code: 'LOCK_BACKEND' });
  });

  it('holds no key while it waits for another one, and gets all as soon as that is free', async () => {
    const b = await world.acquire('b');
    const set = watch(world.acquire(['a', 'b']));
    for (let times = 0; times < 50; times += 1) {
      await time(20);
      await (await world.acquire('a', { wait: 0 })).release();
    }
    expect(set.state).toBe('pending');
    await b.release();
    await time(0);
    expect(set.value?.keys).toEqual(['a', 'b']);
  });

  it('stays in front of later callers when it moves on to the next key', async () => {
    const [a, b] = [await world.acquire('a'), await world.acquire('b')];
    const order: string[] = [];
    const join = (name: string, keys: readonly [string, ...string[]]): void =>
      void world.acquire(keys, { wait: Infinity }).then(async (lock) => {
        order.push(name);
        await sleep(10);
        await lock.release();
      });
    join('set', ['a', 'b']);
    await time(10);
    for (const name of ['first', 'second', 'third']) join(name, ['b']);
    await time(10);
    await a.release();
    await time(10);
    await b.release();
    await time(200);
    expect(order).toEqual(['first', 'set', 'second', 'third']);
  });

  it('fails with LockNotAcquiredError, not LockBackendError, if its time ends while it moves on to the taken key', async () => {
    await world.occupy('b');
    world.store.intercept('acquire', async (_, run) => {
      await sleep(60);
      return run();
    });
    const set = watch(world.acquire(['a', 'b'], { wait: 100 }));
    await time(100);
    expect(set.error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED', key: 'b', waitedMs: 100 });
  });
});

it('a signal ends the wait for several keys, even while it requests their common fencing token', async () => {
  const { clock, store, acquire } = testEngine();
  // The caller requests that token with `renewQuantum`, after it has acquired all keys. Leave it unanswered.
  store.intercept('renewQuantum', silence);
  const controller = new AbortController();
  const lock = watch(acquire(['a', 'b'], { wait: 5_000, signal: controller.signal }));
  await clock.advance(100);
  expect(lock.state).toBe('pending');
  controller.abort('given up');
  await clock.settle();
  expect(lock.error).toBe('given up');
});

it('a failed request for the common fencing token is retried, and the caller gets the lock', async () => {
  const { store, acquire } = testEngine();
  let failures = 0;
  store.intercept('renewQuantum', (_, run) => ((failures += 1) === 1 ? Promise.reject(broken()) : run()));
  expect(await acquire(['a', 'b'])).toMatchObject({ isHeld: true });
  expect(failures).toBe(2);
});

it.each([
  [0, 'LOCK_BACKEND', 'it waits for one commandTimeout'],
  [100, 'LOCK_NOT_ACQUIRED', 'its first try also gets a whole commandTimeout'],
])('if the request for the fencing token gets no reply, a caller with wait: %d gets %s: %s', async (wait, code) => {
  const { clock, store, acquire } = testEngine();
  store.intercept('renewQuantum', silence);
  const lock = watch(acquire(['a', 'b'], { wait }));
  await clock.advance(store.commandTimeout);
  await clock.settle();
  expect(lock.error).toMatchObject({ code, key: 'a' });
});

it.each([
  ['one server', true],
  ['several servers', false],
])('of two callers that try once at the same moment, one gets all keys: %s', async (_, isOneServer) => {
  const [one, other] = twoProcesses();
  const refuse = () => Promise.reject(broken({ transient: false }));
  if (!isOneServer) for (const { store } of [one, other]) store.intercept('reserve', refuse);
  const { clock } = one;
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve));
  /** Delays a process's acquire command for each key by the given ms. Each reply takes another 10 ms. */
  const delay = ({ store }: TestEngine, delays: Readonly<Record<string, number>>): void =>
    store.intercept('acquire', async ({ key }, run) => {
      await sleep(delays[key] ?? 0);
      const reply = await run();
      await sleep(10);
      return reply;
    });
  delay(one, { a: 1, b: 3 });
  delay(other, { a: 2, b: 2 });
  const locks = [one, other].map((process) => watch(process.acquire(['a', 'b'], { wait: 0 })));
  await clock.advance(100);
  expect(locks.map(({ state }) => state).sort()).toEqual(['fulfilled', 'rejected']);
});

it.each([0, 10_000])('a failed attempt does not block others from its free key, with wait: %d', async (wait) => {
  const [one, other] = twoProcesses();
  const { clock } = one;
  await one.occupy('b');
  for (const method of ['acquire', 'acquireOrQueue'] as const)
    one.store.intercept(method, async (_, run) => {
      const reply = await run();
      await new Promise<void>((resolve) => clock.setTimer(10, resolve));
      return reply;
    });
  const set = watch(one.acquire(['a', 'b'], { wait }));
  for (let times = 0; times < 50; times += 1) {
    await clock.advance(1);
    await (await other.acquire('a', { wait: 0 })).release();
  }
  expect(set.state).toBe(wait === 0 ? 'rejected' : 'pending');
});
