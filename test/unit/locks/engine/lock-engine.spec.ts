import { beforeEach, describe, expect, it } from '@jest/globals';
import { LockLostError } from '../../../../lib/api/errors/lock-lost.error.js';
import { guarded } from '../../../../lib/locks/engine/context/lock-log.interface.js';
import { broken, silence } from '../../../support/tapped-store.js';
import { testEngine, type TestEngine } from '../../../support/test-engine.js';
import { rejection, watch } from '../../../support/watch.js';

const TTL = 3_000;
const GRACE = 10_000;
/** How long a shutdown may take beyond the grace period, to serve last requests and to get releases confirmed. */
const MARGIN = 500;

describe('LockEngine', () => {
  let world: TestEngine;

  beforeEach(() => {
    world = testEngine({ shutdownGrace: GRACE });
  });

  describe('forceRelease()', () => {
    it('does not affect the next holder if its reply is late', async () => {
      const lock = await world.acquire('a', { ttl: TTL });
      const next = watch(world.acquire('a', { ttl: 2 * TTL }));
      // Delay the reply. Meanwhile the holder releases the lock, and the next caller acquires it with a new lease.
      world.store.intercept('forceRelease', async (_, run) => {
        const wasHeld = await run();
        return new Promise((resolve) => world.clock.setTimer(100, () => resolve(wasHeld)));
      });
      const forced = world.engine.forceRelease('a');
      await world.clock.settle();
      await lock.release();
      await world.clock.advance(200);
      expect(await forced).toBe(true);
      expect(next.value?.isHeld).toBe(true);
      expect(next.value?.signal.aborted).toBe(false);
    });

    it.each(['forceRelease', 'inspect'] as const)(
      '%s() rejects within a second if the store is broken or silent',
      async (method) => {
        world.store.intercept(method, () => Promise.reject(broken({ cause: new Error('down') })));
        expect(await rejection(world.engine[method]('a'))).toMatchObject({
          code: 'LOCK_BACKEND',
          key: 'a',
          cause: new Error('down'),
        });
        world.store.intercept(method, silence);
        const call = watch<unknown>(world.engine[method]('a'));
        await world.clock.advance(1_000);
        expect(call.error).toMatchObject({ code: 'LOCK_BACKEND' });
      },
    );
  });

  it('inspect() shows the owner, the lease, the metadata and the waiting callers of this process', async () => {
    expect(await world.engine.inspect('a')).toBeNull();
    const { fencingToken } = await world.acquire('a', { ttl: TTL, metadata: 'import of 7 o’clock' });
    for (let times = 0; times < 3; times += 1) void world.acquire('a');
    expect(await world.engine.inspect('a')).toEqual({
      key: 'a',
      isReleased: false,
      ttl: TTL,
      owner: expect.stringMatching(new RegExp(`^[\\w.-]+:${process.pid}:[a-z0-9]+#[a-z0-9]+$`)),
      metadata: 'import of 7 o’clock',
      permits: 1,
      holders: [{ owner: expect.any(String), metadata: 'import of 7 o’clock', ttl: TTL }],
      waiting: 3,
      waitingProcesses: 0,
      fencingToken,
      since: Math.floor(fencingToken / 1_000),
    });
    await world.store.inner.acquire({ key: 'b', value: 'some other program', ttl: TTL, tokens: 1 });
    expect(await world.engine.inspect('b')).toMatchObject({
      owner: 'some other program',
      metadata: undefined,
      waiting: 0,
      waitingProcesses: 0,
    });
  });

  describe('close()', () => {
    const finishAndClose = async (): Promise<void> => {
      await world.engine.shutdown.drainAllCallers();
      await world.engine.shutdown.close();
    };

    it('rejects waiting and new callers at once', async () => {
      const lock = await world.acquire('a');
      const waiters = [1, 2].map(() => watch(world.acquire('a', { wait: Infinity })));
      const closed = watch(world.engine.shutdown.close(60_000));
      await world.clock.settle();
      expect(waiters.map(({ error }) => error)).toMatchObject([
        { code: 'LOCK_CLOSED', key: 'a' },
        { code: 'LOCK_CLOSED', key: 'a' },
      ]);
      expect(await rejection(world.acquire('b'))).toMatchObject({ code: 'LOCK_CLOSED' });
      expect(closed.state).toBe('pending');
      await lock.release();
      await world.clock.advance(10);
      expect(closed.state).toBe('fulfilled');
    });

    it('repeats a release for as long as Redis may keep the key, even if extend() has tried to shorten the lease', async () => {
      const lock = await world.acquire('a', { ttl: 30_000 });
      for (const method of ['renew', 'release'] as const) world.store.intercept(method, () => Promise.reject(broken()));
      await rejection(lock.extend(150));
      await rejection(lock.release());
      await world.clock.advance(5_000);
      world.store.intercept('release');
      await world.clock.advance(1_500);
      expect(await world.store.inner.inspect('a')).toBeNull();
    });

    it.each([
      ['one key', 0, 'a'],
      ['several keys', 0, ['a', 'b']],
      ['one key, which is taken during the shutdown', GRACE / 2, 'a'],
      ['several keys, which are taken during the shutdown', GRACE / 2, ['a', 'b']],
    ] as const)('holders that never finish keep their locks for one grace period (%s)', async (_, delay, key) => {
      // `TTL` is shorter than the grace period, so the locks only survive if they are renewed during the shutdown.
      const other = await world.acquire('other', { ttl: TTL });
      const closed = watch(world.engine.shutdown.drainCurrentCallers().then(() => finishAndClose()));
      await world.clock.advance(delay);
      const { signal } = await world.acquire(key, { ttl: TTL });
      await world.clock.advance(GRACE - 1);
      expect([closed.state, other.isHeld, signal.aborted]).toEqual(['pending', delay === 0, false]);
      await world.clock.advance(MARGIN);
      expect([closed.state, signal.reason]).toMatchObject(['fulfilled', { reason: 'shutdown' }]);
      expect(await world.store.inner.inspect('a')).toBeNull();
    });

    it('lets a holder finish although its maxHold is over', async () => {
      const lock = await world.acquire('a', { maxHold: 100 });
      await world.clock.advance(200);
      const closed = watch(finishAndClose());
      await world.clock.advance(GRACE / 2);
      expect([closed.state, lock.isHeld]).toEqual(['pending', false]);
      await lock.release();
      await world.clock.settle();
      expect(closed.state).toBe('fulfilled');
    });

    it('the time that other parts of the app need to close does not shorten the grace period', async () => {
      await world.engine.shutdown.drainCurrentCallers();
      await world.clock.advance(2 * GRACE);
      const lock = await world.acquire('a');
      const closed = watch(finishAndClose());
      await world.clock.advance(GRACE - MARGIN);
      expect([closed.state, lock.isHeld]).toEqual(['pending', true]);
      await lock.release();
      await world.clock.advance(MARGIN);
      expect(closed.state).toBe('fulfilled');
    });

    it.each([
      ['is silent', silence],
      ['is down', () => Promise.reject(broken())],
    ])('does not wait for the end of the leases if Redis %s', async (_, rule) => {
      const lock = await world.acquire('a');
      await world.acquire('b');
      world.store.intercept('release', rule);
      void lock.release().catch(() => undefined);
      const closed = watch(world.engine.shutdown.close(0));
      // One command for the release that is in flight, and one for the lock that is revoked.
      await world.clock.advance(2 * world.store.commandTimeout);
      expect(closed.state).toBe('fulfilled');
    });
  });
});

it('guarded() swallows the errors of a logger that throws', () => {
  const fail = (): never => {
    throw new Error('the logger is broken');
  };
  const log = guarded({
    ...{ lost: fail, releaseUnconfirmed: fail, forceReleased: fail, serverChanged: fail },
    ...{ dropped: fail, mayBeStuck: fail, listenerIsBehind: fail, wakeUpsRefused: fail, wakeUpsFail: fail },
  });
  expect(() => {
    log.lost(new LockLostError({ key: 'a', reason: 'expired' }));
    log.releaseUnconfirmed('a', 'cause');
    log.forceReleased('b');
    log.dropped('c', undefined);
    log.mayBeStuck({ key: 'd', callers: 5, heldMs: 31_000, isLastForNow: false });
    log.listenerIsBehind({ listener: 'Orders.onPaid', key: 'd', callers: 5, ms: 11_000 });
    log.wakeUpsRefused(new Error('refused'));
    log.serverChanged({ kept: 1, lost: 0, unknown: 0, graceMs: 2_000, isCertain: true });
    log.wakeUpsFail(new Error('failed'));
  }).not.toThrow();
});
