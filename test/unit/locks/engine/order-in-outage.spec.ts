// A lock with several parts needs several commands, and an outage may begin between any two of them.
import { describe, expect, it } from '@jest/globals';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import { broken, silence, type Rule } from '../../../support/tapped-store.js';
import { lowerCaseOf, testEngine, type TestEngine } from '../../../support/test-engine.js';
import { watch } from '../../../support/watch.js';

type Keys = Parameters<TestEngine['acquire']>[0];

interface Outage {
  readonly ms: number;
  /** How many more commands succeed after the third caller has begun. */
  readonly after: number;
  readonly fail: () => Promise<never>;
  readonly hits?: (key: string) => boolean;
}

const METHODS = ['acquire', 'acquireOrQueue', 'reserve', 'renew', 'renewQuantum', 'release', 'leaveQueue'] as const;
const CALLERS = [0, 1, 2, 3, 4, 5, 6, 7];
const refuse = () => Promise.reject(broken());

async function orderOf(keys: Keys, options: Partial<AcquireOptions>, outage: Outage): Promise<number[]> {
  const { clock, store, acquire } = testEngine({ otherSpellingsOf: lowerCaseOf });
  const order: number[] = [];
  let left = Infinity;
  let endsAt = 0;

  const rule: Rule = ({ key }, run) => {
    if (left-- === 0) endsAt = clock.now() + outage.ms;
    return clock.now() < endsAt && (outage.hits?.(key) ?? true) ? outage.fail() : run();
  };
  for (const method of METHODS) store.intercept(method, rule);

  for (const caller of CALLERS) {
    void acquire(keys, { wait: Infinity, backendWait: Infinity, ttl: 6_000, ...options }).then((lock) => {
      order.push(caller);
      if (caller === 2) left = outage.after;
      clock.setTimer(60, () => void lock.release().catch(() => undefined));
    });
    await clock.advance(1);
  }
  await clock.advance(outage.ms + 30_000);
  return order;
}

describe.each([
  ['a second spelling', 'A', {}],
  ['a second spelling without renewal', 'A', { renew: false }],
  ['a second spelling and metadata', 'A', { metadata: 'x' }],
  ['two keys', ['a', 'b'], {}],
] as const)('callers with %s', (_, keys, options) => {
  it.each([
    ['a short outage', 3_000, refuse],
    ['an outage that outlasts the lease', 20_000, refuse],
    ['a silent outage', 20_000, silence],
  ])('keep their order through %s', async (_, ms, fail) => {
    for (const after of [0, 1, 2, 3, 4, 5, 6, 7]) {
      expect([after, await orderOf(keys, options, { ms, after, fail })]).toEqual([after, CALLERS]);
    }
  });
});

describe('if only the server of the written spelling fails', () => {
  it('callers keep their order', async () => {
    expect(await orderOf('A', {}, { ms: 20_000, after: 0, fail: refuse, hits: (key) => key === 'A' })).toEqual(CALLERS);
  });

  it.each([
    ['after backendWait', true, 3_000],
    ['at once if the failure is final', false, 0],
  ])('a caller gives up %s', async (_, transient, expectedMs) => {
    const { clock, store, acquire } = testEngine({ otherSpellingsOf: lowerCaseOf });
    store.intercept('acquire', ({ key }, run) => (key === 'A' ? Promise.reject(broken({ transient })) : run()));
    const lock = watch(acquire('A', { wait: Infinity, backendWait: 3_000 }));

    const startedAt = clock.now();
    while (lock.state === 'pending' && clock.now() - startedAt < 10_000) await clock.advance(10);

    expect(Math.abs(clock.now() - startedAt - expectedMs)).toBeLessThan(100);
    expect(lock.error).toMatchObject({ code: 'LOCK_BACKEND', key: 'A' });
    expect(await store.inner.inspect('a')).toBeNull();
  });
});

it('a caller with two keys does not get a new backendWait when it returns to its queue', async () => {
  const { clock, store, acquire } = testEngine();
  const holder = await acquire('a');
  const lock = watch(acquire(['a', 'b'], { wait: Infinity, backendWait: 3 * store.commandTimeout }));
  await clock.advance(10);
  for (const method of METHODS) store.intercept(method, ({ key }, run) => (key === 'b' ? silence() : run()));
  await holder.release();

  // Each of the two rounds waits for the reservation and the attempt. The last attempt follows.
  await clock.advance(5 * store.commandTimeout + 100);
  await clock.settle();
  expect(lock.error).toMatchObject({ code: 'LOCK_BACKEND', key: 'b' });
});
