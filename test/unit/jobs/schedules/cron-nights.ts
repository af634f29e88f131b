// Compares the module's ticks with the firings of real `CronJob`s. It runs once for each major version of `cron`.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import type { CronJob } from 'cron';
import * as fc from 'fast-check';
import { CronFirings } from '../../../../lib/jobs/schedules/cron-firings.js';
import { CronSchedule } from '../../../../lib/jobs/schedules/cron-schedule.js';
import { SEED } from '../../../support/seed.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** When the clocks go forward, and when they go back. */
const CHANGES = {
  'Europe/Berlin': { forward: '2027-03-28T01:00Z', back: '2027-10-31T01:00Z' },
  'Australia/Sydney': { forward: '2027-10-02T16:00Z', back: '2027-04-03T16:00Z' },
  // On Lord Howe Island, the clocks change by only half an hour.
  'Australia/Lord_Howe': { forward: '2027-10-02T15:30Z', back: '2027-04-03T15:00Z' },
  // On the Chatham Islands, the clocks change at a quarter to the hour.
  'Pacific/Chatham': { forward: '2027-09-25T14:00Z', back: '2027-04-03T14:00Z' },
  // In the next three zones, the clocks change around midnight.
  'America/Santiago': { forward: '2027-09-05T04:00Z', back: '2027-04-04T03:00Z' },
  'America/Havana': { forward: '2027-03-14T05:00Z', back: '2027-11-07T05:00Z' },
  'Africa/Cairo': { forward: '2027-04-29T22:00Z', back: '2027-10-28T21:00Z' },
};

type ZoneName = keyof typeof CHANGES;
type Direction = 'forward' | 'back';
type Zone = { readonly timeZone: string } | { readonly utcOffset: number } | Record<string, never>;
type Night = [ZoneName, Direction, pattern: string];

const NIGHTS: Night[] = [
  ['Europe/Berlin', 'back', '30 2 * * *'],
  ['Australia/Sydney', 'forward', '30 2 * * *'],
  ['America/Santiago', 'forward', '30 0 * * *'],
];

const MORE_NIGHTS: Night[] = [
  ['Europe/Berlin', 'forward', '20 30 2 * * *'],
  ['Europe/Berlin', 'back', '*/20 * * * *'],
  ['Australia/Sydney', 'forward', '15,45 2 * * *'],
  ['Australia/Lord_Howe', 'forward', '15,40 2 * * *'],
  ['Australia/Lord_Howe', 'back', '45 1 * * *'],
  ['Pacific/Chatham', 'forward', '0 2 * * *'],
  ['America/Santiago', 'back', '30 23 * * *'],
  ['America/Havana', 'forward', '30 0 * * *'],
  ['America/Havana', 'back', '30 0 * * *'],
  ['Africa/Cairo', 'forward', '0 0 * * *'],
  ['Africa/Cairo', 'back', '30 23 * * *'],
];

const iso = (time: number | undefined): string => (time === undefined ? 'none' : new Date(time).toISOString());

/** A process with one job, under fake timers. */
export class Replica {
  readonly job: CronJob;
  readonly firings: { readonly at: number; readonly due: number | undefined }[] = [];

  constructor(version: typeof CronJob, cronTime: string, zone: Zone) {
    const firings = new CronFirings();
    const onTick = (): void => void this.firings.push({ at: Date.now(), due: firings.takeTick(this.job, 'job')?.due });

    this.job = version.from({ cronTime, onTick, ...zone });
  }

  /** Runs the job from `from` to its first firing at or after `to`, and returns the times of the firings. */
  run(from: number, to: number): number[] {
    jest.useFakeTimers({ now: from });
    this.job.start();
    do jest.advanceTimersToNextTimer();
    while (Date.now() < to);
    void this.job.stop();

    return this.firings.map(({ at }) => at);
  }

  expectEachFiringDueAtOnce(): void {
    expect(this.firings.map(({ due }) => iso(due))).toEqual(this.firings.map(({ at }) => iso(at)));
  }
}

function expectTicksAt({ job }: Pick<Replica, 'job'>, ticks: readonly number[], times: readonly number[]): void {
  const schedule = new CronSchedule(job);
  const first = Math.min(...ticks);

  for (const time of times.filter((each) => first <= each && each < Math.max(...ticks))) {
    const found = { at: iso(time), last: iso(schedule.lastBetween(first, time)), next: iso(schedule.nextAfter(time)) };
    const index = ticks.findIndex((tick) => tick > time);
    expect(found).toEqual({ at: iso(time), last: iso(ticks[index - 1]), next: iso(ticks[index]) });
  }
}

export function describeTicksOf(version: typeof CronJob, effort: 'quick' | 'thorough'): void {
  /** Checks the computed ticks at these `minutes` after a clock change. A second replica starts at `minutes[0]`. */
  function expectNight(timeZone: ZoneName, direction: Direction, pattern: string, minutes: readonly number[]): void {
    const change = Date.parse(CHANGES[timeZone][direction]);
    const times = minutes.map((minute) => change + minute * MINUTE);

    const running = new Replica(version, pattern, { timeZone });
    const ticks = running.run(change - (pattern.endsWith('* * * *') ? 3 * HOUR : 2 * DAY), change + 2 * HOUR);
    running.expectEachFiringDueAtOnce();
    expectTicksAt(running, ticks, [...times, change - 1, change, ...ticks, ...ticks.map((tick) => tick - 1)]);

    const newcomer = new Replica(version, pattern, { timeZone });
    newcomer.run(times[0] ?? change, change + 2 * HOUR);
    newcomer.expectEachFiringDueAtOnce();
  }

  afterEach(() => {
    jest.useRealTimers();
  });

  describe('the ticks are the firings of a running job, wherever a search starts', () => {
    it.each(effort === 'quick' ? NIGHTS : [...NIGHTS, ...MORE_NIGHTS])(
      'in %s, when the clocks go %s, with %s',
      (timeZone, direction, pattern) => {
        expectNight(timeZone, direction, pattern, [5, -55, -10, 20, 40, 70]);
      },
    );

    it(`in any of these nights, with any pattern (SEED=${SEED})`, async () => {
      const zones = fc.constantFrom(...(Object.keys(CHANGES) as ZoneName[]));
      const directions = fc.constantFrom<Direction>('forward', 'back');
      const patterns = fc
        .tuple(
          fc.constantFrom('0', '20'),
          fc.constantFrom('0', '30', '59', '15,40', '10,50'),
          fc.constantFrom('*', '0', '1', '2', '3', '23', '0,23', '1,2', '2,3'),
        )
        .map((fields) => `${fields.join(' ')} * * *`);
      const minutes = fc.array(fc.integer({ min: -90, max: 90 }), { minLength: 4, maxLength: 4 });
      const numRuns = effort === 'quick' ? 3 : 10;

      await fc.assert(fc.property(zones, directions, patterns, minutes, expectNight), { seed: SEED, numRuns });
    });

    it.each<Zone>([
      {},
      { timeZone: '' },
      { timeZone: 'UTC+3' },
      { utcOffset: 0 },
      { utcOffset: 2 },
      { utcOffset: -30 },
    ])('with the options %j', (zone) => {
      const now = Date.parse('2027-01-15T12:00Z');
      const replica = new Replica(version, '0 3 * * *', zone);

      const ticks = replica.run(now, now + 2 * DAY);

      replica.expectEachFiringDueAtOnce();
      expectTicksAt(replica, ticks, [...ticks, now + DAY]);
    });
  });

  // Each case has a pattern of its own, so that no cached result is reused.
  it.each<[ZoneName, string, string, number]>([
    ['Australia/Lord_Howe', '41 1 * * *', 'winter', 2 * HOUR],
    ['Australia/Lord_Howe', '42 1 * * *', 'summer', 2 * HOUR],
    ['Europe/Berlin', '11,41 * * * *', 'winter', 2 * HOUR],
    ['Europe/Berlin', '12,42 * * * *', 'summer', 2 * HOUR],
    ['America/Havana', '43 0 * * 0', 'winter', 8 * DAY],
  ])(
    'in %s, the ticks of %s in the repeated hour are the same if asked for in %s',
    (timeZone, pattern, season, clockSkewMs) => {
      const change = Date.parse(CHANGES[timeZone].back);
      jest.useFakeTimers({ now: change - clockSkewMs });
      const ticks: number[] = [];
      const job = version.from({ cronTime: pattern, timeZone, onTick: () => void ticks.push(Date.now()), start: true });
      while (Date.now() < change + 2 * HOUR) jest.advanceTimersToNextTimer();
      void job.stop();

      jest.setSystemTime(change + (season === 'winter' ? DAY : -DAY));

      expectTicksAt({ job }, ticks, [...ticks, change - 16 * HOUR]);
    },
  );

  it('jobs with the same pattern and zone share the calculations of cron', () => {
    const now = Date.parse('2027-02-15T12:00:30Z');
    jest.useFakeTimers({ now });
    const create = (): CronJob =>
      version.from({ cronTime: '* * * * *', timeZone: 'Asia/Tokyo', onTick: () => undefined });
    const calculate = jest.spyOn(Object.getPrototypeOf(create().cronTime) as CronJob['cronTime'], 'getNextDateFrom');

    const found = Array.from({ length: 100 }, () => new CronSchedule(create()).lastBetween(now - 6 * HOUR, now));
    const calculations = calculate.mock.calls.length;
    calculate.mockRestore();

    expect(new Set(found)).toEqual(new Set([now - 30_000]));
    expect(calculations).toBeLessThan(10);
  });
}
