// The rules for locks in transactions. test/package/libraries has the real libraries.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockNotAcquiredError, LockReentryError, RedisLockOptionsError } from '../../../../../../lib/index.js';
import type { LockHandle } from '../../../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../../../lib/locks/engine/lock-engine.js';
import { runHolding } from '../../../../../../lib/locks/engine/scope/async-scope.js';
import { READERS } from '../../../../../../lib/locks/engine/store/permits.js';
import { broken } from '../../../../../support/tapped-store.js';
import { lowerCaseOf, twoProcesses, type TestEngine } from '../../../../../support/test-engine.js';
import { watch } from '../../../../../support/watch.js';
import { FakeFinder, FakeTransaction } from './fake-transactions.js';

type Keys = Parameters<TestEngine['acquire']>[0];
type Options = Partial<Omit<AcquireOptions, 'transactions'>> & { readonly transactions?: FakeTransaction[] };

let one: TestEngine;
let other: TestEngine;
let tx: FakeTransaction;
let finder: FakeFinder;

beforeEach(() => {
  finder = new FakeFinder();
  [one, other] = twoProcesses({ otherSpellingsOf: lowerCaseOf, transactionFinder: finder });
  tx = new FakeTransaction();
});

/** Runs a query in each of the call's transactions under the lock, and releases the lock. */
async function write(keys: Keys = 'a', { transactions = [tx], ...options }: Options = {}) {
  const lock = await one.acquire(keys, { transactions, ...options });
  for (const transaction of transactions) transaction.query();
  await lock.release();
  return lock;
}

async function heldKeys(): Promise<string[]> {
  await one.clock.advance(1);
  const held: string[] = [];
  for (const key of ['A', 'a', 'b']) if ((await other.engine.inspect(key)) !== null) held.push(key);
  return held;
}

describe('a lock in a transaction', () => {
  it.each<Options>([{}, { maxHold: 1_000 }, { renew: false }])('with %p lasts until it ends', async (options) => {
    expect((await write('a', options)).isHeld).toBe(false);
    await write('a', options);
    await one.clock.advance(100_000);
    expect(await heldKeys()).toEqual(['a']);

    tx.end();
    expect([await heldKeys(), one.losses]).toEqual([[], []]);
  });

  it.each<[string, boolean, Options, string[]]>([
    ['runs no query', false, {}, []],
    ['may write without a counted query', true, {}, ['a']],
    ['is a reader', true, { permits: READERS }, []],
    ['has a permit', true, { permits: 2 }, []],
  ])('whose work %s leaves the right keys held', async (_, mayHaveUncountedWrites, options, held) => {
    tx.mayHaveUncountedWrites = mayHaveUncountedWrites;
    await (await one.acquire('a', { ...options, transactions: [tx] })).release();
    expect(await heldKeys()).toEqual(held);
  });

  it('is kept for a query that a library sends in another async context', async () => {
    const lock = await finder.runInside(tx, () => one.acquire('a'));
    tx.query();
    await lock.release();

    expect(await heldKeys()).toEqual(['a']);
  });

  it('is kept until all transactions that it has used have ended', async () => {
    const second = new FakeTransaction();
    await write('a', { transactions: [tx, second] });

    tx.end();
    expect(await heldKeys()).toEqual(['a']);
    second.end();
    expect(await heldKeys()).toEqual([]);
  });

  it('is kept for a transaction that was only opened after it was acquired', async () => {
    const lock = await one.acquire('a');
    one.engine.calls.keepForTransactions(lock, { transactions: [tx] });
    tx.query();
    await lock.release();

    expect(await heldKeys()).toEqual(['a']);
  });

  it('is kept for a query of an inner call that nobody awaits', async () => {
    const outer = await one.acquire('a', { transactions: [tx] });
    const inner = await runHolding(outer, () => one.acquire('a', { reentry: 'share', transactions: [tx] }));
    await outer.release();
    tx.query();
    await inner.release();

    expect(await heldKeys()).toEqual(['a']);
  });
});

describe('the transaction option', () => {
  it('keeps the lock for the transaction that it names, and lets later calls borrow it', async () => {
    const transaction = finder.handleOf(tx);
    await one.engine.hold(one.acquire('a', { transaction }), () => tx.query());
    await one.engine.hold(one.acquire('a', { transaction, wait: 0 }), () => tx.query());
    expect(await heldKeys()).toEqual(['a']);

    tx.end();
    expect(await heldKeys()).toEqual([]);
  });

  it("adds to the transactions among the call's arguments", async () => {
    const named = new FakeTransaction();
    await one.engine.hold(one.acquire('a', { transaction: finder.handleOf(named), transactions: [tx] }), () => {
      tx.query();
      named.query();
    });

    named.end();
    expect(await heldKeys()).toEqual(['a']);
    tx.end();
    expect(await heldKeys()).toEqual([]);
  });

  it('gives an ordinary lock if the transaction has ended', async () => {
    tx.end();
    await (await one.acquire('a', { transaction: finder.handleOf(tx) })).release();
    expect(await heldKeys()).toEqual([]);
  });

  it('acquires nothing if the object cannot be followed', async () => {
    await expect(one.acquire('a', { transaction: {} })).rejects.toThrow(RedisLockOptionsError);
    expect(await heldKeys()).toEqual([]);
  });
});

describe('a lock with transaction: false', () => {
  it('is not kept, however the call knows its transaction', async () => {
    const work = () => one.engine.hold(one.acquire('a', { transaction: false }), () => tx.query());
    await finder.runInside(tx, work);
    await finder.runAfterStart(tx, work);
    await write('b', { transaction: false });

    expect(await heldKeys()).toEqual([]);
  });

  it('is not kept for a transaction that was opened after it was acquired', async () => {
    const lock = await one.acquire('a');
    one.engine.calls.keepForTransactions(lock, { transactions: [tx], transaction: false });
    tx.query();
    await lock.release();

    expect(await heldKeys()).toEqual([]);
  });

  it.each<Options>([{}, { maxHold: 1_000 }, { renew: false, ttl: 1_000 }])(
    'and %p borrows what its transaction keeps, which still lasts until the end',
    async (options) => {
      await write();
      await write('a', { ...options, transaction: false, wait: 0 });
      await one.clock.advance(100_000);
      expect(await heldKeys()).toEqual(['a']);

      tx.end();
      expect([await heldKeys(), one.losses]).toEqual([[], []]);
    },
  );
});

describe("a listener that wants a key of its emitter's transaction", () => {
  const LISTENER: Options = { isListener: true, wait: Infinity, asListener: { waitsForCaller: true } };

  describe.each(['runInside', 'runAfterStart'] as const)('with %s()', (run) => {
    const emit = (options: Options) => watch(finder[run](tx, () => one.acquire('a', options)));

    beforeEach(() => finder[run](tx, () => one.engine.hold(one.acquire('a'), () => tx.query())));

    it.each<Options>([LISTENER, { isListener: true, wait: 20_000 }])('and %j waits for the commit', async (options) => {
      const listener = emit(options);
      await one.clock.advance(9_000);
      expect(listener.state).toBe('pending');

      tx.end();
      await one.clock.advance(1);
      expect(listener.value?.isHeld).toBe(true);
    });

    it("borrows the key with reentry: 'share'", async () => {
      const listener = emit({ ...LISTENER, reentry: 'share' });
      await one.clock.advance(1);
      expect(listener.value?.isHeld).toBe(true);
    });

    it('borrows the key if it gets the transaction as an argument', async () => {
      const listener = emit({ ...LISTENER, transactions: [tx] });
      await one.clock.advance(1);
      expect(listener.value?.isHeld).toBe(true);
    });

    it('is refused after 10 s, because the emitter may be awaiting it', async () => {
      const listener = emit(LISTENER);
      await one.clock.advance(9_999);
      expect(listener.state).toBe('pending');

      await one.clock.advance(1_001);
      expect(listener.error).toBeInstanceOf(LockReentryError);
      expect(await heldKeys()).toEqual(['a']);
    });

    it("waits beyond 10 s with reentry: 'wait'", async () => {
      const listener = emit({ ...LISTENER, reentry: 'wait' });
      await one.clock.advance(30_000);
      expect(listener.state).toBe('pending');

      tx.end();
      await one.clock.advance(1);
      expect(listener.value?.isHeld).toBe(true);
    });
  });

  it('waits beyond 10 s if another transaction keeps the key', async () => {
    await write();
    const listener = watch(finder.runInside(new FakeTransaction(), () => one.acquire('a', LISTENER)));
    await one.clock.advance(30_000);
    expect(listener.state).toBe('pending');

    tx.end();
    await one.clock.advance(1);
    expect(listener.value?.isHeld).toBe(true);
  });
});

describe('later calls in that transaction', () => {
  it('take turns with any keys and spellings, and each gets a greater fencing token', async () => {
    const tokens: number[] = [];
    const writeAndNote = async (keys: Keys): Promise<void> => {
      const lock = await write(keys);
      expect(lock.keys).toEqual([keys].flat());
      if (keys !== 'b') tokens.push(lock.fencingToken);
    };
    await Promise.all((['a', ['a', 'b'], 'A', 'b', 'a'] as const).map(writeAndNote));
    await write('a', { permits: READERS, wait: 0 });
    const outsider = one.acquire('a');
    expect(await heldKeys()).toEqual(['A', 'a', 'b']);

    tx.end();
    tokens.push((await outsider).fencingToken);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  });

  it("wait for its end with reentry: 'wait', unless they get it as an argument", async () => {
    await finder.runInside(tx, () => write());
    const listener = watch(finder.runInside(tx, () => one.acquire('a', { reentry: 'wait' })));

    await (await finder.runInside(tx, () => one.acquire('a'))).release();
    await finder.runInside(tx, () => write('a', { reentry: 'wait' }));
    await one.clock.advance(1);
    expect(listener.value).toBeUndefined();

    tx.end();
    await one.clock.advance(1);
    expect(listener.value?.isHeld).toBe(true);
  });

  it('are refused while another call of the transaction runs', async () => {
    await one.acquire('a', { transactions: [tx] });
    await expect(write('a', { wait: 0 })).rejects.toThrow(LockNotAcquiredError);
  });

  it('get the key once a holder that never releases has lost it', async () => {
    await one.acquire('a', { transactions: [tx], renew: false, ttl: 500 });
    const next = watch(write());
    await one.clock.advance(1_000);
    expect(next.value).toBeDefined();
  });

  it("wait for the previous call's minHold", async () => {
    await write('a', { minHold: 500 });
    await expect(write('a', { wait: 100 })).rejects.toThrow(LockNotAcquiredError);

    const next = watch(write());
    await one.clock.advance(499);
    expect(next.value).toBeUndefined();
    await one.clock.advance(1);
    expect(next.value).toBeDefined();
  });

  it.each<[Options, Options, number]>([
    [{ maxHold: 1_000 }, { maxHold: 1_000 }, 1_000],
    [{ maxHold: 1_000 }, {}, Infinity],
    [{ renew: false, ttl: 1_000 }, { renew: false, ttl: 1_000 }, 1_000],
    [{ renew: false, ttl: 1_000 }, { ttl: 1_000 }, Infinity],
    [{}, { renew: false, ttl: 1_000 }, 1_000],
  ])('after %p hold the lock as their own options say: %p', async (first, second, lasts) => {
    await write('a', first);
    await one.clock.advance(800);
    const lock = await one.acquire('a', { ...second, transactions: [tx] });

    await one.clock.advance(900);
    expect(lock.isHeld).toBe(true);
    await one.clock.advance(60_000);
    expect(lock.isHeld).toBe(lasts === Infinity);
  });

  it('do not deadlock on keys from several kept locks', async () => {
    await Promise.all([write(['a', 'c']), write('b')]);
    await Promise.all([write(['a', 'b', 'c']), write(['b', 'c'])]);
    expect(await heldKeys()).toEqual(['a', 'b']);
  });

  it('do not end the lock for a call on another of its keys', async () => {
    await write(['a', 'b']);
    const onB = await one.acquire('b', { transactions: [tx] });
    await one.acquire('a', { transactions: [tx], renew: false, ttl: 200, maxHold: 100 });

    await one.clock.advance(60_000);
    expect(onB.isHeld).toBe(true);
  });

  it('get greater tokens also under a call on another key of the kept lock', async () => {
    await write(['a', 'b']);
    const earlier = await write('b');
    const later = await one.engine.hold(one.acquire('a', { transactions: [tx] }), () => write('b'));
    expect(later.fencingToken).toBeGreaterThan(earlier.fencingToken);
  });

  it('do not wait behind another inner transaction of their outer one', async () => {
    const twice = async (inner: FakeTransaction): Promise<void> => {
      for (const _ of [1, 2])
        await one.engine.hold(one.acquire('a', { transactions: [tx, inner] }), () => inner.query());
      inner.end();
    };
    await Promise.all([twice(new FakeTransaction()), twice(new FakeTransaction())]);
    expect(await heldKeys()).toEqual([]);
  });

  it('send a number of commands that does not grow with the keys that are kept', async () => {
    const commandsOfTransfer = async (index: number): Promise<number> => {
      const before = one.store.calls.length;
      await write(['company', `employee:${index}`]);
      return one.store.calls.length - before;
    };
    const counts: number[] = [];
    for (let index = 0; index < 50; index += 1) counts.push(await commandsOfTransfer(index));
    expect(Math.max(...counts.slice(2))).toBeLessThanOrEqual(counts[1] as number);
  });

  it('acquire the key anew after it was lost, and keep it again', async () => {
    await write();
    await one.engine.forceRelease('a');
    await write('a', { wait: 0 });
    expect(await heldKeys()).toEqual(['a']);
  });
});

describe('the inner calls of a holder', () => {
  it('keep their turn until their own transaction has ended', async () => {
    const outer = await one.acquire('a');
    const inner = (transaction: FakeTransaction) =>
      runHolding(outer, () => write('a', { reentry: 'share', transactions: [transaction] }));

    await Promise.all([inner(tx), inner(tx)]);
    const next = watch(inner(new FakeTransaction()));
    await one.clock.advance(1);
    expect(next.value).toBeUndefined();

    tx.end();
    await one.clock.advance(1);
    expect(next.value?.fencingToken).toBe(outer.fencingToken);
  });

  it("do not wait behind work with reentry: 'wait' in their transaction", async () => {
    const outer = await one.acquire('a');
    const inner = (options: Options) => finder.runInside(tx, () => runHolding(outer, () => one.acquire('a', options)));
    watch(inner({ reentry: 'wait' }));

    expect((await inner({ reentry: 'share', wait: 0 })).isHeld).toBe(true);
  });

  it('do not let their transaction run beside the holder', async () => {
    const outer = await one.acquire('a');
    await runHolding(outer, () => write('a', { reentry: 'share' }));
    const beside = watch(write());
    await one.clock.advance(1);
    expect(beside.value).toBeUndefined();

    await Promise.all([outer.release(), one.clock.advance(1)]);
    expect(beside.value).toBeDefined();
  });
});

describe('an inner call that outlasts the transaction from which it has borrowed its turn', () => {
  let holder: LockHandle;

  const inner = (outer: LockHandle, keys: Keys, options: Options = {}) =>
    runHolding(outer, () => one.acquire(keys, { reentry: 'share', ...options }));
  const keep = (outer: LockHandle) => runHolding(outer, () => write(['a', 'b'], { reentry: 'share' }));

  beforeEach(async () => {
    holder = await one.acquire(['a', 'b']);
  });

  it.each([READERS, 2])('with %p permits admits calls of its kind, and keeps out writers', async (permits) => {
    await keep(holder);
    const borrower = await inner(holder, 'a', { permits, transactions: [tx] });
    const [writer, peer] = [watch(inner(holder, 'a')), watch(inner(holder, 'a', { permits }))];
    await one.clock.advance(1);
    expect([writer.state, peer.state]).toEqual(['pending', 'pending']);

    tx.end();
    await one.clock.advance(1);
    expect(peer.value?.isHeld).toBe(true);

    await Promise.all([peer.value?.release(), one.clock.advance(1)]);
    expect(writer.state).toBe('pending');
    await Promise.all([borrower.release(), one.clock.advance(1)]);
    expect(writer.value?.isHeld).toBe(true);
  });

  it('only blocks its own keys, and lets its inner calls take turns at the others', async () => {
    await keep(holder);
    const borrower = await inner(holder, 'a', { transactions: [tx] });
    tx.end();

    await expect(inner(holder, 'a', { wait: 0 })).rejects.toThrow(LockNotAcquiredError);
    const neighbour = await inner(holder, 'b', { wait: 0 });
    const nested = () => runHolding(holder, () => inner(borrower, 'b', { wait: 0 }));
    await expect(nested()).rejects.toThrow(LockNotAcquiredError);
    await neighbour.release();
    expect((await nested()).isHeld).toBe(true);
  });

  it('is still awaited by a writer of that transaction, also after other readers have joined it', async () => {
    await keep(holder);
    const borrower = await inner(holder, 'a', { permits: READERS, transactions: [tx] });
    const writer = watch(inner(holder, 'a', { transactions: [tx] }));
    await one.clock.advance(1);
    tx.end();

    const reader = await inner(holder, 'a', { permits: READERS, wait: 0 });
    await Promise.all([borrower.release(), one.clock.advance(1)]);
    expect(writer.state).toBe('pending');
    await Promise.all([reader.release(), one.clock.advance(1)]);
    expect(writer.value?.isHeld).toBe(true);
  });

  it('does not prolong the turn of a call that it is not inside of', async () => {
    const middle = await inner(holder, ['a', 'b']);
    await keep(middle);
    await middle.release();
    const borrower = await inner(holder, 'a', { permits: READERS, transactions: [tx] });
    tx.end();

    await (await inner(holder, 'a', { permits: READERS, wait: 0 })).release();
    await expect(inner(holder, 'a', { wait: 0 })).rejects.toThrow(LockNotAcquiredError);
    await borrower.release();
    expect((await inner(holder, 'a', { wait: 0 })).isHeld).toBe(true);
  });

  it('prolongs the turn of its own outer call', async () => {
    const middle = await inner(holder, ['a', 'b']);
    await keep(middle);
    await inner(middle, 'a', { permits: READERS, transactions: [tx] });
    await middle.release();
    tx.end();

    await expect(inner(holder, 'a', { permits: READERS, wait: 0 })).rejects.toThrow(LockNotAcquiredError);
  });
});

it("a refusal names the keys that the caller's transaction keeps", async () => {
  await Promise.all([write('first-key'), other.acquire('b')]);
  await expect(write('b', { wait: 0 })).rejects.toThrow('"first-key"');
});

describe('a later call on several keys that its transaction keeps', () => {
  it('ends all of them when one is lost, even if it hangs', async () => {
    await write(['a', 'b']);
    await one.acquire(['a', 'b'], { transactions: [tx] });

    await one.engine.forceRelease('a');
    await one.clock.advance(100_000);
    expect(await heldKeys()).toEqual([]);
  });

  it('leaves all of them kept if it cannot begin', async () => {
    await write(['a', 'b']);
    one.store.intercept('renew', ({ key }, run) => (key === 'b' ? Promise.reject(broken()) : run()));
    await expect(write(['a', 'b'], { renew: false })).rejects.toMatchObject({ code: 'LOCK_BACKEND' });

    one.store.intercept('renew');
    await one.clock.advance(100_000);
    expect(await heldKeys()).toEqual(['a', 'b']);
  });
});
