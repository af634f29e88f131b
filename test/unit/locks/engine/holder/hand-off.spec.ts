import { beforeEach, describe, expect, it } from '@jest/globals';
import { runHolding } from '../../../../../lib/locks/engine/scope/async-scope.js';
import { StoreFailure } from '../../../../../lib/locks/engine/store/store-failure.js';
import { silence } from '../../../../support/tapped-store.js';
import { twoProcesses, type TestEngine } from '../../../../support/test-engine.js';
import { rejection, watch } from '../../../../support/watch.js';

/** The simulation and test/app/service/hand-off-on-redis.spec.ts show how the next caller continues a lock. */
describe('a lock that is handed off', () => {
  let one: TestEngine;
  let other: TestEngine;

  beforeEach(() => {
    [one, other] = twoProcesses();
  });

  it.each([
    ['longer than the ticket lasts', 60_000, 30_000],
    ['shorter than the ticket lasts', 30_000, 60_000],
  ])('stays taken for minHold, even after the next holder: %s', async (_, minHold, ttl) => {
    const lock = await one.acquire('a', { minHold });
    await one.clock.advance(1_000);
    const ticket = await lock.handOff(ttl);
    await one.clock.advance(1_000);
    expect((await one.store.inner.inspect('a'))?.ttl).toBeGreaterThan(Math.max(minHold, ttl) - 2_100);
    await (await other.acquire('a', { ticket })).release();
    const left = (await one.store.inner.inspect('a'))?.ttl ?? 0;
    expect([left > minHold - 2_100, left <= minHold - 1_900]).toEqual([true, true]);
  });

  it.each([
    { ticketMs: 200, ttl: 30_000, renew: true },
    { ticketMs: 5_000, ttl: 30_000, renew: true },
    { ticketMs: 5_000, ttl: 30_000, renew: false },
    { ticketMs: 60_000, ttl: 30_000, renew: true },
    { ticketMs: 200, ttl: 500, renew: true },
  ])('gives the next holder its whole ttl, and no late renewal: %j', async ({ ticketMs, ttl, renew }) => {
    const ticket = await (await one.acquire('a')).handOff(ticketMs);
    // No renewal gets a reply, because the holder blocks the event loop as soon as it has the lock.
    other.store.intercept('renew', silence);
    const lock = await other.acquire('a', { ticket, ttl, renew });
    expect(other.engine.health.renewalLag.ms).toBe(0);

    other.clock.block(0.95 * ttl);
    expect([lock.isContinued, lock.isHeld]).toEqual([true, true]);
    expect(await one.store.inner.inspect('a')).not.toBeNull();
  });

  it.each([true, false])('gets no more than the ttl of the next holder, with renew: %s', async (renew) => {
    const ticket = await (await one.acquire('a')).handOff(60_000);
    await other.acquire('a', { ticket, ttl: 5_000, renew });
    await other.clock.advance(0);
    expect((await one.store.inner.inspect('a'))?.ttl).toBe(5_000);
  });

  it('expires after the ttl of a holder that does not renew, even if Redis fails for a moment', async () => {
    const ticket = await (await one.acquire('a')).handOff(60_000);
    const notSent = new StoreFailure('the connection is down', { transient: true, applied: 'no' });
    other.store.intercept('renew', () => Promise.reject(notSent));
    await other.acquire('a', { ticket, ttl: 5_000, renew: false });
    await other.clock.advance(1_000);
    other.store.intercept('renew');
    await other.clock.advance(9_000);
    expect(await one.store.inner.inspect('a')).toBeNull();
  });

  it('counts the ttl of the next holder from the extension, however long the first command took', async () => {
    const ticket = await (await one.acquire('a')).handOff(1_500);
    other.store.intercept('replace', async ({ ms }, run) => {
      if (ms !== 2_000) await new Promise<void>((resolve) => other.clock.setTimer(800, resolve));
      return run();
    });
    const next = watch(other.acquire('a', { ticket, ttl: 2_000, renew: false }));
    await other.clock.advance(800 + 1_900);
    expect([next.value?.isContinued, next.value?.isHeld]).toEqual([true, true]);
  });

  it.each([200, 600_000])('shows no late renewal while a hand-off for %d ms waits for Redis', async (ticketMs) => {
    const lock = await one.acquire('a');
    await one.clock.advance(9_000);
    one.store.intercept('renew', silence);
    watch(lock.handOff(ticketMs));
    expect(one.engine.health.renewalLag.ms).toBe(0);
  });

  it.each<[string, (run: () => Promise<unknown>) => Promise<unknown>]>([
    ['has executed', (run) => run().then(silence)],
    ['never gets', silence],
  ])('keeps its ticket and its expiry if Redis %s the extension, and the caller gives up', async (_, hang) => {
    const ticket = await (await one.acquire('a')).handOff(5_000);
    other.store.intercept('replace', ({ ms }, run) => (ms === 30_000 ? hang(run) : run()));
    const failed = watch(other.acquire('a', { ticket, ttl: 30_000, wait: 0 }));
    await other.clock.advance(2_000);
    expect(failed.error).toMatchObject({ code: 'LOCK_BACKEND' });
    expect((await one.store.inner.inspect('a'))?.ttl).toBe(3_000);
    expect((await one.acquire('a', { ticket, wait: 0 })).isContinued).toBe(true);
  });

  it('keeps its ticket if the extension cannot be sent, and the caller gives up', async () => {
    const ticket = await (await one.acquire('a')).handOff(5_000);
    const notSent = new StoreFailure('the connection is down', { transient: true, applied: 'no' });
    other.store.intercept('replace', ({ ms }, run) => (ms === 30_000 ? Promise.reject(notSent) : run()));
    const failed = watch(other.acquire('a', { ticket, ttl: 30_000, wait: 0 }));
    await other.clock.advance(0);
    expect(failed.error).toMatchObject({ code: 'LOCK_BACKEND' });
    expect((await one.acquire('a', { ticket, wait: 0 })).isContinued).toBe(true);
  });

  it('gets a command timeout for each of its two commands, also behind another caller of its process', async () => {
    const ticket = await (await one.acquire('a')).handOff(5_000);
    const roundTrip = 0.6 * other.store.commandTimeout;
    other.store.intercept('replace', async (_, run) => {
      await new Promise<void>((resolve) => other.clock.setTimer(roundTrip, resolve));
      return run();
    });
    watch(other.acquire('a', { wait: 100_000 }));
    const next = watch(other.acquire('a', { ticket, wait: 0 }));
    await other.clock.advance(2 * roundTrip);
    expect(next.value?.isContinued).toBe(true);
  });

  it('passes on its minHold unchanged if the reply to the extension is lost', async () => {
    const ticket = await (await one.acquire('a', { minHold: 4_000 })).handOff(5_000);
    other.store.intercept('replace', ({ ms }, run) => {
      if (ms !== 30_000) return run();
      other.store.intercept('replace');
      return run().then(silence);
    });
    const next = watch(other.acquire('a', { ticket, ttl: 30_000 }));
    await other.clock.advance(2_000);
    await next.value?.release();
    expect([next.value?.isContinued, (await one.store.inner.inspect('a'))?.ttl]).toEqual([true, 2_000]);
  });

  it('stays taken for the minHold of the next holder, even if Redis gets its renewal after its release', async () => {
    const ticket = await (await one.acquire('a')).handOff();
    let renewLate = (): unknown => undefined;
    other.store.intercept('renew', (_, run) => new Promise(() => (renewLate = run)));
    await (await other.acquire('a', { ticket, ttl: 300, minHold: 5_000 })).release();
    await renewLate();
    expect((await one.store.inner.inspect('a'))?.ttl).toBe(5_000);
  });

  it('stays taken no longer than the minHold of the next holder, even if a longer renewal follows its release', async () => {
    const ticket = await (await one.acquire('a')).handOff(1_000);
    let renewLate = (): unknown => undefined;
    other.store.intercept('renew', (_, run) => new Promise((resolve) => (renewLate = () => resolve(run()))));
    await (await other.acquire('a', { ticket, ttl: 30_000, minHold: 5_000 })).release();
    renewLate();
    await other.clock.advance(0);
    expect((await one.store.inner.inspect('a'))?.ttl).toBe(5_000);
  });

  it('continues with the ticket, although another caller of its process makes an attempt at the same moment', async () => {
    const ticket = await (await one.acquire('a')).handOff();
    other.store.intercept('acquire', async (_, run) => {
      const reply = await run();
      await new Promise<void>((resolve) => other.clock.setTimer(10, resolve));
      return reply;
    });
    void other.acquire('a', { wait: 100_000 });
    const next = watch(other.acquire('a', { ticket, wait: 0 }));
    await other.clock.advance(20);
    expect(next.value?.isHeld).toBe(true);
  });

  it('gives no ticket, and stays held as before, if an inner call shares the lock before Redis has replied', async () => {
    const lock = await one.acquire('a', { ttl: 30_000 });
    const handOff = watch(lock.handOff(500));
    const inner = await runHolding(lock, () => one.acquire('a', { reentry: 'share' }));

    await one.clock.advance(2_000);
    expect(handOff.error).toMatchObject({ message: expect.stringContaining('while an inner call shares the lock') });
    expect([lock.isHeld, inner.isHeld]).toEqual([true, true]);
    expect((await one.store.inner.inspect('a'))?.ttl).toBeGreaterThan(20_000);
  });

  it('is lost before another process gets it, if Redis shortens the lease and then hangs', async () => {
    const lock = await one.acquire('a');
    one.store.intercept('renew', (_, run) => run().then(silence));
    const handOff = watch(lock.handOff(500));
    one.store.intercept('renew', silence);

    await one.clock.advance(400);
    expect(lock.isHeld).toBe(true);
    await one.clock.advance(101);
    expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' });
    expect((await other.acquire('a', { wait: 0 })).isHeld).toBe(true);

    await one.clock.advance(1_000);
    expect(handOff.error).toMatchObject({ code: 'LOCK_BACKEND' });
  });

  it('is also lost if extend() shortens the lease, and Redis hangs after the first of its two commands', async () => {
    const lock = await one.acquire('a');
    let renewals = 0;
    one.store.intercept('renew', (_, run) => ((renewals += 1) === 1 ? run() : silence()));
    const extended = watch(lock.extend(500));

    await one.clock.advance(1_500);
    expect(extended.error).toMatchObject({ code: 'LOCK_LOST' });
  });

  it('is still held if Redis hangs for less time than the ticket lasts', async () => {
    const lock = await one.acquire('a');
    one.store.intercept('renew', silence);
    const handOff = watch(lock.handOff(5_000));
    await one.clock.advance(1_500);
    expect(handOff.error).toMatchObject({ code: 'LOCK_BACKEND' });

    one.store.intercept('renew');
    await one.clock.advance(60_000);
    expect(lock.isHeld).toBe(true);
  });

  it.each<[string, () => Promise<unknown>]>([
    ['several keys', async () => (await one.acquire(['a', 'b'])).handOff()],
    ['several holders', async () => (await one.acquire('a', { permits: 2 })).handOff()],
    ['readers', async () => (await one.acquire('a', { permits: Infinity })).handOff()],
    ['a ttl out of range', async () => (await one.acquire('a')).handOff(5)],
    ['a ticket for several keys', () => one.acquire(['a', 'b'], { ticket: 'x' })],
    ['a ticket with permits', () => one.acquire('a', { ticket: 'x', permits: 2 })],
  ])('cannot have %s', async (_, act) => {
    await expect(rejection(act())).resolves.toMatchObject({ code: 'LOCK_OPTIONS' });
  });
});
