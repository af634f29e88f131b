import { beforeEach, describe, expect, it } from '@jest/globals';
import type { LockHandle } from '../../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../../lib/locks/engine/lock-engine.js';
import { deferred } from '../../../../support/deferred.js';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { rejection, watch } from '../../../../support/watch.js';

describe('a nested acquire', () => {
  let world: TestEngine;

  async function holding<T>(
    key: string | readonly [string, ...string[]],
    body: (lock: LockHandle) => Promise<T> | T,
    options: Partial<AcquireOptions> = {},
  ): Promise<T> {
    const lock = await world.acquire(key, options);
    return world.engine.hold(lock, () => body(lock));
  }
  const isFree = async (key = 'a'): Promise<boolean> => (await world.store.inner.inspect(key)) === null;

  beforeEach(() => {
    world = testEngine();
  });

  describe("with reentry: 'fail'", () => {
    it('is rejected at once, without a command, and explains that a queue or pool may have mixed up its callers', async () => {
      await holding('a', async () => {
        world.store.calls.length = 0;
        expect(await rejection(holding('a', () => undefined))).toMatchObject({
          code: 'LOCK_REENTRY',
          key: 'a',
          message: expect.stringMatching(/queue or pool.*AsyncResource\.bind\(\)/u),
        });
        expect(await rejection(world.acquire('a', { wait: 0 }))).toMatchObject({ code: 'LOCK_REENTRY' });
        expect(world.store.calls).toEqual([]);
      });
    });

    it('sees the outer lock from a lazy query that only starts when it is awaited', async () => {
      const key = await holding('a', () => {
        const query = { then: (resolve: (key?: string) => void) => resolve(world.engine.current()?.key) };
        return query as unknown as Promise<string | undefined>;
      });
      expect(key).toBe('a');
    });

    it('names the held key, if it is one of several', async () => {
      await holding('b', async () => {
        expect(await rejection(world.acquire(['a', 'b']))).toMatchObject({ code: 'LOCK_REENTRY', key: 'b' });
      });
      expect(await isFree('a')).toBe(true);
    });

    it('is recognised across other locks and awaits', async () => {
      await holding('a', () =>
        holding('b', async () => {
          await Promise.resolve();
          await new Promise((resolve) => setImmediate(resolve));
          expect(await rejection(world.acquire('a'))).toMatchObject({ code: 'LOCK_REENTRY' });
        }),
      );
    });

    it('is allowed for another key, and for the same key of another service', async () => {
      const other = testEngine({ clock: world.clock });
      await holding('a', async () => {
        await (await world.acquire('b')).release();
        await (await other.acquire('a')).release();
      });
    });

    it('waits if its key is held by a sibling, not by the context itself', async () => {
      let inside = 0;
      const body = async (): Promise<void> => {
        inside += 1;
        expect(inside).toBe(1);
        await Promise.resolve();
        inside -= 1;
      };
      await Promise.all([holding('a', body), holding('a', body), holding('a', body)]);
      await holding('outer', () => Promise.all([holding('a', body), holding('a', body)]));
    });
  });

  describe("with reentry: 'share'", () => {
    const share = { reentry: 'share' } as const;

    it('shares the lock, and the key is free after the last release', async () => {
      await holding('a', async (outer) => {
        world.store.calls.length = 0;
        await holding(
          'a',
          async (inner) => {
            expect(inner.fencingToken).toBe(outer.fencingToken);
            expect(inner.key).toBe('a');
          },
          share,
        );
        expect(outer.isHeld).toBe(true);
        expect(await isFree()).toBe(false);
        expect(world.store.calls).toEqual([]);
      });
      expect(await isFree()).toBe(true);
      expect(world.store.of('release')).toHaveLength(1);
    });

    it('keeps the key taken for the longer minHold of the two', async () => {
      for (const [outer, inner] of [
        [0, 1_000],
        [1_000, 500],
      ] as const) {
        await holding('a', () => holding('a', () => undefined, { ...share, minHold: inner }), { minHold: outer });
        await world.clock.advance(999);
        expect(await isFree()).toBe(false);
        await world.clock.advance(1);
        expect(await isFree()).toBe(true);
      }
    });

    it('can be released before or after the outer call, which does not affect the other holder', async () => {
      await holding('a', async (outer) => {
        const inner = await world.acquire('a', share);
        await inner.release();
        expect([inner.isHeld, outer.isHeld]).toEqual([false, true]);
        expect(await rejection(inner.extend())).toMatchObject({ code: 'LOCK_LOST' });
        const other = await world.acquire('a', share);
        await outer.release();
        expect([outer.isHeld, other.isHeld]).toEqual([false, true]);
        expect(await rejection(outer.extend())).toMatchObject({ code: 'LOCK_LOST' });
        expect(await other.release()).toBe('released');
        expect(await isFree()).toBe(true);
      });
    });

    it('is lost together with the outer one, and both are notified', async () => {
      await holding('a', async (outer) => {
        const inner = await world.acquire('a', share);
        const signals = [outer.signal, inner.signal];
        await world.engine.forceRelease('a');
        expect(signals.map(({ reason }) => reason)).toMatchObject([{ reason: 'forced' }, { reason: 'forced' }]);
        expect([outer.isHeld, inner.isHeld]).toEqual([false, false]);
        expect(await inner.release()).toBe('expired');
        expect(world.losses).toHaveLength(1);
      });
    });

    it('shares a lock on several keys if it needs some of them, and is rejected if it needs more', async () => {
      await holding(['a', 'b'], async (outer) => {
        const inner = await world.acquire('b', share);
        expect(inner.fencingToken).toBe(outer.fencingToken);
        await inner.release();
        expect(await rejection(world.acquire(['b', 'c'], share))).toMatchObject({ code: 'LOCK_REENTRY', key: 'b' });
      });
    });

    it.each([
      [1, 1, true],
      [1, 3, true],
      [1, Infinity, true],
      [3, 3, true],
      [3, 5, true],
      [Infinity, Infinity, true],
      [3, 1, false],
      [3, 2, false],
      [3, Infinity, false],
      [Infinity, 1, false],
      [Infinity, 3, false],
    ])(
      // A nested call may rely on its own `permits`, so it cannot share a lock that allows more holders than that.
      'with %d permits, shares the lock with a nested call with %d permits: %s',
      async (outer, inner, isServed) => {
        const nested = holding('a', () => holding('a', () => 'shared', { ...share, permits: inner }), {
          permits: outer,
        });
        expect(await nested.catch(({ code }) => code as string)).toBe(isServed ? 'shared' : 'LOCK_REENTRY');
      },
    );

    it('does not share a lock that its context has released meanwhile', async () => {
      const go = deferred();
      let left: Promise<number> | undefined;
      const outer = await holding('a', (lock) => {
        left = go.promise.then(() => holding('a', ({ fencingToken }) => fencingToken, share));
        return lock.fencingToken;
      });
      const stranger = await world.acquire('a');
      go.resolve();
      await world.clock.settle();
      await stranger.release();
      expect(await left).toBeGreaterThan(stranger.fencingToken);
      expect(stranger.fencingToken).toBeGreaterThan(outer);
    });
  });

  it("with reentry: 'wait', waits like any other caller", async () => {
    let nested: Promise<string> | undefined;
    await holding('a', async () => {
      nested = holding('a', () => 'in', { reentry: 'wait' });
      await world.clock.settle();
      expect(watch(nested).state).toBe('pending');
    });
    expect(await nested).toBe('in');
  });

  describe('current()', () => {
    it('is the innermost lock of the context, or the one on a key', async () => {
      expect(world.engine.current()).toBeUndefined();
      await holding('a', (outer) =>
        holding('b', async (inner) => {
          await Promise.resolve();
          expect(world.engine.current()).toBe(inner);
          expect(world.engine.current('b')).toBe(inner);
          expect(world.engine.current('a')).toBe(outer);
          expect(world.engine.current('c')).toBeUndefined();
        }),
      );
      expect(world.engine.current()).toBeUndefined();
    });

    it('is undefined after the release, for another service, and for a lock that acquire() returned', async () => {
      const other = testEngine();
      await holding('a', async (lock) => {
        await lock.release();
        expect(world.engine.current()).toBeUndefined();
        await world.acquire('b');
        expect(world.engine.current()).toBeUndefined();
        expect(other.engine.current()).toBeUndefined();
      });
    });
  });
});
