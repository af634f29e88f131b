import { beforeEach, describe, expect, it } from '@jest/globals';
import { guarded, type LockLog, type StuckLock } from '../../../../lib/engine/context/lock-log.interface.js';
import { GiveUps } from '../../../../lib/engine/queue/give-ups.js';
import type { WaitRequest } from '../../../../lib/engine/queue/wait-request.js';
import { FakeClock } from '../../../support/fake-clock.js';

const WAIT_MS = 10_000;

describe('with thousands of keys on which callers give up', () => {
  let clock: FakeClock;
  let giveUps: GiveUps;
  let logged: StuckLock[];

  beforeEach(() => {
    [clock, logged] = [new FakeClock(), []];
    const log: Partial<LockLog> = { mayBeStuck: (lock) => logged.push(lock) };
    giveUps = new GiveUps({ clock, log: guarded(log as LockLog) });
  });

  const keysOf = (name: string, length: number): string[] => Array.from({ length }, (_, index) => `${name}:${index}`);

  /** In each round, one caller for each key waits and gives up. */
  function refuse(rounds: number, keysIn: (round: number) => readonly string[]): void {
    for (let round = 0; round < rounds; round += 1) {
      const request = { requestedAt: clock.now(), options: { wait: WAIT_MS } };
      clock.block(WAIT_MS);
      for (const key of keysIn(round)) giveUps.onGaveUp({ ...request, key } as WaitRequest, false);
    }
  }

  it('the log names three stuck keys in ten minutes, and says that it leaves out more', () => {
    const keys = keysOf('order', 5_000);
    refuse(60, () => keys);
    expect(logged.map(({ isLastForNow }) => isLastForNow)).toEqual([false, false, true]);

    refuse(10, () => keys);
    expect(new Set(logged.map(({ key }) => key)).size).toBe(6);
  });

  it('memory stays bounded, and a key that gets stuck later is still found', () => {
    refuse(1, () => keysOf('burst', 50_000));
    refuse(6, (round) => ['stuck', ...keysOf(`round ${round}`, 200)]);

    expect(giveUps.recent().length).toBeLessThanOrEqual(1_000);
    expect(logged).toMatchObject([{ key: 'stuck', callers: 5 }]);
  });
});
