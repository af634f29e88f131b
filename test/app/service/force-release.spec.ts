import { beforeAll, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import type { Lock, LockLostError, LockOptions, RedisLockModuleOptions, RedisLockService } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { BACKENDS } from '../../support/backends.js';
import { uniqueKey } from '../../support/unique-key.js';

const KINDS: Record<string, LockOptions> = {
  'with metadata': { metadata: 'user 7, on call' },
  'that is not renewed': { renew: false },
  'with several holders': { permits: 5 },
  'of readers': { shared: true, metadata: 'a report' },
  'on several keys': {},
};

/**
 * A forced release notifies the holder. Otherwise, the holder would only notice at its next renewal, with the reason
 * `expired` or `stolen`. `liveness/cluster-resharding.timed.spec.ts` tests this with a Cluster slot that moves.
 */
describe.each(Object.entries(BACKENDS))('forceRelease() on %s', (where, open) => {
  let contexts: NestContext[];
  let one: RedisLockService;
  let other: RedisLockService;

  beforeAll(async () => {
    const lock = { connection: await open(), keyPrefix: `${uniqueKey('app')}:` } as RedisLockModuleOptions;
    contexts = await Promise.all([startContext({ lock }), startContext({ lock })]);
    [one, other] = contexts.map(({ locks }) => locks) as [RedisLockService, RedisLockService];
  });

  const reasonOf = async ({ signal }: Lock): Promise<LockLostError> => {
    if (!signal.aborted) await once(signal, 'abort');
    return signal.reason as LockLostError;
  };

  it('aborts the signal of a holder in another process at once', async () => {
    // The holder's process may not be subscribed yet at the first forced release, so the test uses two locks.
    for (const key of ['a', 'b']) {
      const lock = await one.acquire(key, { ttl: 600_000 });
      expect(await other.forceRelease(key)).toBe(true);
      expect(await reasonOf(lock)).toMatchObject({ code: 'LOCK_LOST', key });
      expect(lock.isHeld).toBe(false);
    }
    expect(await one.inspect('b')).toBeNull();
  });

  if (where !== 'one server') return;

  it("notifies a holder with the reason 'forced' even if its lock is force-released before it has read the reply", async () => {
    const held = await one.acquire('first');
    await eventually(async () => {
      await other.forceRelease('first');
      return held.signal.aborted;
    });
    for (let times = 0; times < 30; times += 1) {
      const key = `new ${times}`;
      const acquired = one.acquire(key, { ttl: 600_000 });
      while (!(await other.forceRelease(key)));
      expect(await reasonOf(await acquired)).toMatchObject({ key, reason: 'forced' });
    }
  });

  it.each(Object.entries(KINDS))("notifies the holder with the reason 'forced': a lock %s", async (what, options) => {
    // A process that is not subscribed yet gets the reason `expired` once it subscribes, so wait until it is.
    await eventually(async () => {
      const lock = await one.acquire('heard', { ttl: 600_000 });
      await other.forceRelease('heard');
      return (await reasonOf(lock)).reason === 'forced';
    });
    const locks = [await one.acquire(what === 'on several keys' ? ['a', 'b'] : 'a', { ttl: 600_000, ...options })];
    if (options.permits !== undefined) locks.push(await one.acquire('a', options));
    const next = await one.acquire('c');
    await other.forceRelease('a');
    for (const lock of locks) expect(await reasonOf(lock)).toMatchObject({ key: 'a', reason: 'forced' });
    expect(next.isHeld).toBe(true);
    for (const lock of [...locks, next]) await lock.release();
  });
});
