import { beforeEach, describe, expect, it } from '@jest/globals';
import { guarded, type LockLog } from '../../../../../lib/locks/engine/context/lock-log.interface.js';
import { LeaseReleaser } from '../../../../../lib/locks/engine/lease/lease-releaser.js';
import type { LeaseHolder } from '../../../../../lib/locks/engine/lease/lease.interface.js';
import { Lease } from '../../../../../lib/locks/engine/lease/lease.js';
import { Recovery } from '../../../../../lib/locks/engine/recovery/recovery.js';
import { Cleaner } from '../../../../../lib/locks/engine/store/cleaner.js';
import { FakeClock } from '../../../../support/fake-clock.js';
import { broken, silence, TappedStore } from '../../../../support/tapped-store.js';
import { rejection, watch } from '../../../../support/watch.js';

const TTL = 30_000;
const MAX_REMOVALS = 10_000;

describe('Cleaner and LeaseReleaser', () => {
  let clock: FakeClock;
  let store: TappedStore;
  let cleaner: Cleaner;
  let recovery: Recovery;
  let releaser: LeaseReleaser;

  const mine = { key: 'a', value: 'mine', ttl: TTL };
  const isSettled = async (): Promise<boolean> => {
    const settled = watch(cleaner.removals.wait());
    await clock.settle();
    return settled.state === 'fulfilled';
  };
  /** A lease on `a` that is not renewed, with these holders. */
  const leaseWith = (...holders: Pick<LeaseHolder, 'minHoldLeft'>[]): Lease => {
    const ignore = (): void => undefined;
    const listener = { tryHandOver: () => false, onLeaseEnded: ignore, onLeaseLost: ignore, reconcile: ignore };
    const context = { store, clock, quantum: { handOvers: 0, ms: 0 } };
    const init = { ...mine, renew: false, isTransferable: false, permits: 1, sentAt: clock.now() };
    const lease = new Lease(listener, context, init);
    for (const holder of holders)
      lease.addHolder({ ...holder, ageMs: 0, ended: silence, interrupt: ignore, onLost: ignore });
    return lease;
  };
  const leaseWhoseReleaseFails = (): Lease => Object.assign(leaseWith(), { release: () => Promise.reject(broken()) });

  beforeEach(() => {
    clock = new FakeClock();
    store = new TappedStore(clock);
    cleaner = new Cleaner(store, clock);
    recovery = new Recovery({ store, clock, cleaner, log: guarded({} as LockLog) });
    releaser = new LeaseReleaser(cleaner, clock, recovery);
  });

  it('sends every removal, but retries at most 10,000', async () => {
    store.intercept('release', () => Promise.reject(broken()));
    for (let count = 0; count < MAX_REMOVALS + 50; count += 1) cleaner.remove({ ...mine, key: `key-${count}` });
    expect(store.of('release')).toHaveLength(MAX_REMOVALS + 50);
    await clock.settle();
    expect(cleaner.removals.count).toBe(MAX_REMOVALS);
  });

  it('repeats the removal of at most 10,000 values that are in doubt', async () => {
    for (let count = 0; count < MAX_REMOVALS + 50; count += 1) {
      cleaner.markInDoubt(`value-${count}`);
      if (count % MAX_REMOVALS === 0) await clock.settle();
      cleaner.remove({ ...mine, value: `value-${count}` });
    }
    await clock.settle();
    store.calls.length = 0;
    await clock.advance(1_000);
    expect(store.of('release')).toHaveLength(MAX_REMOVALS);
    await clock.advance(4_000);
    cleaner.markInDoubt('mine');
    expect(cleaner.isInDoubt('mine')).toBe(true);
  });

  it('gives up when the lease must have expired', async () => {
    store.intercept('release', () => Promise.reject(broken()));
    cleaner.remove(mine);
    await clock.advance(TTL);
    expect(await isSettled()).toBe(false);
    await clock.advance(TTL * 2);
    expect(await isSettled()).toBe(true);
    expect(clock.pending).toBe(0);
  });

  it('gives up after a permanent failure', async () => {
    store.intercept('release', () => Promise.reject(broken({ transient: false })));
    cleaner.remove(mine);
    expect(await isSettled()).toBe(true);
    expect(store.of('release')).toHaveLength(1);
  });

  it('leaves the queue only with the first removal of a value, because the process may queue again later', async () => {
    cleaner.markInDoubt('mine');
    cleaner.remove({ ...mine, isQueued: true });
    await clock.advance(5_000);
    expect(store.calls.map(({ method }) => method)).toEqual(['leaveQueue', 'release', 'release']);
  });

  it('restores the value of a ticket in its key, with the original expiry', async () => {
    await store.inner.acquire({ ...mine, tokens: 1 });
    cleaner.remove({ ...mine, ticketToRestore: { value: 'ticket', expiresAt: clock.now() + 5_000 } });
    await clock.settle();
    expect(await store.inner.inspect('a')).toMatchObject({ value: 'ticket', ttl: 5_000 });
  });

  it('repeats a release after a failover, even if the old master only confirmed it on a retry', async () => {
    await rejection(releaser.release(leaseWhoseReleaseFails()));
    await clock.settle();
    store.calls.length = 0;
    recovery.endedLeases.replayRecentReleases(() => false);
    expect(store.of('release')).toHaveLength(1);
  });

  it.each([
    ['removes', 'before its deadline, which some servers of a quorum may still have', 1, 1],
    ['leaves', 'at its deadline, because it ends by itself', 0, 0],
  ])('%s a lease that its holder lost %s', (_, when, left, removals) => {
    const lease = leaseWith({ minHoldLeft: 0 });
    clock.block(lease.validUntil - left - clock.now());
    releaser.onLost(lease);
    expect(store.of('release')).toHaveLength(removals);
  });

  it('does not let a late command keep a handed-off lock beyond the expiry of its ticket', async () => {
    cleaner.markInDoubt('mine');
    releaser.handOff(leaseWith(), 2_000);
    await clock.advance(5_000);
    expect(store.of('release').map(({ ms }) => ms)).toEqual([1_000, 0]);
  });

  it('keeps a key until minHold ends, even if its lease was lost and a late command puts the value back', async () => {
    cleaner.markInDoubt('mine');
    const lease = leaseWith({ minHoldLeft: 60_000 });
    clock.block(lease.validUntil - clock.now());
    releaser.onLost(lease);
    await clock.advance(1_000);
    expect(store.of('release')).toMatchObject([{ ms: 59_000 }]);
    // The wall clock is set forward.
    clock.block((clock.jumpedMs = 3_600_000));
    await clock.advance(0);
    expect(store.of('release')[1]).toMatchObject({ ms: 59_000 });
  });

  it('sends an unconfirmed release with a minHold twice more, each time with the time that is left', async () => {
    await rejection(releaser.release(leaseWhoseReleaseFails(), 60_000));
    await clock.advance(5_000);
    expect(store.of('release').map(({ ms }) => ms)).toEqual([60_000, 59_000, 55_000]);
  });
});
