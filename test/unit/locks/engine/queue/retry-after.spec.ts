import { beforeEach, describe, expect, it } from '@jest/globals';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { rejection, watch } from '../../../../support/watch.js';

describe('retryAfterMs', () => {
  let world: TestEngine;
  let permits: number;

  const estimate = async (): Promise<number | undefined> =>
    (await rejection(world.acquire('a', { wait: 0, permits }))).retryAfterMs as number | undefined;

  /** Lets queued callers hold the key in turn, each for the given ms. Returns a last lock, which is still held. */
  async function holds(...lengths: readonly number[]): Promise<{ release(): Promise<unknown> }> {
    const callers = [...lengths, 0].map(() => watch(world.acquire('a', { wait: Infinity, permits })));
    await world.clock.settle();
    for (const [index, length] of lengths.entries()) {
      await world.clock.advance(length);
      await callers[index]?.value?.release();
      await world.clock.settle();
    }
    return callers.at(-1)!.value!;
  }

  beforeEach(() => {
    world = testEngine();
    permits = 1;
  });

  it('is undefined while the first caller holds the key', async () => {
    await world.acquire('a');
    await world.clock.advance(5_000);
    expect(await estimate()).toBeUndefined();
  });

  it('is how long callers have held the key, not the time left of the lease', async () => {
    const last = await holds(300, 300, 300);
    expect(await estimate()).toBe(300);
    await world.clock.advance(8_000);
    expect(await estimate()).toBe(300);
    await last.release();
  });

  it('is how long callers have held a permit if the key has several', async () => {
    permits = 2;
    await world.acquire('a', { permits });
    await holds(300, 300);
    expect(await estimate()).toBe(300);
  });

  it('follows the latest holds', async () => {
    await holds(1_000, 100, 100, 100, 100, 100, 100, 100, 100);
    const ms = await estimate();
    expect(ms).toBeGreaterThan(100);
    expect(ms).toBeLessThan(250);
  });

  it('is no longer than the time left of the lease', async () => {
    await holds(20_000);
    await world.clock.advance(100);
    world.store.intercept('renew', () => new Promise(() => undefined));
    await world.clock.advance(25_000);
    const ms = await estimate();
    expect(ms).toBeGreaterThan(0);
    expect(ms).toBeLessThan(15_000);
  });

  it('is forgotten when no caller is left', async () => {
    await (await holds(300, 300)).release();
    await world.clock.settle();
    await world.acquire('a');
    expect(await estimate()).toBeUndefined();
  });

  it('is Infinity if the key has no expiry', async () => {
    await world.store.inner.acquire({ key: 'a', value: 'data', ttl: Infinity, tokens: 1 });
    expect(await estimate()).toBe(Infinity);
  });
});
