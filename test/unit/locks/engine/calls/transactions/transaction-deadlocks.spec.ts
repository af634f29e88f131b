// Which waiting transactions are refused as the victims of a deadlock, and which are not.
import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { LockNotAcquiredError } from '../../../../../../lib/index.js';
import type { Keys } from '../../../../../../lib/locks/engine/calls/acquire-options.interface.js';
import { TransactionKeeper } from '../../../../../../lib/locks/engine/calls/transactions/transaction-keeper.js';
import type { AcquireOptions } from '../../../../../../lib/locks/engine/lock-engine.js';
import { READERS } from '../../../../../../lib/locks/engine/store/permits.js';
import { lowerCaseOf, twoProcesses, type TestEngine } from '../../../../../support/test-engine.js';
import { watch, type Watched } from '../../../../../support/watch.js';
import { FakeFinder, FakeTransaction } from './fake-transactions.js';

type Options = Partial<AcquireOptions>;
/** Runs `work` under the keys. By default, the work is one query. */
type Lock = (keys: string | Keys, options?: Options, work?: () => unknown) => Promise<unknown>;
type Body = (lock: Lock, tx: FakeTransaction) => Promise<unknown>;

let processes: [TestEngine, TestEngine];
let finder: FakeFinder;

beforeEach(() => {
  finder = new FakeFinder();
  processes = twoProcesses({ transactionFinder: finder, otherSpellingsOf: lowerCaseOf });
});

const advance = (ms: number): Promise<void> => processes[0].clock.advance(ms);
const sleep = (ms: number): Promise<void> => new Promise((resolve) => void processes[0].clock.setTimer(ms, resolve));
const statesOf = (all: readonly Watched<unknown>[]): string[] => all.map(({ state }) => state);

function transact(process: TestEngine, body: Body, knownBy: 'runInside' | 'runAfterStart' = 'runInside') {
  const tx = new FakeTransaction();
  const lock: Lock = (keys, options, work = () => tx.query()) =>
    process.engine.hold(process.acquire(keys, options), work);
  return watch(finder[knownBy](tx, () => body(lock, tx)).finally(() => tx.end()));
}

/** Keeps the first key, and asks for the second one once the other transactions have their first. */
function inOrder(first: string, second: string | Keys, options?: Options): Body {
  return async (lock) => {
    await lock(first);
    await sleep(10);
    await lock(second, options);
  };
}

describe.each([
  ['in one process', (): TestEngine => processes[0]],
  ['across processes', (index: number): TestEngine => processes[index % 2] as TestEngine],
])('%s', (_, processAt) => {
  const start = (...bodies: Body[]) => bodies.map((body, index) => transact(processAt(index), body));

  async function expectOneVictim(all: readonly Watched<unknown>[]): Promise<LockNotAcquiredError> {
    await advance(1_000);
    expect(new Set(statesOf(all))).toEqual(new Set(['pending']));

    await advance(1_000);
    const failed = all.filter(({ state }) => state !== 'fulfilled');
    expect(failed.map(({ error }) => error)).toEqual([expect.any(LockNotAcquiredError)]);
    return failed[0]?.error;
  }

  it.each([2, 3, 20])('a circle of %i has one victim, and leaves no timer', async (size) => {
    const keyAt = (index: number): string => `key-${index % size}`;
    await expectOneVictim(start(...Array.from({ length: size }, (_each, at) => inOrder(keyAt(at), keyAt(at + 1)))));

    await advance(60_000);
    expect(processes[0].clock.pending).toBe(0);
  });

  it('the victim names the keys of the circle, and a transaction that waits behind it goes on', async () => {
    const behind = inOrder('outside', 'key-a', { wait: 5_000 });
    const error = await expectOneVictim(start(inOrder('key-a', 'key-b'), inOrder('key-b', 'key-a'), behind));

    expect(error.message.match(/"[\w-]+"/gu)).toEqual([`"${error.key}"`, '"key-a"', '"key-b"']);
  });

  it.each([0, 1])('the victim is the call that would time out first, here number %i', async (victim) => {
    const waitOf = (index: number): Options => ({ wait: index === victim ? 60_000 : Infinity });
    const all = start(inOrder('a', 'b', waitOf(0)), inOrder('b', 'a', waitOf(1)));

    await expectOneVictim(all);
    expect(all[victim]?.state).toBe('rejected');
  });

  it.each<[string, Body]>([
    ['waits without a time limit', inOrder('b', 'a', { wait: Infinity })],
    ['wants several keys', inOrder('b', ['a', 'c'])],
    ['wants another spelling', inOrder('b', 'A')],
    ['only wants to read', inOrder('b', 'a', { permits: READERS })],
    [
      'waits inside a lock that has run a query',
      (lock, tx) => lock('b', {}, () => (tx.query(), sleep(10).then(() => lock('a')))),
    ],
    ['asks for both keys in parallel', (lock) => Promise.all([lock('b'), sleep(1).then(() => lock('a'))])],
  ])('a circle is found if a transaction %s', async (_name, body) => {
    await expectOneVictim(start(inOrder('a', 'b', { wait: Infinity }), body));
  });

  it('a circle of transactions that were opened by hand is found', async () => {
    const bodies = [inOrder('a', 'b'), inOrder('b', 'a')];
    await expectOneVictim(bodies.map((body, index) => transact(processAt(index), body, 'runAfterStart')));
  });

  it('two transactions that wait for each other twice have one victim', async () => {
    const twice =
      (own: Keys, wanted: Keys): Body =>
      async (lock) => {
        await lock(own);
        await sleep(10);
        await Promise.all(wanted.map((key) => lock(key)));
      };
    await expectOneVictim(start(twice(['a', 'b'], ['c', 'd']), twice(['c', 'd'], ['a', 'b'])));
  });

  it.each([6, 60])('%i circles have one victim each, and each transaction is examined a few times', async (count) => {
    const examinations = jest.spyOn(TransactionKeeper.prototype, 'keysBoundTo');
    const all = Array.from({ length: count }, (_each, at) =>
      start(inOrder(`a-${at}`, `b-${at}`), inOrder(`b-${at}`, `a-${at}`)),
    );
    await advance(2_000);
    const perTransaction = examinations.mock.calls.length / all.flat().length;
    examinations.mockRestore();

    for (const circle of all) expect(statesOf(circle).sort()).toEqual(['fulfilled', 'rejected']);
    expect(perTransaction).toBeLessThan(15);
  });

  it('nobody in a line is refused', async () => {
    const all = start(inOrder('a', 'b'), inOrder('b', 'c'), (lock) => lock('c').then(() => sleep(8_000)));

    await advance(9_000);
    expect(statesOf(all)).toEqual(['fulfilled', 'fulfilled', 'fulfilled']);
  });

  /** Each of these holds `b` for 5 s, and does not await its call for `a`. */
  const ignore = (call: Promise<unknown>): Promise<void> => (watch(call), sleep(5_000));
  it.each<[string, Body]>([
    ["has reentry: 'wait'", (lock) => lock('b').then(() => ignore(lock('a', { reentry: 'wait' })))],
    ['is a listener', (lock) => lock('b').then(() => ignore(lock('a', { isListener: true })))],
    ['is inside a lock that has run no query', (lock) => lock('b', {}, () => ignore(lock('a')))],
    [
      'is in a transaction that goes on with its queries',
      async (lock, tx) => {
        await lock('b');
        watch(lock('a', {}, () => undefined));
        for (let count = 0; count < 10; count += 1) await sleep(500).then(() => tx.query());
      },
    ],
  ])('a call that %s closes no circle', async (_name, body) => {
    const all = start(inOrder('a', 'b', { wait: 6_000 }), body);

    await advance(7_000);
    expect(statesOf(all)).toEqual(['fulfilled', 'fulfilled']);
  });

  it('a sibling of a transaction that was passed closes no circle', async () => {
    const withSibling: Body = (lock, tx) => lock('b', { transactions: [tx] }).then(() => ignore(lock('a')));
    const all = [
      transact(processAt(0), inOrder('a', 'b', { wait: 6_000 })),
      transact(processAt(1), withSibling, 'runAfterStart'),
    ];

    await advance(7_000);
    expect(statesOf(all)).toEqual(['fulfilled', 'fulfilled']);
  });
});

it('a circle gets another second if one of its calls is refused for another circle', async () => {
  const [one] = processes;
  const transactions: FakeTransaction[] = [];
  const all = [
    transact(one, (lock, tx) => (transactions.push(tx), inOrder('a', 'b')(lock, tx))),
    transact(one, inOrder('b', 'a')),
    transact(one, inOrder('c', 'd', { transactions, wait: 5_000 })),
    transact(one, inOrder('d', 'c')),
  ];

  await advance(1_500);
  expect(statesOf(all)).toEqual(['pending', 'pending', 'rejected', 'fulfilled']);
  await advance(1_000);
  expect(statesOf(all.slice(0, 2)).sort()).toEqual(['fulfilled', 'rejected']);
});

describe('the exchange of reports', () => {
  it('is only for a transaction that keeps a key and has waited for a second, and ends with that wait', async () => {
    const [one, other] = processes;
    const exchange = jest.spyOn(one.store, 'exchangeReports');
    transact(other, (lock) => lock('b').then(() => sleep(3_000)));
    await advance(1);

    transact(one, (lock) => lock('b'));
    await advance(1_500);
    transact(one, inOrder('a', 'b'));
    await advance(1_000);
    expect(exchange).not.toHaveBeenCalled();

    await advance(1_000);
    expect(exchange).toHaveBeenLastCalledWith(expect.any(String), '');
    exchange.mockClear();
    await advance(5_000);
    expect(exchange).not.toHaveBeenCalled();
  });

  it('may fail, and a circle within the process is still found', async () => {
    const [one] = processes;
    jest.spyOn(one.store, 'exchangeReports').mockRejectedValue(new Error('Redis is down.'));
    const all = [
      transact(one, inOrder('a', 'b')),
      transact(one, (lock) => lock('b').then(() => sleep(1_500).then(() => lock('a')))),
    ];

    await advance(3_000);
    expect(statesOf(all).sort()).toEqual(['fulfilled', 'rejected']);
  });

  it('ignores reports in another form', async () => {
    const [one, other] = processes;
    const all = [transact(one, inOrder('a', 'b')), transact(other, inOrder('b', 'a'))];
    await advance(900);

    const texts = ['{', 'null', '{}', '{"wanted":[],"confirmed":[],"stalls":[{"id":"x","keeps":1}]}'];
    for (const [index, text] of texts.entries()) await one.store.exchangeReports(`later#${index}`, text);
    await advance(1_100);
    expect(statesOf(all).sort()).toEqual(['fulfilled', 'rejected']);
  });

  it('makes no victim of a report whose wait had ended before the circle would have closed', async () => {
    const [one, other] = processes;
    const gaveUp = new AbortController();
    const wantsB = transact(one, (lock) => lock('a').then(() => sleep(1_600).then(() => lock('b', { wait: 5_000 }))));
    transact(other, (lock, tx) =>
      inOrder('b', 'a', { wait: 60_000, signal: gaveUp.signal })(lock, tx).catch(() => sleep(3_000)),
    );
    // This makes the other process report that it keeps `b`.
    transact(one, inOrder('c', 'b'));
    await advance(1_500);

    jest.spyOn(other.store, 'exchangeReports').mockRejectedValue(new Error('Redis is down.'));
    gaveUp.abort();
    await advance(5_000);
    expect(wantsB.state).toBe('fulfilled');
  });
});
