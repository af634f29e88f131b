// A caller whose client has hung up. test/app/transports/disconnects-and-shutdowns.long.spec.ts has real clients.
import { beforeEach, describe, expect, it } from '@jest/globals';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { READERS } from '../../../../../lib/locks/engine/store/permits.js';
import { CancellationToken } from '../../../../../lib/util/cancellation-token.js';
import { broken } from '../../../../support/tapped-store.js';
import { testEngine, lowerCaseOf, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

const GONE = new Error('gone');
const ROUND_TRIP_MS = 2;

type Keys = Parameters<TestEngine['acquire']>[0];

let world: TestEngine;

beforeEach(() => {
  world = testEngine({ otherSpellingsOf: lowerCaseOf });
  delayReplies();
});

function delayReplies(): void {
  for (const method of ['acquire', 'acquireOrQueue'] as const) {
    world.store.intercept(
      method,
      (_, run) => new Promise((end) => world.clock.setTimer(ROUND_TRIP_MS, () => end(run()))),
    );
  }
}

describe.each(['before', 'after'])('a client that hangs up just %s the call', (when) => {
  function call(keys: Keys, options: Partial<AcquireOptions> = {}) {
    const hangUp = new CancellationToken();
    const signal = new CancellationToken(hangUp);
    if (when === 'before') hangUp.cancel(GONE);
    const result = watch(world.acquire(keys, { ...options, signal }));
    hangUp.cancel(GONE);
    return { result, signal };
  }

  const KINDS: [string, Keys, Partial<AcquireOptions>][] = [
    ['one key', 'a', {}],
    ['several keys', ['a', 'b'], {}],
    ['two spellings', 'A', {}],
    ['a reader', 'a', { permits: READERS }],
  ];

  it.each(KINDS)('gets a free key (%s)', async (_, keys, options) => {
    const { result } = call(keys, options);
    await world.clock.advance(10 * ROUND_TRIP_MS);
    expect(result.value?.isHeld).toBe(true);
  });

  it.each(KINDS)('does not wait for another process (%s)', async (_, keys, options) => {
    await world.occupy('a');
    const { result } = call(keys, options);
    await world.clock.advance(10 * ROUND_TRIP_MS);
    expect(result.error).toBe(GONE);
  });

  it.each([1, 3])('only stays for one of the %i free permits', async (permits) => {
    const calls = [1, 2, 3, 4].map(() => call('a', { permits }).result);
    await world.clock.advance(10 * ROUND_TRIP_MS);
    expect(calls.map(({ error }) => error)).toEqual([1, 2, 3, 4].map((place) => (place > permits ? GONE : undefined)));
    expect(calls[permits - 1]?.value?.isHeld).toBe(true);
  });

  it.each(['free', 'taken'])('stays through a short outage, until the key is found %s', async (state) => {
    if (state === 'taken') await world.occupy('a');
    world.store.intercept('acquire', () => Promise.reject(broken()));
    const { result } = call('a');
    await world.clock.advance(300);
    expect(result.state).toBe('pending');

    delayReplies();
    await world.clock.advance(1_000);
    expect([result.value?.isHeld, result.error]).toEqual(state === 'free' ? [true, undefined] : [undefined, GONE]);
  });

  it('can still be cancelled', async () => {
    const { result, signal } = call('a');
    signal.cancel('timeout');
    await world.clock.settle();
    expect(result.error).toBe('timeout');
  });
});

it.each([2, READERS])(
  'a caller behind another leaves the queue when its client hangs up (%d permits)',
  async (permits) => {
    await world.occupy('a');
    watch(world.acquire('a', { permits }));
    await world.clock.advance(10 * ROUND_TRIP_MS);

    const hangUp = new CancellationToken();
    const result = watch(world.acquire('a', { permits, signal: new CancellationToken(hangUp) }));
    hangUp.cancel(GONE);
    await world.clock.settle();

    expect(result.error).toBe(GONE);
  },
);

it('a caller with a ticket continues its lock, although its client has hung up and another caller waits', async () => {
  const first = watch(world.acquire('a').then((lock) => lock.handOff()));
  await world.clock.advance(10 * ROUND_TRIP_MS);
  watch(world.acquire('a'));
  await world.clock.advance(10 * ROUND_TRIP_MS);

  const hangUp = new CancellationToken();
  hangUp.cancel(GONE);
  const result = watch(world.acquire('a', { ticket: first.value, signal: new CancellationToken(hangUp) }));
  await world.clock.advance(10 * ROUND_TRIP_MS);

  expect(result.value?.isContinued).toBe(true);
});
