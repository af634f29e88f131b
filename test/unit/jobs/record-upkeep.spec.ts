import { expect, it } from '@jest/globals';
import { RedisLockService } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import type { KnownSchedule } from '../../../lib/jobs/record-upkeep.js';
import { startModule } from '../../support/start-module.js';

const HOUR = 3_600_000;

/** A tick each hour, of which one is at `due`. */
function hourlyAround(due: number): KnownSchedule {
  const nextAfter = (time: number): number => due + (Math.floor((time - due) / HOUR) + 1) * HOUR;
  const lastBetween = (from: number, to: number): number | undefined => {
    const last = nextAfter(to) - HOUR;
    return last >= from ? last : undefined;
  };
  return { kind: 'calendar', nextAfter, lastBetween };
}

it('a replica that starts does not plan a tick that a replica with a faster clock has run already', async () => {
  const module = await startModule({ imports: [RedisLockTestingModule.forRoot()] });
  const { jobs } = module.get(RedisLockService);
  const due = Date.now() + HOUR / 2;
  await jobs.records.write('export', { version: 1, tick: due, next: due + HOUR });

  expect(await jobs.findOwedTick(jobs.define('export', {}), hourlyAround(due))).toBeUndefined();

  // The next run would report an earlier tick as missed.
  expect(await jobs.records.describe('export')).toMatchObject({ nextTick: due + HOUR });
});
