import { beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryServer } from '../../lib/locks/stores/memory/memory-server.js';
import { MemoryStore } from '../../lib/locks/stores/memory/memory-store.js';
import { FakeClock } from '../support/fake-clock.js';
import { describeLockStore } from './lock-store.js';

const TTL = 60_000;

describe('MemoryStores of one process', () => {
  let clock: FakeClock;
  let server: MemoryServer;
  let one: MemoryStore;
  let other: MemoryStore;
  let woken: string[];

  const acquire = (store: MemoryStore, value: string, key = 'a') => store.acquire({ key, value, ttl: TTL, tokens: 1 });
  const contend = (store: MemoryStore, value: string, key = 'a') =>
    store.acquireOrQueue({ key, value, ttl: TTL, tokens: 1 });
  const open = async (name: string): Promise<MemoryStore> => {
    const store = new MemoryStore(server);
    await new Promise<void>((resolve) =>
      store.subscribe({
        onWake: (key) => void woken.push(`${name}: ${key}`),
        onOpen: resolve,
        onClosed: () => undefined,
      }),
    );
    return store;
  };

  beforeEach(async () => {
    woken = [];
    clock = new FakeClock();
    server = new MemoryServer(clock);
    [one, other] = [await open('one'), await open('other')];
  });

  it('exclude each other, and a release wakes the waiting one, for which the key is reserved', async () => {
    await acquire(one, 'mine');
    expect(await contend(other, 'theirs')).toMatchObject({ status: 'taken', holderWakesQueue: true });
    expect(await one.inspect('a')).toMatchObject({ processes: 1 });
    const replies = await Promise.all([one.release('a', 'mine', 0), acquire(one, 'again')]);
    expect(replies).toMatchObject(['released', { status: 'taken' }]);
    expect(new Set(woken)).toEqual(new Set(['other: a']));
    expect(await contend(other, 'theirs')).toMatchObject({ status: 'acquired' });
    expect(await one.inspect('a')).toMatchObject({ value: 'theirs', processes: 0 });
  });

  it('wake the first store in a queue when another store leaves it, because the lease may have become shorter', async () => {
    await acquire(one, 'mine');
    await contend(other, 'theirs');
    await one.release('a', 'mine', 1);
    await clock.settle();
    expect(woken).toEqual([]);
    await one.leaveQueue('a');
    await clock.settle();
    expect(woken).toEqual(['other: a']);
  });

  it('a store that is closed leaves its queues, and the key that is reserved for it', async () => {
    await acquire(one, 'mine');
    await contend(other, 'theirs');
    await one.release('a', 'mine', 0);
    await acquire(one, 'mine', 'b');
    await contend(other, 'theirs', 'b');
    await other.close();
    expect(await acquire(one, 'mine')).toMatchObject({ status: 'acquired' });
    expect(await one.inspect('b')).toMatchObject({ value: 'mine', processes: 0 });
  });

  it('forget keys that are no longer used', async () => {
    for (let round = 0; round < 10; round++) {
      for (let index = 0; index < 500; index++)
        await one.acquire({ key: `${round}-${index}`, value: 'x', ttl: 100, tokens: 1 });
      clock.block(1_000);
    }
    expect(server.size).toBeLessThanOrEqual(1_000);
  });
});

describeLockStore('MemoryStore', async () => {
  const clock = new FakeClock();
  const store = new MemoryStore(new MemoryServer(clock));
  const ageBy = async (part: number, key: string): Promise<void> =>
    clock.block(((await store.inspect(key))?.ttl ?? 0) * part);
  return { store, expire: (key) => ageBy(1, key), age: (key) => ageBy(0.6, key) };
});
