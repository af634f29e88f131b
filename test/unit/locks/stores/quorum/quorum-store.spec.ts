import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { WakeListener } from '../../../../../lib/locks/engine/store/lock-store.interface.js';
import { QuorumStore } from '../../../../../lib/locks/stores/quorum/quorum-store.js';
import { FakeClock } from '../../../../support/fake-clock.js';
import { randomFrom } from '../../../../support/random.mjs';
import { SEED } from '../../../../support/seed.js';
import { broken, silence, TappedStore } from '../../../../support/tapped-store.js';
import { rejection, watch } from '../../../../support/watch.js';

const TTL = 10_000;
const random = randomFrom(SEED);

/** The cases that neither `test/stores/lock-store.ts` nor the quorum simulation covers. */
describe('QuorumStore', () => {
  let clock: FakeClock;
  let nodes: [TappedStore, TappedStore, TappedStore];
  let store: QuorumStore;

  const make = (): QuorumStore => new QuorumStore({ nodes, clock, random });
  const request = (value = 'a') => ({ key: 'k', value, ttl: TTL, tokens: 8 });
  const token = async (value = 'a', of = store): Promise<number> => {
    const outcome = await of.acquire(request(value));
    if (outcome.status !== 'acquired') throw new Error(`The key is taken for ${value}.`);
    return outcome.fencingToken;
  };
  const values = () => Promise.all(nodes.map(async ({ inner }) => (await inner.inspect('k'))?.value));
  /** Another process takes the key on these servers. */
  const occupy = async (...of: TappedStore[]): Promise<void> => {
    for (const { inner } of of) await inner.acquire({ key: 'k', value: 'other', ttl: TTL, tokens: 1 });
  };

  beforeEach(() => {
    clock = new FakeClock();
    nodes = [new TappedStore(clock), new TappedStore(clock), new TappedStore(clock)];
    store = make();
  });

  it('a failure of a majority is permanent if each of its servers says so', async () => {
    for (const node of nodes) node.intercept('acquire', () => Promise.reject(broken({ transient: false })));
    expect(await rejection(store.acquire(request()))).toMatchObject({ transient: false });
  });

  it('a record is only intact since all servers of the majority that has replied are', async () => {
    const reply = (intactSince: number) => async () => ({ record: null, isRemoved: false, now: 9, intactSince });
    jest.spyOn(nodes[0].records, 'read').mockImplementation(reply(1));
    jest.spyOn(nodes[1].records, 'read').mockImplementation(reply(5));
    jest.spyOn(nodes[2].records, 'read').mockImplementation(silence);

    expect(await store.records.read('job')).toMatchObject({ intactSince: 5 });
  });

  it('an attempt without a majority leaves no value, and reports if a majority may be free', async () => {
    await occupy(nodes[0], nodes[1]);
    expect(await store.acquire(request())).toMatchObject({ status: 'taken', remaining: TTL, isSplit: true });
    await clock.advance(1);
    expect(await values()).toEqual(['other', 'other', undefined]);
    await occupy(nodes[2]);
    expect(await store.acquire(request())).toMatchObject({ status: 'taken', isSplit: false });
  });

  it('a lease that a majority has lost stays on the others, because its holder has to be notified first', async () => {
    await token();
    for (const { inner } of nodes.slice(1)) await inner.forceRelease('k');
    expect(await store.renew('k', 'a', TTL)).toBe('expired');
    await clock.advance(1_000);
    expect(nodes.map((node) => node.of('release').length)).toEqual([0, 0, 0]);
    await store.release('k', 'a', 0);
    expect(await values()).toEqual([undefined, undefined, undefined]);
  });

  it.each([
    ['the end of the lease on a majority', [300, TTL, TTL - 15], TTL - 15],
    ['the first end of a lease, if a server is silent', [300, TTL, undefined], 300],
    ['the second end of a lease, if all are different', [TTL, 600, 300], 600],
  ])('an attempt reports when to try again: %s', async (_, ttls, remaining) => {
    for (const [index, ttl] of ttls.entries())
      if (ttl === undefined) nodes[index]?.intercept('acquire', silence);
      else await nodes[index]?.inner.acquire({ key: 'k', value: `other ${index}`, ttl, tokens: 1 });
    const call = watch(store.acquire(request()));
    await clock.advance(5);
    expect(call.value).toMatchObject({ status: 'taken', remaining });
  });

  it('an attempt waits for slow servers no longer than one command may take', async () => {
    await occupy(nodes[1]);
    nodes[1].intercept('acquire', async (_, run) => {
      await new Promise<void>((resolve) => clock.setTimer(700, resolve));
      return run();
    });
    nodes[2].intercept('acquire', silence);
    const call = watch(store.acquire(request()));
    await clock.advance(nodes[0].commandTimeout);
    expect(call.value).toMatchObject({ status: 'taken' });
  });

  it('requests one token above the last from all servers, so that they agree without a second round', async () => {
    const first = await token('a');
    await store.release('k', 'a', 0);
    const acquires = nodes.map(({ inner }) => jest.spyOn(inner, 'acquire'));

    const second = await token('b');

    expect(second).toBeGreaterThan(first);
    for (const acquire of acquires) expect(acquire).toHaveBeenCalledWith(expect.objectContaining({ minToken: second }));
  });

  it('the second round of an attempt does not wait for a frozen server after a majority has replied', async () => {
    // The servers issue different tokens, so a second round has to raise them. By then, one server's lease is over.
    await nodes[0].inner.acquire({ ...request(), key: 'ahead', minToken: 2 ** 52 });
    nodes[1].intercept('renewQuantum', () => Promise.resolve({ status: 'expired' }));
    for (const method of ['acquire', 'renewQuantum'] as const) nodes[2].intercept(method, silence);
    const call = watch(store.acquire(request()));
    await clock.advance(5);
    await clock.settle();
    expect(call.value).toMatchObject({ status: 'taken', isSplit: true });
  });

  it('an attempt that ends before the servers are identified leaves no value after the store is closed', async () => {
    for (const [index, node] of nodes.entries()) {
      const member = { nodeId: String(index), longestTtl: TTL };
      const identify = () => new Promise((resolve) => clock.setTimer(1_500, () => resolve(member)));
      Object.assign(node, { identify });
    }
    const call = watch(store.acquire(request()));
    await clock.advance(1_100);
    expect(call.state).toBe('rejected');
    await store.close();
    await clock.advance(1_000);
    expect(await values()).toEqual([undefined, undefined, undefined]);
  });

  it('a grant that comes after the removal of its value is removed too', async () => {
    await occupy(nodes[0], nodes[1]);
    // The acquire runs after the cleanup of its value, as it does if the server lacks the script and it is sent again.
    nodes[2].intercept('acquire', (_, run) => new Promise((resolve) => clock.setTimer(100, () => resolve(run()))));
    void store.acquire(request());
    await clock.advance(200);
    expect(await values()).toEqual(['other', 'other', undefined]);
  });

  it('a key that no caller holds yet counts as expired if the servers disagree, and one is frozen', async () => {
    await token();
    await nodes[1].inner.forceRelease('k');
    nodes[2].intercept('renewQuantum', silence);
    const raising = watch(store.renewQuantum({ ...request(), lookaheadMs: -1 }));
    await clock.advance(2 * nodes[2].commandTimeout);
    await clock.settle();
    expect(raising.value).toEqual({ status: 'expired' });
  });

  it('a forced release counts if the notified holder has cleared the other servers first', async () => {
    await token();
    const later = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
    nodes[0].intercept('forceRelease', (_, run) => run().finally(() => later(20)));
    for (const node of nodes.slice(1)) node.intercept('forceRelease', (_, run) => later(10).then(run));

    const forced = watch(make().forceRelease('k'));
    await clock.advance(5);
    await store.release('k', 'a', 0);
    await clock.advance(20);
    expect(forced.value).toBe(true);
  });

  it('a holder is notified if its value is force-released, but not for the value of an earlier attempt', async () => {
    const notified: string[] = [];
    const ignore = (): void => undefined;
    store.subscribe({ onWake: ignore, onOpen: ignore, onClosed: ignore, onForceReleased: (key) => notified.push(key) });
    await occupy(nodes[0], nodes[1]);
    await store.acquire(request());
    await clock.advance(5);
    for (const { inner } of nodes) await inner.forceRelease('k');
    await token();
    const counts = nodes[2].of('acquire').map(({ value }) => {
      nodes[2].listener?.onForceReleased?.('k', value);
      return notified.length;
    });
    expect(counts).toEqual([0, 1]);
  });

  it.each([
    { holder: 'was notified by the server that replies last', removedByForce: true },
    { holder: 'has just released the lock', removedByForce: false },
  ])('forceRelease() returns $removedByForce if the holder $holder', async ({ removedByForce }) => {
    await token();
    // The holder's own release reaches these servers before the operator's command does.
    for (const node of nodes.slice(1)) jest.spyOn(node, 'forceRelease').mockResolvedValue(false);
    const slowReply = new Promise<boolean>((resolve) => {
      clock.setTimer(20, () => resolve(removedByForce));
    });
    jest.spyOn(nodes[0], 'forceRelease').mockReturnValue(slowReply);

    const released = watch(make().forceRelease('k'));
    await clock.settle();
    await clock.advance(20);
    expect(released.value).toBe(removedByForce);
  });

  it('forceRelease() does not wait for a frozen server, whether the lock is held or free', async () => {
    await token();
    nodes[0].intercept('inspect', silence);
    jest.spyOn(nodes[0], 'forceRelease').mockImplementation(silence);

    expect([await store.forceRelease('k'), await store.forceRelease('k')]).toEqual([true, false]);
  });

  it('fencing tokens cost a second command only until the clocks of the servers are known', async () => {
    for (let turn = 0; turn < 10; turn += 1) {
      await token();
      await store.release('k', 'a', 0);
      await clock.advance(20);
    }
    expect(nodes.flatMap((node) => node.of('acquire')).length).toBeLessThanOrEqual(30 + 4);
  });

  it('after a hand-over, every majority has the token of the last caller, even if one server was ahead', async () => {
    const ahead = { ...request('before'), minToken: 2 * (await token('before')) };
    await store.release('k', 'before', 0);
    await nodes[1].inner.acquire(ahead);
    await nodes[1].inner.release('k', 'before', 0);
    await token();
    const { fencingToken } = (await store.renewQuantum({ ...request(), lookaheadMs: 20 })) as { fencingToken: number };
    await store.release('k', 'a', 0);
    nodes[1].intercept('acquire', silence);
    expect(await token('b', make())).toBeGreaterThan(fencingToken + 7);
  });

  it('renewQuantum() does not wait for a frozen server if the others have no majority for another quantum', async () => {
    await token();
    await nodes[1].inner.forceRelease('k');
    nodes[2].intercept('inspect', silence);
    const turn = watch(store.renewQuantum({ ...request(), lookaheadMs: 20 }));
    await clock.settle();
    expect(turn.value).toEqual({ status: 'wanted' });
  });

  it('a renewal restores the key on a minority that has lost it', async () => {
    await token();
    await nodes[1].inner.forceRelease('k');
    expect(await store.renew('k', 'a', TTL)).toBe('renewed');
    await clock.settle();
    expect(new Set(await values()).size).toBe(1);
  });

  it("a renewal that shortens the lease returns 'resent' until all servers have replied", async () => {
    await token();
    nodes[2].intercept('renew', silence);
    expect(await store.renew('k', 'a', TTL / 2, true)).toBe('resent');
    expect(await store.renew('k', 'a', TTL)).toBe('renewed');
  });

  it('a process that has acquired the key leaves the queue on the servers that had refused it', async () => {
    await occupy(nodes[1]);
    await store.acquireOrQueue({ ...request(), nextPollInMs: undefined });
    await clock.settle();
    expect(nodes.map((node) => node.of('leaveQueue').length)).toEqual([0, 1, 0]);
  });

  describe('wake-ups', () => {
    let events: string[];
    const listenerOf = (index: 0 | 1 | 2): WakeListener => nodes[index].listener as WakeListener;

    beforeEach(() => {
      events = [];
      store.subscribe({
        onWake: (key) => events.push(`wake ${key}`),
        onOpen: () => events.push('open'),
        onClosed: (refusal) => events.push(refusal === undefined ? 'closed' : refusal.message),
        onTrouble: (error) => events.push(error.message),
      });
    });

    it('work while a majority of the subscriptions is open', () => {
      listenerOf(0).onOpen();
      expect(events).toEqual([]);
      listenerOf(1).onOpen();
      listenerOf(2).onOpen();
      listenerOf(0).onClosed();
      expect(events).toEqual(['open']);
      listenerOf(1).onClosed();
      listenerOf(1).onOpen();
      expect(events).toEqual(['open', 'closed', 'open']);
    });

    it('are reported once as refused or failing, as soon as no majority is left', () => {
      listenerOf(0).onTrouble?.(new Error('trouble'));
      listenerOf(0).onClosed(new Error('no'));
      expect(events).toEqual([]);
      for (const index of [1, 2] as const) {
        listenerOf(index).onTrouble?.(new Error('trouble'));
        listenerOf(index).onClosed(new Error('no'));
      }
      expect(events).toEqual(['trouble', 'no']);
    });

    it('arrive again when a majority allows them', () => {
      for (const index of [0, 1, 2] as const) listenerOf(index).onClosed(new Error('no'));
      for (const index of [0, 1] as const) listenerOf(index).onOpen();
      expect(events).toEqual(['no', 'open']);
    });

    it('of all servers count once, a moment after the first one', async () => {
      for (const index of [0, 2, 1] as const) listenerOf(index).onWake('k');
      listenerOf(0).onWake('other');
      expect(events).toEqual([]);
      await clock.advance(5);
      expect(events).toEqual(['wake k', 'wake other']);
    });
  });
});
