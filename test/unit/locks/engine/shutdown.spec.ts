// Who keeps a key and who gets a turn during a shutdown. test/app/nest/module/shutdown.spec.ts has whole apps.
import { beforeEach, describe, expect, it } from '@jest/globals';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../lib/locks/engine/scope/async-scope.js';
import { READERS } from '../../../../lib/locks/engine/store/permits.js';
import { testEngine, twoProcesses, lowerCaseOf, type TestEngine } from '../../../support/test-engine.js';
import { watch } from '../../../support/watch.js';
import { FakeTransaction } from './calls/transactions/fake-transactions.js';

const TTL = 3_000;
const GRACE = 10_000;

type Keys = Parameters<TestEngine['acquire']>[0];

let one: TestEngine;
let other: TestEngine;

beforeEach(() => {
  [one, other] = twoProcesses({ shutdownGrace: GRACE, otherSpellingsOf: lowerCaseOf });
});

const sleep = (ms: number): Promise<void> => new Promise((resolve) => one.clock.setTimer(ms, resolve));

/** Holds the keys for 50 ms, and resolves with whether the lock lasted. */
const work = (keys: Keys): Promise<boolean> =>
  one.engine.hold(one.acquire(keys, { wait: Infinity }), (lock) => sleep(50).then(() => lock.isHeld));

async function loop(): Promise<void> {
  while (await work('a'));
}

const isTaken = async (key: string): Promise<boolean> => (await other.engine.inspect(key)) !== null;

/** Lets the grace period pass, and several leases' time after it, while the engine stays open. */
async function outlastGrace(): Promise<void> {
  void one.engine.shutdown.drainCurrentCallers();
  await one.clock.advance(GRACE + 3 * TTL);
}

describe('work that outlasts the grace period', () => {
  it.each<[string, Keys, Partial<AcquireOptions>]>([
    ['one key', 'a', {}],
    ['several keys', ['a', 'b'], {}],
    ['two spellings', 'A', {}],
    ['a permit', 'a', { permits: 2 }],
    ['a reader', 'a', { permits: READERS }],
  ])('is asked to stop, but keeps its keys until it ends (%s)', async (_, keys, options) => {
    const lock = await one.acquire(keys, { ttl: TTL, ...options });
    const all = ['a', ...lock.keys];
    await outlastGrace();

    expect([lock.isHeld, lock.signal.reason]).toMatchObject([false, { code: 'LOCK_LOST', reason: 'shutdown' }]);
    expect(await Promise.all(all.map(isTaken))).not.toContain(false);
    await lock.release();
    expect(await Promise.all(all.map(isTaken))).not.toContain(true);
  });

  it('loses its key when the engine closes, and the loss is reported once', async () => {
    await one.acquire('a', { ttl: TTL });
    await outlastGrace();
    await one.engine.shutdown.close();
    expect([await isTaken('a'), one.losses.length]).toEqual([false, 1]);
  });

  it('is still limited by its maxHold', async () => {
    await one.acquire('a', { ttl: TTL, maxHold: GRACE + TTL });
    await outlastGrace();
    expect(await isTaken('a')).toBe(false);
  });

  it('still shares its lock with inner calls', async () => {
    const lock = await one.acquire('a', { ttl: TTL });
    await outlastGrace();
    const inner = await runHolding(lock, () => one.acquire('a', { reentry: 'share', wait: 0 }));
    expect([inner.fencingToken, inner.signal.aborted]).toEqual([lock.fencingToken, true]);
  });

  it.each(['before', 'after'])(
    'keeps its key until the commit, if its call returns %s the grace is over',
    async (when) => {
      const transaction = new FakeTransaction();
      const lock = await one.acquire('a', { ttl: TTL, transactions: [transaction] });
      transaction.query();

      if (when === 'before') await lock.release();
      await outlastGrace();
      await lock.release();
      expect(await isTaken('a')).toBe(true);

      transaction.end();
      await one.clock.settle();
      expect(await isTaken('a')).toBe(false);
    },
  );
});

describe.each([
  ['when the servers close', () => one.engine.shutdown.drainCurrentCallers()],
  ['before the databases close', () => one.engine.shutdown.drainWork(Promise.resolve())],
  ['before the service closes', () => one.engine.shutdown.drainAllCallers()],
])('queued callers get their turn %s', (_, drain) => {
  it.each<[Keys]>([['a'], ['A'], [['a', 'b']]])('behind each other, and behind another process (%j)', async (keys) => {
    const holder = await other.acquire('a');
    const turns = watch(Promise.all([1, 2, 3].map(() => work(keys))));
    await one.clock.settle();
    const closed = watch(drain().then(() => one.engine.shutdown.close(0)));

    await one.clock.advance(GRACE / 2);
    await holder.release();
    await one.clock.advance(1_000);
    expect([turns.value, closed.state]).toEqual([[true, true, true], 'fulfilled']);
  });

  it('but not after the grace period', async () => {
    await other.acquire('a');
    const turn = watch(work('a'));
    const closed = watch(drain().then(() => one.engine.shutdown.close()));
    await one.clock.advance(GRACE + 100);
    expect([turn.error, closed.state]).toMatchObject([{ code: 'LOCK_CLOSED' }, 'fulfilled']);
  });
});

it('a caller that gets its turn late is asked to stop after a grace period of its own', async () => {
  const holder = await other.acquire('a');
  const late = watch(one.acquire('a', { wait: Infinity }));
  void one.engine.shutdown.drainCurrentCallers();
  await one.clock.advance(GRACE / 2);
  await holder.release();
  await one.clock.advance(GRACE - 1);
  expect(late.value?.isHeld).toBe(true);
  await one.clock.advance(2);
  expect(late.value?.signal.reason).toMatchObject({ reason: 'shutdown' });
});

it.each([
  ['a backlog', () => Array.from({ length: 1_000 }, () => watch(work('a')))],
  ['loops', () => [1, 2].map(() => watch(loop()))],
])('no short work is cut off when the grace period ends amid %s', async (_, begin) => {
  begin();
  await one.clock.advance(25);
  const { shutdown } = one.engine;
  const steps = shutdown.drainCurrentCallers().then(() => shutdown.drainAllCallers());
  const closed = watch(steps.then(() => shutdown.close()));
  await one.clock.advance(GRACE + 200);
  expect([closed.state, one.losses]).toEqual(['fulfilled', []]);
});

it('all steps together wait for at most two grace periods', async () => {
  for (let count = 0; count < 5; count += 1) {
    watch(one.engine.hold(one.acquire('a', { wait: Infinity }), () => sleep(0.9 * GRACE)));
  }
  const { shutdown } = one.engine;
  const steps = shutdown.drainCurrentCallers().then(() => shutdown.drainWork(undefined));
  const closed = watch(steps.then(() => shutdown.drainAllCallers()).then(() => shutdown.close()));
  await one.clock.advance(2 * GRACE + 100);
  expect(closed.state).toBe('fulfilled');
});

it("a queue's job keeps waiting behind a holder that ignores its signal, because an error would fail it", async () => {
  const holder = await one.acquire('a');
  const job = watch(work('a'));
  one.engine.shutdown.startDraining();
  void one.engine.shutdown.drainCurrentCallers();
  await one.clock.advance(5 * GRACE);
  await holder.release();
  await one.clock.advance(100);
  expect(job.value).toBe(true);
});

it('listeners keep taking turns while the hooks before the grace period run', async () => {
  const options = { wait: Infinity, asListener: { waitsForCaller: true } };
  const listen = () => one.engine.hold(one.acquire('a', options), () => sleep(GRACE / 10));
  const events = watch(Promise.all(Array.from({ length: 25 }, listen)));
  one.engine.shutdown.startDraining();
  await one.clock.advance(3 * GRACE);
  expect(events.state).toBe('fulfilled');
});

it('callers that keep coming, like the jobs of a worker, do not keep the servers from closing', async () => {
  for (const worker of [loop(), loop()]) watch(worker);
  await one.clock.advance(100);
  const drained = watch(one.engine.shutdown.drainCurrentCallers());
  await one.clock.advance(200);
  expect(drained.state).toBe('fulfilled');
});

it('releases each key once, however many there are', async () => {
  const { acquire, engine, store } = testEngine();
  const keys = Array.from({ length: 8_000 }, (_, index) => `key-${index}`);
  await Promise.all(keys.map((key) => acquire(key)));
  await engine.shutdown.close();
  expect(store.of('release').map(({ key }) => key)).toEqual(keys);
});
