import { beforeEach, describe, expect, it } from '@jest/globals';
import { MAX_UNATTENDED } from '../../../../../lib/api/constants.js';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { deferred } from '../../../../support/deferred.js';
import { broken, silence, type Rule } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch, type Watched } from '../../../../support/watch.js';

const TTL = 3_000;

describe('the release after a call', () => {
  let world: TestEngine;

  /** Runs `body` as `withLock()` does. */
  const hold = async <T>(
    body: () => T | Promise<T>,
    options: Partial<AcquireOptions> = {},
    key: string | readonly [string, ...string[]] = 'a',
  ): Promise<T> => {
    const lock = await world.acquire(key, { ttl: TTL, release: 'sent', ...options });
    return world.engine.hold(lock, body);
  };
  /** Returns the state of a promise after all pending work has run, without advancing the clock. */
  const settled = async <T>(work: Promise<T>): Promise<Watched<T>> => {
    const watched = watch(work);
    await world.clock.settle();
    return watched;
  };
  const steal = async (key: string): Promise<void> => {
    await world.store.inner.forceRelease(key);
    await world.store.inner.acquire({ key, value: 'thief', ttl: 60_000, tokens: 1 });
  };

  beforeEach(() => {
    world = testEngine();
  });

  it.each<[string, (lock: AsyncDisposable & { release(): Promise<unknown> }) => Promise<unknown>]>([
    ['release()', (lock) => lock.release()],
    [
      'await using',
      async (lock) => {
        await using _ = lock;
      },
    ],
  ])("waits for the reply even with release: 'sent' if it is done by %s", async (_, end) => {
    const reply = deferred();
    world.store.intercept('release', (call, run) => reply.promise.then(run));
    const ended = await settled(end(await world.acquire('a', { release: 'sent' })));
    expect(ended.state).toBe('pending');
    reply.resolve();
    await world.clock.settle();
    expect(ended.state).toBe('fulfilled');
  });

  it.each([
    ['outer', 'confirmed', 'sent', 'pending'],
    ['outer', 'sent', 'confirmed', 'fulfilled'],
    ['inner', 'confirmed', 'sent', 'fulfilled'],
    ['inner', 'sent', 'confirmed', 'pending'],
  ] as const)(
    'follows the option of the last holder if a nested call shares the lock, here the %s one (outer %s, inner %s)',
    async (last, outer, inner, state) => {
      world.store.intercept('release', silence);
      const first = await world.acquire('a', { release: outer });
      const ended: Watched<void>[] = [];
      void world.engine.hold(first, async () => {
        const second = await world.acquire('a', { reentry: 'share', release: inner });
        const handles = last === 'outer' ? [second, first] : [first, second];
        for (const handle of handles) ended.push(watch(Promise.resolve(handle.releaseAfterCall())));
      });
      await world.clock.settle();
      expect(ended.map((end) => end.state)).toEqual(['fulfilled', state]);
    },
  );

  it.each<[string, Rule]>([
    ['fails', () => Promise.reject(broken())],
    ['gets no reply', silence],
  ])('does not change the result or the error if it %s, but is logged once and repeated', async (_, rule) => {
    world.store.intercept('release', (call, run) =>
      world.store.of('release').filter(({ key }) => key === call.key).length > 1 ? run() : rule(call, run),
    );
    const error = new Error('of the body');
    expect(await settled(hold(() => 'result'))).toMatchObject({ state: 'fulfilled', value: 'result' });
    expect(
      await settled(
        hold(
          () => {
            throw error;
          },
          {},
          'b',
        ),
      ),
    ).toMatchObject({ state: 'rejected', error });
    await world.clock.advance(world.store.commandTimeout);
    expect(world.unconfirmed).toEqual([
      expect.objectContaining({ code: 'LOCK_BACKEND', key: 'a' }),
      expect.objectContaining({ code: 'LOCK_BACKEND', key: 'b' }),
    ]);
    expect(await world.store.inner.inspect('a')).toBeNull();
    expect(await world.store.inner.inspect('b')).toBeNull();
    expect(world.losses).toEqual([]);
  });

  it.each([
    ['expired', () => world.store.inner.forceRelease('a')],
    ['stolen', () => steal('a')],
  ] as const)(
    'aborts the signal and logs the loss if it finds the lock %s, although the caller has continued',
    async (reason, lose) => {
      const reply = deferred();
      world.store.intercept('release', (call, run) => reply.promise.then(run));
      const lock = await world.acquire('a', { ttl: TTL, release: 'sent' });
      const { signal } = lock;
      await lose();
      expect(await settled(world.engine.hold(lock, () => 'result'))).toMatchObject({ value: 'result' });
      expect(signal.aborted).toBe(false);
      reply.resolve();
      await world.clock.settle();
      expect(signal.reason).toMatchObject({ code: 'LOCK_LOST', reason });
      expect(world.losses).toEqual([signal.reason]);
      expect(world.unconfirmed).toEqual([]);
    },
  );

  it('delays its caller while too many releases are in flight', async () => {
    const reply = deferred();
    world.store.intercept('release', (call, run) => reply.promise.then(run));
    const burst = (count: number, from: number) =>
      Promise.all(Array.from({ length: count }, (_, index) => settled(hold(() => undefined, {}, `k${from + index}`))));
    const first = await burst(MAX_UNATTENDED, 0);
    const beyond = await burst(3, MAX_UNATTENDED);
    expect(first.filter(({ state }) => state === 'pending')).toEqual([]);
    expect(beyond.filter(({ state }) => state === 'fulfilled')).toEqual([]);
    reply.resolve();
    await world.clock.settle();
    expect(beyond.filter(({ state }) => state === 'pending')).toEqual([]);
    world.store.intercept('release', silence);
    expect((await burst(1, 0))[0]?.state).toBe('fulfilled');
  });
});
