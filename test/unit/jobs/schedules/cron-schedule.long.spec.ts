import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import * as fc from 'fast-check';
import { CronFirings } from '../../../../lib/jobs/schedules/cron-firings.js';
import { CronSchedule } from '../../../../lib/jobs/schedules/cron-schedule.js';
import { SEED } from '../../../support/seed.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const NOON = Date.parse('2027-01-15T12:00:00Z');

type Zone = { readonly timeZone: string } | { readonly utcOffset: number } | Record<string, never>;

const iso = (time: number | undefined): string => (time === undefined ? 'none' : new Date(time).toISOString());

/** A real `CronJob` under fake timers. For each firing, it notes what `cron` had planned, and what the module computes. */
class WatchedJob {
  readonly planned: string[] = [];
  readonly computed: string[] = [];
  readonly job: CronJob;
  readonly #firings = new CronFirings();
  #next: number;

  constructor(cronTime: string | Date, zone: Zone, now: number) {
    jest.useFakeTimers({ now });
    this.job = CronJob.from({ cronTime, onTick: () => this.#onTick(), start: true, ...zone });
    this.#next = this.job.nextDate().toMillis();
  }

  takeTick(): number | undefined {
    return this.#firings.takeTick(this.job, 'job')?.due;
  }

  /** Lets the next timer fire this much later than planned. */
  fireLate(ms: number): void {
    jest.setSystemTime(Date.now() + ms);
    jest.advanceTimersToNextTimer();
  }

  #onTick(): void {
    this.planned.push(iso(this.#next));
    this.computed.push(iso(this.takeTick()));
    if (!this.job.runOnce) this.#next = this.job.nextDate().toMillis();
  }
}

afterEach(() => {
  jest.useRealTimers();
});

describe('the due time of a firing is the time that cron has planned', () => {
  describe.each([
    ['Europe/Berlin', 'begins', '2027-03-28T01:00:00Z'],
    ['Europe/Berlin', 'ends', '2027-10-31T01:00:00Z'],
    ['America/New_York', 'begins', '2027-03-14T07:00:00Z'],
    ['America/New_York', 'ends', '2027-11-07T06:00:00Z'],
    // On Lord Howe Island, the clocks move by half an hour.
    ['Australia/Lord_Howe', 'begins', '2027-10-02T15:30:00Z'],
    ['Australia/Lord_Howe', 'ends', '2027-04-03T15:00:00Z'],
  ])('in %s, when summer time %s', (timeZone, _, change) => {
    // The daily patterns name times that the clock change skips or repeats.
    it.each(['*/20 * * * *', '0 * * * *', '30 1 * * *', '0 2 * * *', '15 2 * * *'])('with %s', (pattern) => {
      const watched = new WatchedJob(pattern, { timeZone }, Date.parse(change) - 2 * HOUR - 1);

      do watched.fireLate(300);
      while (Date.now() < Date.parse(change) + 2 * HOUR);

      expect(watched.planned).not.toEqual([]);
      expect(watched.computed).toEqual(watched.planned);
    });

    it('with a tick in each second', () => {
      const watched = new WatchedJob('* * * * * *', { timeZone }, Date.parse(change) - 2_500);

      for (let count = 0; count < 5; count += 1) watched.fireLate(300);

      expect(watched.planned).toHaveLength(5);
      expect(watched.computed).toEqual(watched.planned);
    });
  });

  it.each([
    [0, '2027-01-16T03:00:00.000Z'],
    [330, '2027-01-15T21:30:00.000Z'],
    [-210, '2027-01-16T06:30:00.000Z'],
    [-30, '2027-01-16T03:30:00.000Z'],
  ])('with a utcOffset of %d minutes', (utcOffset, due) => {
    const watched = new WatchedJob('0 3 * * *', { utcOffset }, NOON);

    watched.fireLate(300);

    expect(watched.planned).toEqual([due]);
    expect(watched.computed).toEqual([due]);
  });

  it('in the time zone of the machine', () => {
    const watched = new WatchedJob('0 3 * * *', {}, NOON);

    watched.fireLate(300);

    expect(watched.planned).toHaveLength(1);
    expect(watched.computed).toEqual(watched.planned);
  });

  it.each([0, 300, DAY])('with a Date, if the timer is %d ms late', (late) => {
    const due = NOON + HOUR + 123;
    const watched = new WatchedJob(new Date(due), {}, NOON);

    watched.fireLate(late);

    expect(watched.computed).toEqual([iso(due)]);
    expect(new CronSchedule(watched.job).nextAfter(due)).toBe(Infinity);
  });

  it('if the timer is almost a whole period late', () => {
    const watched = new WatchedJob('0 * * * *', { timeZone: 'UTC' }, NOON + 1);

    watched.fireLate(HOUR - 1);

    expect(watched.computed).toEqual([iso(NOON + HOUR)]);
  });
});

it('a timer that is a whole period late counts as the latest tick, for which cron does not fire again', () => {
  const watched = new WatchedJob('0 * * * *', { timeZone: 'UTC' }, NOON + 1);

  watched.fireLate(HOUR);
  watched.fireLate(0);

  expect(watched.computed).toEqual([iso(NOON + 2 * HOUR), iso(NOON + 3 * HOUR)]);
});

it('fireOnTick() is not a tick, before or after a firing', async () => {
  const watched = new WatchedJob('0 * * * *', { timeZone: 'UTC' }, NOON + 1);

  await watched.job.fireOnTick();
  watched.fireLate(0);
  await watched.job.fireOnTick();

  expect(watched.computed).toEqual(['none', iso(NOON + HOUR), 'none']);
});

it(`lastBetween() finds the same tick as stepping through all ticks (SEED=${SEED})`, async () => {
  // Each pattern comes with a time span that contains a few of its ticks.
  const patterns = fc.constantFrom<[string, number]>(
    ['* * * * * *', 10_000],
    ['0,1,2,59 * * * * *', 3 * MINUTE],
    ['*/7 * * * * *', MINUTE],
    ['*/25 9-10 * * *', 2 * DAY],
    ['0 3 * * 1-5', 10 * DAY],
    ['0 0 31 * *', 200 * DAY],
  );
  const zones = fc.constantFrom<Zone>({ timeZone: 'UTC' }, { timeZone: 'Asia/Kathmandu' }, { utcOffset: -210 });
  const permille = fc.integer({ min: 0, max: 1_000 });
  // Most bugs are at the bounds of the range, so move the bounds onto a tick, or 1 ms beside it.
  const nudge = fc.constantFrom(undefined, -1, 0, 1);
  const bounds = fc.record({ start: fc.integer({ min: 0, max: 365 * DAY }), length: permille, from: nudge, to: nudge });

  jest.useFakeTimers({ now: NOON });
  const property = fc.property(patterns, zones, bounds, ([cronTime, span], zone, chosen) => {
    const job = CronJob.from({ cronTime, onTick: () => undefined, ...zone });
    const planAfter = (time: number): number => {
      jest.setSystemTime(time);
      return job.nextDate().toMillis();
    };
    const near = (time: number, by: number | undefined): number => (by === undefined ? time : planAfter(time) + by);
    const from = near(NOON + chosen.start, chosen.from);
    const to = near(NOON + chosen.start + (span * chosen.length) / 1_000, chosen.to);

    let last: number | undefined;
    for (let tick = planAfter(from - 1); tick <= to; tick = planAfter(tick)) last = tick;

    expect(iso(new CronSchedule(job).lastBetween(from, to))).toBe(iso(last));
  });
  await fc.assert(property, { seed: SEED, numRuns: 50 });
});
