// Which queries a lock refuses, because its transaction's snapshot could hide the previous holder's writes.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { RedisLockOptionsError } from '../../../../../../lib/index.js';
import type { AcquireOptions } from '../../../../../../lib/locks/engine/lock-engine.js';
import { READERS } from '../../../../../../lib/locks/engine/store/permits.js';
import { testEngine, type TestEngine } from '../../../../../support/test-engine.js';
import { rejection } from '../../../../../support/watch.js';
import { FakeFinder, FakeTransaction } from './fake-transactions.js';

type Options = Partial<AcquireOptions>;

let one: TestEngine;
let finder: FakeFinder;
let tx: FakeTransaction;

beforeEach(() => {
  finder = new FakeFinder();
  one = testEngine({ transactionFinder: finder });
  tx = new FakeTransaction('snapshot');
});

const query = (): void => tx.query();

async function isTaken(key: string): Promise<boolean> {
  await one.clock.advance(1);
  return (await one.engine.inspect(key)) !== null;
}

/** Each of these makes a call that knows `tx` in one way. */
const WAYS: Record<string, <T>(call: (options: Options) => T) => T> = {
  'as an argument': (call) => call({ transactions: [tx] }),
  'from the transaction option': (call) => call({ transaction: finder.handleOf(tx) }),
  'from a callback': (call) => finder.runInside(tx, () => call({})),
  'by a start': (call) => finder.runAfterStart(tx, () => call({})),
};

describe.each(Object.entries(WAYS))('in a snapshot transaction that calls know %s', (_, inTransaction) => {
  const withLock = (key: string, work: () => unknown, options: Options = {}): Promise<unknown> =>
    inTransaction((known) => one.engine.hold(one.acquire(key, { ...known, ...options }), work));

  describe('a lock that comes after the snapshot', () => {
    beforeEach(query);

    it('has each query refused, although nobody else wants the key', async () => {
      for (const _call of [1, 2]) {
        const error = await rejection(withLock('a', query));
        expect(error).toBeInstanceOf(RedisLockOptionsError);
        expect(error).toMatchObject({ option: 'transaction', key: 'a' });
      }
      await withLock('a', () => {
        expect(query).toThrow(RedisLockOptionsError);
        expect(query).toThrow(RedisLockOptionsError);
      });

      expect([tx.queries, await isTaken('a')]).toEqual([1, false]);
    });

    it('works if its work runs no query', async () => {
      await expect(withLock('a', () => 'done')).resolves.toBe('done');
    });

    it('does not refuse a query outside its work', async () => {
      const work = Promise.withResolvers<undefined>();
      const call = withLock('a', () => work.promise);
      expect(await isTaken('a')).toBe(true);
      inTransaction(query);

      work.resolve(undefined);
      await call;
      inTransaction(query);
      expect(tx.queries).toBe(3);
    });

    it('is still late for an inner call that shares it', async () => {
      const inner = () => withLock('a', query, { reentry: 'share' });
      await expect(withLock('a', inner)).rejects.toThrow(RedisLockOptionsError);
    });

    it('is still late for a call that borrows it from the transaction', async () => {
      tx.mayHaveUncountedWrites = true;
      await withLock('a', () => undefined);
      expect(await isTaken('a')).toBe(true);

      await expect(withLock('a', query)).rejects.toThrow(RedisLockOptionsError);
    });

    it('may query with transaction: false, and is not kept', async () => {
      await withLock('a', query, { transaction: false });
      expect([tx.queries, await isTaken('a')]).toEqual([2, false]);
    });

    it.each([READERS, 2])('may query with %p permits', async (permits) => {
      await withLock('a', query, { permits });
      expect(tx.queries).toBe(2);
    });
  });

  describe('a lock that comes first', () => {
    it('works, also for later calls on its key, but not on another key', async () => {
      await withLock('a', () => [query(), query()]);
      inTransaction(query);
      await withLock('a', query, { wait: 0 });
      expect(tx.queries).toBe(4);

      await expect(withLock('b', query)).rejects.toThrow(RedisLockOptionsError);
    });

    it('works together with an inner lock that also comes before the first query', async () => {
      await withLock('a', async () => {
        await withLock('b', query);
        query();
      });
      await withLock('b', query);
      expect(tx.queries).toBe(3);
    });

    it('does not excuse an inner lock that comes after its query', async () => {
      await withLock('a', async () => {
        query();
        await expect(withLock('b', query)).rejects.toMatchObject({ option: 'transaction', key: 'b' });
        query();
      });
    });

    it('works if the first query runs while the transaction keeps it', async () => {
      tx.mayHaveUncountedWrites = true;
      await withLock('a', () => undefined);
      inTransaction(query);

      await withLock('a', query);
      expect(tx.queries).toBe(2);
    });

    it('is late once it was lost and acquired again', async () => {
      await withLock('a', query);
      await one.engine.forceRelease('a');
      await expect(withLock('a', query)).rejects.toThrow(RedisLockOptionsError);
    });
  });

  it('a lock that is held around the transaction works for an inner call after the snapshot', async () => {
    await one.engine.hold(one.acquire('a'), async () => {
      inTransaction(query);
      await withLock('a', query, { reentry: 'share' });
    });
    expect(tx.queries).toBe(2);
  });

  it('the second of two parallel locks is refused, even if both were held before the first query', async () => {
    const bothHeld = Promise.withResolvers<undefined>();
    const calls = Promise.allSettled(['a', 'b'].map((key) => withLock(key, () => bothHeld.promise.then(query))));
    expect([await isTaken('a'), await isTaken('b')]).toEqual([true, true]);

    bothHeld.resolve(undefined);
    expect(await calls).toMatchObject([{ status: 'fulfilled' }, { reason: { option: 'transaction', key: 'b' } }]);
  });

  it('parallel calls on one key all work', async () => {
    await Promise.all([withLock('a', query), withLock('a', query), withLock('a', query)]);
    expect(tx.queries).toBe(3);
  });

  describe('a lock from acquire()', () => {
    const acquire = (key: string, known: Options) => one.acquire(key, { ...known, isManual: true });

    it('refuses queries until its release if it comes after the snapshot', () =>
      inTransaction(async (known) => {
        query();
        const lock = await acquire('a', known);
        expect(query).toThrow(RedisLockOptionsError);
        expect(query).toThrow(RedisLockOptionsError);

        await lock.release();
        query();
        expect([tx.queries, await isTaken('a')]).toEqual([2, false]);
      }));

    it('works if it comes first, and is kept until the end', () =>
      inTransaction(async (known) => {
        for (const _call of [1, 2]) {
          const lock = await acquire('a', known);
          query();
          query();
          await lock.release();
        }
        expect(await isTaken('a')).toBe(true);

        tx.end();
        expect(await isTaken('a')).toBe(false);
      }));

    it('works beside others that the code has acquired before its first query', () =>
      inTransaction(async (known) => {
        const locks = [await acquire('a', known), await acquire('b', known)];
        query();
        query();

        for (const lock of locks) await lock.release();
        expect([await isTaken('a'), await isTaken('b')]).toEqual([true, true]);
      }));
  });
});

it('a lock may come after the first query of a transaction without a snapshot', async () => {
  tx = new FakeTransaction('read committed');
  query();
  await one.engine.hold(one.acquire('a', { transactions: [tx] }), query);

  expect([tx.queries, await isTaken('a')]).toEqual([2, true]);
});

it('a late lock from acquire() refuses the query of a caller whose helper has acquired it', () =>
  finder.runInside(tx, async () => {
    const helper = async () => {
      await one.clock.settle();
      return one.acquire('a', { isManual: true });
    };
    query();
    await helper();

    expect(query).toThrow(RedisLockOptionsError);
  }));
