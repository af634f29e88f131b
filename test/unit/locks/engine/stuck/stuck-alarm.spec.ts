import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { guarded, type LockLog, type StuckLock } from '../../../../../lib/locks/engine/context/lock-log.interface.js';
import type { WaitRequest } from '../../../../../lib/locks/engine/queue/wait-request.js';
import type { StoredLock } from '../../../../../lib/locks/engine/store/lock-store.interface.js';
import { MAX_NOTES_PER_BATCH, StuckAlarm } from '../../../../../lib/locks/engine/stuck/stuck-alarm.js';
import { deservesWarning, mayBeStuck } from '../../../../../lib/locks/engine/stuck/stuck-rule.js';
import { MemoryServer } from '../../../../../lib/locks/stores/memory/memory-server.js';
import { MemoryStore } from '../../../../../lib/locks/stores/memory/memory-store.js';
import { FakeClock } from '../../../../support/fake-clock.js';

const WAIT_MS = 10_000;

describe('StuckAlarm', () => {
  let clock: FakeClock;
  let server: MemoryServer;
  let store: MemoryStore;
  let alarm: StuckAlarm;
  let logged: StuckLock[];

  beforeEach(() => {
    [clock, logged] = [new FakeClock(), []];
    server = new MemoryServer(clock);
    store = new MemoryStore(server);
    const log: Partial<LockLog> = { mayBeStuck: (lock) => logged.push(lock) };
    alarm = new StuckAlarm({ clock, store, log: guarded(log as LockLog) });
  });

  async function hold(name: string, length: number): Promise<string[]> {
    const keys = Array.from({ length }, (_, index) => `${name}:${index}`);
    for (const key of keys) await store.acquire({ key, value: 'host:1:a#1', ttl: 3_600_000, tokens: 1 });
    await clock.advance(1_000);
    return keys;
  }

  function giveUp(keys: readonly string[]): void {
    const request = { requestedAt: clock.now() - WAIT_MS, options: { wait: WAIT_MS, permits: 1 } };
    for (const key of keys) alarm.onGaveUp({ ...request, key } as WaitRequest);
  }

  /** In each round, one caller for each key waits and gives up. */
  async function refuse(rounds: number, keys: readonly string[]): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      giveUp(keys);
      await clock.advance(WAIT_MS);
    }
  }

  it('names three of thousands of stuck keys in ten minutes, and says that it leaves out more', async () => {
    const keys = await hold('order', 2_000);
    await refuse(50, keys);
    expect(logged.map(({ isLastForNow }) => isLastForNow)).toEqual([false, false, true]);

    await refuse(20, keys);
    expect(new Set(logged.map(({ key }) => key)).size).toBe(6);
  });

  it('writes a bounded number of notes each second, catches up soon, and then writes nothing', async () => {
    const [burst, stuck] = [await hold('burst', 5_000), await hold('stuck', 1)];
    const add = jest.spyOn(store.giveUps, 'add');
    giveUp(burst);
    await clock.advance(2_500);
    expect(add).toHaveBeenCalledTimes(3 * MAX_NOTES_PER_BATCH);

    await clock.advance(60_000);
    expect(add).toHaveBeenCalledTimes(1_000);

    await refuse(5, stuck);
    expect(logged).toMatchObject([{ key: 'stuck:0', callers: 5 }]);
  });

  it('counts each of many callers on one key, with one note a second', async () => {
    const keys = await hold('hot', 1);
    const add = jest.spyOn(store.giveUps, 'add');
    for (let caller = 0; caller < 300; caller += 1) {
      giveUp(keys);
      await clock.advance(10);
    }
    await clock.advance(5_000);
    expect([add.mock.calls.length, (await store.giveUps.read('hot:0'))?.giveUps?.callers]).toEqual([4, 300]);
  });

  it('goes on after the store has failed, sends a last batch when it closes, and then nothing', async () => {
    const keys = await hold('order', 1);
    server.isDown = true;
    await refuse(2, keys);
    server.isDown = false;
    await refuse(2, keys);

    giveUp(keys);
    await alarm.close();
    await refuse(2, keys);
    expect((await store.giveUps.read('order:0'))?.giveUps?.callers).toBe(3);
  });
});

it.each<
  [value: string, callers: number, heldMs: number, more: 'late' | 'released' | '', shows: boolean, logs: boolean]
>([
  ['host:1:a#1', 5, 9_999, '', false, false],
  ['host:1:a#1', 5, 10_000, '', true, false],
  ['host:1:a#1', 5, 30_000, '', true, true],
  ['host:1:a#1', 4, 30_000, '', false, false],
  ['host:1:a#1', 1, 29_999, 'late', false, false],
  ['host:1:a#1', 1, 30_000, 'late', true, true],
  ['host:1:a#1', 5, 30_000, 'released', false, false],
  ['.3.host:1:a#1 1', 5, 29_999, '', false, false],
  ['.3.host:1:a#1 1', 5, 30_000, '', true, true],
])('the stuck rule for %j, %i callers, %i ms %s', (...[value, callers, heldMs, more, ...verdicts]) => {
  const giveUps = { callers, hasLateListener: more === 'late', heldMs };
  const lock: StoredLock = { value, ttl: 1, processes: 0, lastToken: 1, isReleased: more === 'released', giveUps };
  expect([mayBeStuck(lock), deservesWarning(lock)]).toEqual(verdicts);
});
