// Calls that only know a transaction by its start. Such a call may be a sibling, which is not in that transaction.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockNotAcquiredError } from '../../../../../../lib/index.js';
import type { AcquireOptions } from '../../../../../../lib/locks/engine/lock-engine.js';
import { testEngine, type TestEngine } from '../../../../../support/test-engine.js';
import { watch } from '../../../../../support/watch.js';
import { FakeFinder, FakeTransaction } from './fake-transactions.js';

type Options = Partial<AcquireOptions>;

let one: TestEngine;
let finder: FakeFinder;
let tx: FakeTransaction;
let later: FakeTransaction;

beforeEach(() => {
  finder = new FakeFinder();
  one = testEngine({ transactionFinder: finder });
  tx = new FakeTransaction();
  later = new FakeTransaction();
});

const afterStart = <T>(body: () => T): T => finder.runAfterStart(tx, body);
const afterBothStarts = <T>(body: () => T): T => afterStart(() => finder.runAfterStart(later, body));

/** Runs a query in the transaction under the lock, and releases the lock. */
function write(transaction = tx, options: Options = {}): Promise<void> {
  return one.engine.hold(one.acquire('a', options), () => transaction.query());
}

async function isTaken(): Promise<boolean> {
  await one.clock.advance(1);
  return (await one.engine.inspect('a')) !== null;
}

describe('a lock after a start', () => {
  it('is kept until the end for a query from its own work', async () => {
    await afterStart(() => write());
    expect(await isTaken()).toBe(true);

    tx.end();
    expect(await isTaken()).toBe(false);
  });

  it('is kept for a query from an inner call on another key', async () => {
    const inner = () => one.engine.hold(one.acquire('b'), () => tx.query());
    await afterStart(() => one.engine.hold(one.acquire('a'), inner));
    expect(await isTaken()).toBe(true);
  });

  it('is not kept for a query that other code runs meanwhile', async () => {
    const work = Promise.withResolvers<undefined>();
    const sibling = afterStart(() => one.engine.hold(one.acquire('a'), () => work.promise));
    expect(await isTaken()).toBe(true);
    afterStart(() => tx.query());

    work.resolve(undefined);
    await sibling;
    expect(await isTaken()).toBe(false);
  });

  it('from acquire() is kept for a query from the code that follows', async () => {
    await afterStart(async () => {
      const lock = await one.acquire('a', { isManual: true });
      tx.query();
      await lock.release();
    });
    expect(await isTaken()).toBe(true);
  });

  it('from acquire() is not kept for a query that other code runs meanwhile, and does not refuse it', async () => {
    tx = new FakeTransaction('snapshot');
    tx.query();
    // The sibling awaits something first, or `acquire()` would mark this test's code too.
    const lock = await afterStart(() => one.clock.settle().then(() => one.acquire('a', { isManual: true })));
    afterStart(() => tx.query());

    await lock.release();
    expect(await isTaken()).toBe(false);
  });

  it("is kept for the uncounted writes of the latest start's transaction only", async () => {
    tx.mayHaveUncountedWrites = true;
    later.mayHaveUncountedWrites = true;
    await afterBothStarts(() => one.engine.hold(one.acquire('a'), () => undefined));
    expect(await isTaken()).toBe(true);

    later.end();
    expect(await isTaken()).toBe(false);
  });

  it("is kept for its own query in an earlier start's transaction", async () => {
    await afterBothStarts(() => write());
    await afterBothStarts(() => write(tx, { wait: 0 }));
    later.end();
    expect(await isTaken()).toBe(true);

    tx.end();
    expect(await isTaken()).toBe(false);
  });
});

describe('a call that only knows a start', () => {
  it('borrows the key of a call that knew nothing but the same start', async () => {
    await afterStart(() => write());
    await afterStart(() => write(tx, { wait: 0 }));
    expect(tx.queries).toBe(2);
  });

  it.each<[string, () => Promise<void>]>([
    ['has acquired', () => write(tx, { transactions: [tx] })],
    ['has borrowed', () => write().then(() => write(tx, { transactions: [tx], wait: 0 }))],
    [
      'has shared as an inner call',
      () => one.engine.hold(one.acquire('a'), () => write(tx, { transactions: [tx], reentry: 'share' })),
    ],
  ])('waits for the end if a call that is given the transaction %s the key', async (_, use) => {
    await afterStart(use);
    const sibling = watch(afterStart(() => one.acquire('a')));
    await one.clock.advance(1_000);
    expect(sibling.state).toBe('pending');

    tx.end();
    await one.clock.advance(1);
    expect(sibling.value?.isHeld).toBe(true);
  });

  it("borrows a key that was kept in the callback of its transaction's savepoint", async () => {
    await afterStart(() => finder.runInside(tx, write));
    await afterStart(() => write(tx, { wait: 0 }));
    expect(tx.queries).toBe(2);
  });

  it('does not borrow a key that was kept in a callback without that start', async () => {
    await finder.runInside(tx, write);
    await expect(afterStart(() => write(tx, { wait: 0 }))).rejects.toThrow(LockNotAcquiredError);
  });

  it('only borrows by its latest start', async () => {
    await afterStart(() => write());
    await expect(afterBothStarts(() => write(later, { wait: 0 }))).rejects.toThrow(LockNotAcquiredError);

    tx.end();
    await afterBothStarts(() => write(later));
    await afterBothStarts(() => write(later, { wait: 0 }));
    expect(later.queries).toBe(2);
  });

  it("stops waiting and borrows once a later start's transaction has ended", async () => {
    await afterStart(() => write());
    const call = watch(afterBothStarts(() => write()));
    await one.clock.advance(1_000);
    expect(call.state).toBe('pending');

    later.end();
    await one.clock.advance(1);
    expect([call.state, await isTaken()]).toEqual(['fulfilled', true]);
  });

  it('borrows a key that was kept under a later start, once that transaction has ended', async () => {
    await afterBothStarts(() => write());
    await expect(afterStart(() => write(tx, { wait: 0 }))).rejects.toThrow(LockNotAcquiredError);
    const waiting = watch(afterStart(() => write()));

    later.end();
    await one.clock.advance(1);
    await afterStart(() => write(tx, { wait: 0 }));
    expect([waiting.state, tx.queries, await isTaken()]).toEqual(['fulfilled', 3, true]);
  });
});
