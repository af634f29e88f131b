import { setTimeout as pause } from 'node:timers/promises';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { startCluster, type TestCluster } from '../../../chaos/harness/servers/redis-cluster.js';
import type { SlotMove } from '../../../chaos/harness/servers/slot-move.js';
import { eventually } from '../../../support/eventually.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import type { RedisServer } from '../../../support/redis-server.js';

/** The longest that a `withLock()` call may take while the slot of its keys moves again and again. */
const STALL_MS = 2_000;
const MOVES = 6;
/** Time for a wake-up and an attempt. Without the wake-up, the process would retry after one or two seconds. */
const WOKEN_MS = 300;

/** The fault matrix in `test/chaos` also moves slots, but only with single keys and without time limits. */
describe('a slot that moves to another node while callers contend for its keys', () => {
  let cluster: TestCluster;
  let one: NestContext;
  let two: NestContext;

  beforeAll(async () => {
    cluster = await startCluster({ masters: 2, replicas: 0 });
    const lock = { connection: cluster.connection, keyPrefix: 'lock:' };
    [one, two] = await Promise.all([startContext({ lock }), startContext({ lock })]);
  });

  const reshard = async (slot: number): Promise<SlotMove> => {
    const source = await cluster.ownerOf(slot);
    return cluster.reshard(slot, cluster.nodes.find((node) => node !== source) as RedisServer);
  };

  it('delays its locks only while it moves, and holders keep theirs', async () => {
    const slot = await cluster.slotOf('{moving}');
    const kept = await one.locks.acquire('{moving}:kept');
    const pair = { permits: 2, ttl: 60_000 };
    const places = [await one.locks.acquire('{moving}:pair', pair), await two.locks.acquire('{moving}:pair', pair)];
    let isOver = false;
    let holders = 0;
    let longest = 0;
    /** Two processes take sets that have a key in common. */
    const contend = async ({ locks }: NestContext, other: string): Promise<void> => {
      while (!isOver) {
        const since = performance.now();
        await locks.withLock(['{moving}:common', `{moving}:${other}`], async () => {
          expect((holders += 1)).toBe(1);
          await pause(1);
          holders -= 1;
        });
        longest = Math.max(longest, performance.now() - since);
      }
    };
    const contending = Promise.all([contend(one, 'x'), contend(two, 'y')]);
    for (let move = 0; move < MOVES; move += 1) {
      await pause(50);
      await (await reshard(slot)).finish();
    }
    isOver = true;
    await contending;
    expect(longest).toBeLessThan(STALL_MS);
    expect(await one.locks.tryAcquire('{moving}:pair', pair)).toBeNull();
    for (const lock of [kept, ...places]) expect(await lock.release()).toBe('released');
  });

  it('hands its locks over to a process that has waited since before the move, and is subscribed on the former node', async () => {
    const keys = Array.from({ length: 10 }, (_, index) => `{awaited}:${index}`);
    const terms = { ttl: 60_000, wait: 60_000 };
    const held = await Promise.all(keys.map((key) => one.locks.acquire(key, terms)));
    const got = keys.map(async (key) => {
      const lock = await two.locks.acquire(key, terms);
      return { lock, at: performance.now() };
    });
    await eventually(async () => (await one.locks.inspect(keys.at(-1) ?? ''))?.waitingProcesses === 1);
    await (await reshard(await cluster.slotOf('{awaited}'))).finish();
    for (const [index, lock] of held.entries()) {
      await lock.release();
      const free = performance.now();
      const next = await got[index];
      expect((next?.at ?? NaN) - free).toBeLessThan(WOKEN_MS);
      await next?.lock.release();
    }
  });

  it('takes no lock from its holder within half of the ttl', async () => {
    const ttl = 2_000;
    const tag = '{half}';
    const slot = await cluster.slotOf(tag);
    const held = await Promise.all(['a', 'b', 'c'].map((name) => one.locks.acquire(`${tag}:${name}`, { ttl })));
    // Start the move just before the next renewal.
    await pause(0.3 * ttl);
    const move = await reshard(slot);
    await move.moveKeys(3);
    await pause(ttl / 2);
    await move.finish();
    await pause(ttl);
    expect(held.map(({ signal }) => signal.aborted)).toEqual([false, false, false]);
    const outcomes = await Promise.all(held.map((lock) => lock.release()));
    expect(outcomes).toEqual(['released', 'released', 'released']);
  });
});
