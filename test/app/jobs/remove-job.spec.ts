import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Interval } from '@nestjs/schedule';
import { CronJob } from 'cron';
import type { AddJobOptions } from 'nestjs-redis-lock';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { deferred } from '../../support/deferred.js';
import {
  addReport,
  CATCH_UP,
  HOUR,
  MINUTE,
  nightlyCronJob,
  pass,
  SECOND,
  startEmpty,
  startFleet,
} from './support/fake-time.js';
import { Fleet, NAME, testingModules, type FleetInit, type Replica } from './support/fleet.js';

const START = Date.parse('2030-01-01T02:00:00Z');
const DATE = new Date(START + HOUR);
const JOB = 'reminder';

/** Two replicas, an hour before `DATE`. `ticks` has the tick of each run of a job that `add()` has added. */
async function start(init: FleetInit = {}) {
  jest.useFakeTimers({ now: START });
  const fleet = await new Fleet(testingModules(), init).start(2);
  const [first, second] = fleet.replicas as [Replica, Replica];
  const ticks: number[] = [];

  const add = ({ locks }: Replica, time: Date | string, options: AddJobOptions, work = (): unknown => 'done'): void =>
    locks.addJob(JOB, CronJob.from({ cronTime: time, timeZone: 'UTC', onTick: () => {} }), options, (_, { due }) => {
      ticks.push(due.getTime());
      return work();
    });
  const listed = async () => (await first.locks.internals.jobs.records.list(10)).filter(({ name }) => name === JOB);
  return { fleet, first, second, ticks, add, listed };
}

afterEach(() => void jest.useRealTimers());

describe('a job of addJob()', () => {
  it('leaves no record and no second run if it is removed during its run', async () => {
    const { fleet, first } = await startEmpty(2);
    const finish = deferred();
    const work = jest.fn(() => finish.promise);
    for (const replica of fleet.replicas) addReport(replica, work);
    await pass(HOUR);

    for (const { locks } of fleet.replicas) await locks.removeJob('report');
    finish.resolve();
    await pass(48 * HOUR);

    expect(work).toHaveBeenCalledTimes(1);
    expect(await first.locks.lastRun('report')).toBeNull();
    expect(fleet.log.at('warn', 'error')).toEqual([]);
    await expect(first.locks.runNow('report')).rejects.toThrow('no such job');
  });

  it('is not run again by a standby when another replica removes it', async () => {
    const { fleet } = await startEmpty(2);
    const finish = deferred();
    const work = jest.fn(() => finish.promise);
    for (const replica of fleet.replicas) addReport(replica, work);
    await pass(HOUR);

    await fleet.replicas[0]!.locks.removeJob('report');
    await pass(MINUTE);
    finish.resolve();
    await pass(HOUR);
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('is caught up after it was removed with keepRecord in a shutdown', async () => {
    const { fleet, first } = await startEmpty(1);
    const work = jest.fn();
    addReport(first, work);
    await pass(MINUTE);
    await first.locks.removeJob('report', { keepRecord: true });
    await pass(2 * HOUR);
    expect(work).not.toHaveBeenCalled();

    addReport(await fleet.add(), work);
    await pass(MINUTE);
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('runs the tick that was waiting when it was removed with keepRecord and added again', async () => {
    const { first } = await startEmpty(1);
    const work = jest.fn();
    addReport(first, work);
    await first.locks.withLock('report', { minHold: '2h' }, () => {});
    await pass(HOUR + MINUTE);

    await first.locks.removeJob('report', { keepRecord: true });
    addReport(first, work);
    await pass(2 * HOUR);
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('leaves no record if a run fails after its job was replaced, and the new one was removed', async () => {
    const { first } = await startEmpty(1);
    const run = deferred();
    addReport(first, () => run.promise);
    await pass(HOUR);

    await first.locks.removeJob('report', { keepRecord: true });
    addReport(first, () => undefined);
    await first.locks.removeJob('report');
    await pass(0);
    run.reject(new Error('The tenant is gone.'));
    await pass(MINUTE);

    expect(await first.locks.lastRun('report')).toBeNull();
  });

  it('is removed by removeJob() as a map() callback, while other invalid second arguments are refused', async () => {
    const { locks } = (await startEmpty(1)).first;
    locks.addJob('report', nightlyCronJob(), {}, () => 1);

    await expect(locks.removeJob('report', true as never)).rejects.toThrow('pass an object');
    await expect(locks.removeJob('report', { keep: true } as never)).rejects.toThrow('keepRecord');
    await locks.removeJob('report');
    await expect(locks.runNow('report')).rejects.toThrow('no such job');
  });
});

it('a job that the replicas remove one after the other stays gone', async () => {
  const { fleet, first } = await startFleet({});
  const replicas = [first, await fleet.add()];
  for (const { locks } of replicas) locks.addJob('tenant', new CronJob('0 0 1 7 *', () => {}), {}, () => {});

  for (const { locks } of replicas) {
    await locks.removeJob('tenant');
    await pass(10 * MINUTE);
  }
  expect(await first.locks.internals.jobs.records.describe('tenant')).toBeUndefined();
});

describe('a reminder is sent once and stays out of the list', () => {
  const REMOVALS: [when: string, run: (own: Replica, other: Replica) => Promise<unknown>][] = [
    ['in its run', (own) => own.locks.removeJob(JOB)],
    ['twice', (own) => own.locks.removeJob(JOB).then(() => own.locks.removeJob(JOB))],
    ['after its run', async (own) => setTimeout(() => void own.locks.removeJob(JOB))],
    ['by a replica that does not have it, during its run', (_, other) => other.locks.removeJob(JOB)],
    ['in a run that fails', (own) => own.locks.removeJob(JOB).then(() => Promise.reject(new Error('No address.')))],
  ];

  it.each(REMOVALS)('if it is removed %s, and added again until the end of catchUp', async (_, run) => {
    const { fleet, first, second, ticks, add, listed } = await start();
    add(first, DATE, CATCH_UP, () => run(first, second));
    await pass(HOUR + SECOND);

    for (const ms of [10 * MINUTE, 5 * HOUR + 45 * MINUTE]) {
      await pass(ms);
      add(await fleet.add(), DATE, CATCH_UP);
      await pass(MINUTE);
      expect(await listed()).toEqual([]);
    }
    await pass(24 * HOUR);

    expect({ ticks, listed: await listed() }).toEqual({ ticks: [DATE.getTime()], listed: [] });
    expect(fleet.events.filter(({ outcome }) => outcome === 'missed')).toEqual([]);
  });

  it('if its run is interrupted after it has removed itself, which is reported once', async () => {
    const { fleet, first, second, ticks, add, listed } = await start();
    const options = { ...CATCH_UP, onInterrupted: 'repeat' } as const;
    add(second, DATE, options, () => second.locks.removeJob(JOB).then(() => deferred().promise));
    await pass(HOUR + SECOND);

    await second.app.close();
    add(first, DATE, options);
    await pass(HOUR);

    expect({ ticks, listed: await listed() }).toEqual({ ticks: [DATE.getTime()], listed: [] });
    expect(fleet.outcomes).toEqual(['interrupted']);
  });
});

describe.each([
  ['one date', DATE],
  ['a pattern', '0 3 * * *'],
])("a job for %s with 'repeat', which is removed during its run,", (_, time) => {
  const options = { ...CATCH_UP, onInterrupted: 'repeat' } as const;

  /** Resolves when the job runs on the first replica, and the second replica has removed it. */
  async function startRun() {
    const started = await start();
    const end = deferred();
    started.add(started.first, time, options, () => end.promise);
    await pass(HOUR + SECOND);
    await started.second.locks.removeJob(JOB);
    return { ...started, finish: end.resolve };
  }

  it.each(['before', 'after'])('is repeated if it is added %s a shutdown interrupts that run', async (order) => {
    const { fleet, first, second, ticks, add } = await startRun();
    if (order === 'after') await first.app.close();
    add(second, time, options);
    await pass(MINUTE);
    if (order === 'before') await first.app.close();
    await pass(MINUTE);

    expect(ticks).toEqual([DATE.getTime(), DATE.getTime()]);
    expect(fleet.outcomes).toEqual(['interrupted', 'succeeded']);
  });

  it('is repeated by its own replica, if that has added it again and then loses its lease', async () => {
    const { first, ticks, add, finish } = await startRun();
    const control = first.app.get(LockTestControl);
    await first.locks.removeJob(JOB);
    add(first, time, options);
    await pass(MINUTE);

    control.fail();
    await pass(MINUTE);
    control.recover();
    finish();
    await pass(MINUTE);
    expect(ticks).toEqual([DATE.getTime(), DATE.getTime()]);
  });

  it.each(['before', 'after'])('is not repeated if it is added %s that run finishes', async (order) => {
    const { second, ticks, add, finish } = await startRun();
    if (order === 'after') finish();
    await pass(SECOND);
    add(second, time, options);
    await pass(MINUTE);
    finish();
    await pass(HOUR);

    expect(ticks).toEqual([DATE.getTime()]);
  });

  it('is not repeated if it has removed itself', async () => {
    const { first, second, ticks, add } = await start();
    add(first, time, options, () => first.locks.removeJob(JOB).then(() => deferred().promise));
    await pass(HOUR + SECOND);
    add(second, time, options);
    await first.app.close();
    await pass(HOUR);

    expect(ticks).toEqual([DATE.getTime()]);
  });

  it('is not repeated after a forced release', async () => {
    const { second, ticks, add } = await startRun();
    await second.locks.forceRelease(JOB);
    add(second, time, options);
    await pass(HOUR);

    expect(ticks).toEqual([DATE.getTime()]);
  });

  it('stays out of the list if that run is interrupted, and does not keep an earlier date from running', async () => {
    const { first, second, ticks, add } = await startRun();
    await first.app.close();
    expect(await second.locks.internals.jobs.records.list(10)).toEqual([]);

    add(second, new Date(START), options);
    await pass(HOUR);
    expect(ticks).toEqual([DATE.getTime(), START]);
  });
});

describe('a tick that has run before the removal does not run again', () => {
  it('for a caller of runOnce() that is more ticks behind than the record lists', async () => {
    const { first, second } = await start();
    const work = jest.fn();
    const dates = Array.from({ length: 12 }, (_, index) => new Date(START - (12 - index) * SECOND));

    for (const due of dates) await first.locks.runOnce(JOB, { due, ...CATCH_UP }, work);
    await first.locks.removeJob(JOB);
    await pass(HOUR);
    for (const due of dates) await second.locks.runOnce(JOB, { due, ...CATCH_UP }, work);

    expect(work).toHaveBeenCalledTimes(dates.length);
  });

  it('for a date whose run was followed by runs for eight earlier dates', async () => {
    const { first, ticks, add } = await start();
    const dates = [20, 0, 1, 2, 3, 4, 5, 6, 7].map((seconds) => START - MINUTE + seconds * SECOND);

    for (const date of [...dates, dates[0]!]) {
      add(first, new Date(date), CATCH_UP, () => first.locks.removeJob(JOB));
      await pass(5 * MINUTE);
    }
    expect(ticks).toEqual(dates);
  });

  it('for a late caller without catchUp, although the key of the tick has expired', async () => {
    const { first, second } = await start();
    const due = new Date();
    await first.locks.runOnce(JOB, { due }, () => 1);
    await first.locks.removeJob(JOB);
    await pass(90 * SECOND);

    expect(await second.locks.runOnce(JOB, { due }, () => 1)).toEqual({ ran: false, reason: 'elsewhere' });
    expect(await second.locks.lastRun(JOB)).toBeNull();
  });

  it('on another replica whose interval fires within minHold', async () => {
    const { fleet, first } = await start({ schedule: Interval(MINUTE), options: CATCH_UP });
    await pass(20 * SECOND);
    await fleet.add();
    await pass(50 * SECOND);

    await first.locks.internals.jobs.records.remove(NAME);
    await pass(40 * SECOND);
    expect(fleet.runs).toHaveLength(1);
    await pass(20 * SECOND);
    expect(fleet.runs).toHaveLength(2);
  });
});

describe('a job that is added under the name of a removed one', () => {
  async function startAfterFailure() {
    const started = await start();
    const { first, add } = started;
    add(first, '0 * * * *', CATCH_UP, () => Promise.reject(new Error('No address.')));
    await pass(HOUR + SECOND);
    await first.locks.removeJob(JOB);
    await pass(2.5 * HOUR);
    return started;
  }

  it.each([
    ['an earlier', -MINUTE],
    ['a later', MINUTE],
    ['a future', 3 * HOUR],
  ])('runs for %s date', async (_, offset) => {
    const { fleet, second, ticks, add } = await startAfterFailure();
    const date = new Date(DATE.getTime() + offset);
    add(second, date, CATCH_UP);
    await pass(HOUR);

    expect(ticks).toEqual([DATE.getTime(), date.getTime()]);
    expect(fleet.outcomes).toEqual(['failed', 'succeeded']);
  });

  it('is reported if its date is before all ticks that the tombstone names, because it may have run', async () => {
    const { fleet, first, second, ticks, add } = await start();
    add(first, '* * * * *', CATCH_UP);
    await pass(10 * MINUTE + SECOND);
    await first.locks.removeJob(JOB);

    add(second, new Date(START + 30 * SECOND), CATCH_UP);
    await pass(24 * HOUR);
    expect(ticks).toHaveLength(10);
    expect(fleet.events.filter(({ outcome }) => outcome === 'missed')).toMatchObject([{ reason: 'late' }]);
  });

  it('has no last run, and no unmet tick from the time in between', async () => {
    const { fleet, second, add, listed } = await startAfterFailure();
    add(second, '0 * * * *', CATCH_UP);
    await pass(MINUTE);
    expect(await listed()).toEqual([
      { name: JOB, nextTick: DATE.getTime() + 3 * HOUR, lastRun: null, unsettledTicks: [] },
    ]);

    await pass(HOUR);
    expect(fleet.outcomes).toEqual(['failed', 'succeeded']);
  });

  it.each([
    ['at once', async () => undefined],
    ['later', () => new Promise((resolve) => setTimeout(resolve, SECOND))],
  ])('shows the failure of the run that has added it, if that fails %s', async (_, work) => {
    const { first, ticks, add, listed } = await start();
    const next = new Date(DATE.getTime() + HOUR);
    add(first, DATE, CATCH_UP, async () => {
      await first.locks.removeJob(JOB);
      add(first, next, CATCH_UP);
      await work();
      throw new Error('No address.');
    });
    await pass(HOUR + MINUTE);
    expect(await listed()).toMatchObject([{ nextTick: next.getTime(), lastRun: { state: 'failed' } }]);

    await pass(HOUR);
    expect(ticks).toEqual([DATE.getTime(), next.getTime()]);
  });

  it("repeats the run of the removed one with 'repeat', if a shutdown interrupts that run", async () => {
    const { fleet, first, second, ticks, add, listed } = await start();
    const options = { ...CATCH_UP, onInterrupted: 'repeat' } as const;
    const later = '0 3,5 * * *';
    add(second, '0 3 * * *', options, () => deferred().promise);
    await pass(HOUR + SECOND);

    await second.locks.removeJob(JOB);
    add(second, later, options);
    await pass(MINUTE);
    await second.app.close();
    add(first, later, options);
    await pass(MINUTE);

    expect(ticks).toEqual([DATE.getTime(), DATE.getTime()]);
    expect(fleet.outcomes).toEqual(['interrupted', 'succeeded']);
    expect(await listed()).toMatchObject([{ nextTick: DATE.getTime() + 2 * HOUR }]);
  });

  it('keeps its next tick if the run of the removed one has added it', async () => {
    const { first, ticks, add, listed } = await start();
    const next = new Date(DATE.getTime() + HOUR);
    add(first, DATE, CATCH_UP, () => {
      void first.locks.removeJob(JOB);
      add(first, next, CATCH_UP);
    });
    await pass(HOUR + SECOND);
    expect(await listed()).toMatchObject([{ nextTick: next.getTime() }]);

    await pass(HOUR);
    expect(ticks).toEqual([DATE.getTime(), next.getTime()]);
  });
});
