import { beforeEach, describe, expect, it } from '@jest/globals';
import { deferred } from '../../../../support/deferred.js';
import { broken } from '../../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';

const TTL = 3_000;

describe('a lease', () => {
  let world: TestEngine;

  const stored = () => world.store.inner.inspect('a');
  const renewals = (): number[] => world.store.of('renew').map(({ at }) => at);
  /** Delays the replies to renewals until the returned promise resolves. */
  const holdReplies = () => {
    const reply = deferred();
    world.store.intercept('renew', (_, run) => run().finally(() => reply.promise));
    return reply;
  };

  beforeEach(() => {
    world = testEngine();
  });

  it('is renewed at each third of its ttl, for as long as it is held', async () => {
    const begin = world.clock.now();
    const lock = await world.acquire('a', { ttl: TTL });
    await world.clock.advance(TTL * 4);
    expect(renewals()).toEqual(Array.from({ length: 12 }, (_, index) => begin + (index + 1) * 1_000));
    expect([lock.isHeld, (await stored())?.ttl]).toEqual([true, TTL]);
  });

  it('is renewed again soon after a failure, and never in a hot loop', async () => {
    world.store.intercept('renew', () => Promise.reject(broken()));
    const begin = world.clock.now();
    await world.acquire('a', { ttl: TTL });
    await world.clock.advance(TTL * 3);
    const times = [begin, ...renewals()];
    const gaps = times.slice(1).map((at, index) => at - (times[index] as number));
    expect(gaps.length).toBeGreaterThanOrEqual(5);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(TTL / 12);
    expect(world.losses).toHaveLength(1);
  });

  it('is not shortened while its holder extends it', async () => {
    const lock = await world.acquire('a', { ttl: TTL });
    const reply = holdReplies();
    const extended = lock.extend(TTL * 10);
    await world.clock.advance(900);
    reply.resolve();
    await extended;
    await world.clock.advance(1_000);
    expect((await stored())?.ttl).toBeGreaterThan(TTL * 9);
  });

  it('does not last longer for its holder than in Redis if the Redis clock jumps forward during an extension', async () => {
    const lock = await world.acquire('a', { ttl: TTL });
    const reply = deferred();
    world.store.intercept('renew', async ({ key, value }, run) => {
      const outcome = await run();
      if (world.store.of('renew').length === 1) await world.store.inner.renew(key, value, TTL, true);
      return reply.promise.then(() => outcome);
    });
    await world.clock.advance(900);
    const extended = lock.extend(TTL * 10);
    await world.clock.advance(100);
    reply.resolve();
    await extended;
    expect(renewals()).toHaveLength(2);
    expect(lock.expiresAt).toBeLessThanOrEqual(world.clock.epoch() + ((await stored())?.ttl ?? 0));
  });

  it.each([
    { ttl: 30_000, heldAt: 29_500, lostAt: 29_900 },
    { ttl: 100, heldAt: 90, lostAt: 97 },
  ])('of $ttl ms ends for its holder a little earlier than in Redis', async ({ ttl, heldAt, lostAt }) => {
    const lock = await world.acquire('a', { ttl, renew: false });
    await world.clock.advance(heldAt);
    expect(lock.isHeld).toBe(true);

    await world.clock.advance(lostAt - heldAt);
    expect(lock.isHeld).toBe(false);
    expect(await stored()).not.toBeNull();
  });

  it.each(['renewed', 'expired', 'stolen'])(
    'is not reported as lost if it was released while a renewal was in flight, which finds it %s',
    async (outcome) => {
      const reply = deferred<string>();
      world.store.intercept('renew', () => reply.promise);
      const lock = await world.acquire('a', { ttl: TTL });
      await world.clock.advance(1_000);
      await lock.release();
      reply.resolve(outcome);
      await world.clock.advance(TTL);
      expect([world.losses, world.clock.pending]).toEqual([[], 0]);
    },
  );
});
