// Which transactions may not commit, because a lock under which they have run is lost.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockLostError } from '../../../../../../lib/index.js';
import type { AcquireOptions } from '../../../../../../lib/locks/engine/lock-engine.js';
import { runInScope } from '../../../../../../lib/locks/engine/scope/async-scope.js';
import { READERS } from '../../../../../../lib/locks/engine/store/permits.js';
import { lowerCaseOf, testEngine, type TestEngine } from '../../../../../support/test-engine.js';
import { rejection } from '../../../../../support/watch.js';
import { FakeFinder, FakeTransaction } from './fake-transactions.js';

type Options = Partial<AcquireOptions>;
type Work = () => unknown;

const TTL = 3_000;

let one: TestEngine;
let finder: FakeFinder;
let tx: FakeTransaction;

beforeEach(() => {
  finder = new FakeFinder();
  one = testEngine({ transactionFinder: finder, otherSpellingsOf: lowerCaseOf });
  tx = new FakeTransaction();
});

const query = (): void => tx.query();
/** No timer fires, so only the commit can notice the loss. */
const freeze = (): void => one.clock.block(TTL);

function withLock(options: Options, work: Work, keys: string | [string, ...string[]] = 'a'): Promise<unknown> {
  return one.engine.hold(one.acquire(keys, { ttl: TTL, ...options }), work);
}

async function transact(work: Work): Promise<void> {
  await finder.runInside(tx, work);
  tx.commit();
}

describe.each<[string, typeof withLock]>([
  ['inside the lock', (options, work, keys) => withLock(options, () => transact(work), keys)],
  ['around the lock', (options, work, keys) => transact(() => withLock(options, work, keys))],
])('a transaction %s', (_, run) => {
  const queryAndFreeze = (): void => (query(), freeze());

  it('commits if the lock lasts', async () => {
    await expect(run({}, query)).resolves.toBeUndefined();
  });

  it.each<[string, Work, string]>([
    ['a freeze after its query', queryAndFreeze, 'expired'],
    ['a freeze before its query', () => (freeze(), query()), 'expired'],
    ['a forced release', () => (query(), one.engine.forceRelease('a')), 'forced'],
  ])('is refused after %s', async (_name, work, reason) => {
    const error = await rejection(run({}, work));

    expect(error).toBeInstanceOf(LockLostError);
    expect(error).toMatchObject({ key: 'a', reason, cause: one.losses[0] });
  });

  it.each<[string | [string, string]]>([[['a', 'b']], ['A']])('is refused if %s loses one part', async (keys) => {
    await expect(run({}, () => (query(), one.engine.forceRelease('a')), keys)).rejects.toThrow(LockLostError);
  });

  it('is refused if its queries cannot be counted', async () => {
    tx.mayHaveUncountedWrites = true;
    await expect(run({}, freeze)).rejects.toThrow(LockLostError);
  });

  it('is refused if the lock is lost before its maxHold', async () => {
    await expect(run({ maxHold: 2 * TTL }, queryAndFreeze)).rejects.toThrow(LockLostError);
  });

  it.each<[string, Options, Work]>([
    ['it ran no query', {}, freeze],
    ['the lock has transaction: false', { transaction: false }, queryAndFreeze],
    ['the lock is that of a job or a leader', { isName: true }, queryAndFreeze],
    ['the lock is shared', { permits: READERS }, queryAndFreeze],
    ['the lock has permits', { permits: 2 }, queryAndFreeze],
    ['maxHold has ended the lock', { maxHold: 100 }, () => (query(), one.clock.advance(200))],
    ['renew: false has ended the lock', { renew: false }, () => (query(), one.clock.advance(TTL))],
    ['a shutdown has interrupted the holder', {}, () => (query(), one.engine.shutdown.finishHolders())],
  ])('commits after a loss if %s', async (_name, options, work) => {
    await run(options, work);
    await one.clock.advance(1);

    expect(one.losses).toHaveLength(1);
  });
});

describe('a transaction around the lock', () => {
  it('is refused if the key is lost while the transaction keeps it', async () => {
    await expect(transact(() => withLock({}, query).then(freeze))).rejects.toThrow(LockLostError);
  });

  it('is refused even if it acquires the key again', async () => {
    const work = () => withLock({}, () => (query(), one.engine.forceRelease('a'))).then(() => withLock({}, query));
    await expect(transact(work)).rejects.toThrow(LockLostError);
  });

  it("is refused if a loader has sent the work's query in another context", async () => {
    const work = (): void => (runInScope(undefined, query), freeze());
    await expect(transact(() => withLock({}, work))).rejects.toThrow(LockLostError);
  });

  it('commits if it only ran queries outside a lock that was lost', async () => {
    await expect(transact(() => withLock({}, freeze).then(query))).resolves.toBeUndefined();
  });

  it('commits after the loss of a lock from acquire()', async () => {
    const work = async (): Promise<void> => {
      const lock = await one.acquire('a', { ttl: TTL, isManual: true });
      query();
      await lock.release();
      freeze();
    };
    await expect(transact(work)).resolves.toBeUndefined();
  });
});

it('a transaction inside the lock is refused if its queries came from another context', async () => {
  const work = (): void => (runInScope(undefined, query), freeze());
  await expect(withLock({}, () => transact(work))).rejects.toThrow(LockLostError);
});

it('a transaction that outlives the lock around it commits', async () => {
  await withLock({}, query);
  freeze();

  expect(() => tx.commit()).not.toThrow();
});

describe.each<[string, Options]>([
  ['a listener', { isListener: true }],
  ["a call with reentry: 'wait'", { reentry: 'wait' }],
])('the transaction of %s', (_, detached) => {
  const runLosing = (lostKey: string, outer: Options, inner: Options): Promise<unknown> => {
    const work = () => transact(() => (query(), one.engine.forceRelease(lostKey)));
    return withLock(outer, () => withLock({ ...detached, ...inner }, work, 'own'));
  };

  it("commits after the loss of its starter's lock", async () => {
    await expect(runLosing('a', {}, {})).resolves.toBeUndefined();
  });

  it('is refused after the loss of its own lock', async () => {
    await expect(runLosing('own', {}, {})).rejects.toThrow(LockLostError);
  });

  it("is refused after the loss of its method's other lock", async () => {
    const method = { ...detached, target: 'Bank.transfer' };
    await expect(runLosing('a', method, method)).rejects.toThrow(LockLostError);
  });

  it("is refused after the loss of its method's other lock, even if its own key is borrowed", async () => {
    const keeping = { transactions: [new FakeTransaction()] };
    await withLock(keeping, () => keeping.transactions[0]?.query(), 'own');

    const method = { ...detached, target: 'Bank.transfer' };
    await expect(runLosing('a', method, { ...method, ...keeping })).rejects.toThrow(LockLostError);
  });
});

it('an inner call with transaction: false does not exempt its outer call', async () => {
  const inner = () => withLock({ reentry: 'share', transaction: false }, () => transact(() => (query(), freeze())));
  await expect(withLock({}, inner)).rejects.toThrow(LockLostError);
});
