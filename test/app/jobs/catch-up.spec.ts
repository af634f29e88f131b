import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Cron, Interval, SchedulerRegistry } from '@nestjs/schedule';
import { CronTime } from 'cron';
import { eventually } from '../../support/eventually.js';
import {
  CATCH_UP,
  HOUR,
  HOURLY,
  MINUTE,
  nightly,
  pass,
  SECOND,
  startFleet,
  startOneAtNight,
} from './support/fake-time.js';
import { around, Fleet, lastTick, NAME, startReplicas, stopAll, type FleetInit } from './support/fleet.js';

afterEach(() => void jest.useRealTimers());

describe('after a tick for which all replicas were down,', () => {
  async function missTick(init: FleetInit): Promise<Fleet> {
    const fleet = await startOneAtNight({ schedule: nightly({ name: 'job' }), options: CATCH_UP, ...init });
    await stopAll(fleet);
    await pass(2 * HOUR);
    return fleet;
  }

  it.each([
    ['catches up on it', CATCH_UP, 'succeeded'],
    ['reports it', {}, 'missed: down'],
  ])('a short-lived script leaves it to the next replica, which %s after catchUpDelay', async (_, options, outcome) => {
    const fleet = await missTick({ options, module: { catchUpDelay: 5_000 } });

    await fleet.add();
    await pass(4_999);
    await stopAll(fleet);
    expect(fleet.outcomes).toEqual([]);

    await fleet.add();
    await pass(5_000);
    expect(fleet.outcomes).toEqual([outcome]);
  });

  it('an app with catchUpDelay: Infinity leaves it alone', async () => {
    const fleet = await missTick({});
    await fleet.add({ module: { catchUpDelay: Infinity } });
    await pass(HOUR);

    expect(fleet.outcomes).toEqual([]);
  });

  it('a job that the app stops in the meantime does not run', async () => {
    const fleet = await missTick({ module: { catchUpDelay: 5_000 } });
    void (await fleet.add()).cronJob.stop();
    await pass(HOUR);

    expect(fleet.outcomes).toEqual([]);
  });

  it('a job that gets its real pattern after the start runs', async () => {
    const fleet = await missTick({ module: { catchUpDelay: 5_000 } });
    const { cronJob } = await fleet.add({ schedule: Cron('0 0 29 2 *', { timeZone: 'UTC' }) });
    await pass(500);
    cronJob.setTime(new CronTime('0 3 * * *', 'UTC'));
    await pass(5_000);

    expect(fleet.outcomes).toEqual(['succeeded']);
  });
});

it.each([
  [...HOURLY[0], () => Cron('0 0 1 7 *')],
  [...HOURLY[1], () => Interval(24 * HOUR)],
])('%s catches up on its tick after a later schedule was rolled back', async (_, schedule, later) => {
  const { fleet, first, look, runTimes } = await startFleet({ schedule: schedule(), options: { catchUp: HOUR } });
  await pass(HOUR + MINUTE);
  const stable = await fleet.add();
  await first.app.close();
  const canary = await fleet.add({ schedule: later() });
  await pass(MINUTE);
  await canary.app.close();

  await pass(5 * MINUTE);
  await stable.app.close();
  await pass(HOUR);
  expect(await look()).toMatchObject({ status: 'overdue' });

  await fleet.add();
  await pass(5 * SECOND);
  expect(runTimes).toHaveLength(2);
});

it('a job that is only stopped for a part of catchUpDelay catches up', async () => {
  const init = { schedule: HOURLY[0][1](), options: { catchUp: HOUR }, module: { catchUpDelay: MINUTE } };
  const { fleet, first, runTimes } = await startFleet(init);
  await pass(SECOND);
  await first.app.close();
  await pass(HOUR);

  const { cronJob } = await fleet.add();
  await pass(SECOND);
  await cronJob.stop();
  await pass(10 * SECOND);
  cronJob.start();
  await pass(MINUTE);
  expect(runTimes).toHaveLength(1);
});

it('the log says that a late run catches up on its tick', async () => {
  const fleet = await startReplicas(1, { options: { catchUp: HOUR } });
  const due = lastTick() - 60_000;
  await fleet.fire(due);

  expect(fleet.log.at('log')).toContain(
    `Job "${NAME}" is catching up on the run scheduled for ${new Date(due).toISOString()}.`,
  );
});

describe('with waitForCompletion, a tick that cron skips during a run', () => {
  it.each([
    ['is reported with catchUp: 0', { catchUp: 0 }, ['missed: overlap', 'succeeded']],
    ['runs afterwards', {}, ['succeeded', 'succeeded']],
  ])('%s', async (_, options, outcomes) => {
    const fleet = await startReplicas(1, {
      schedule: Cron('* * * * * *', { disabled: true, waitForCompletion: true }),
      options,
    });
    const [due, finish] = [lastTick(), fleet.blockNextRun()];
    void fleet.fire(due);
    await eventually(() => fleet.runs.length === 1);
    void fleet.fire(due + 1_000);
    if ('catchUp' in options) await eventually(() => fleet.events.length === 1);
    finish();

    await eventually(() => fleet.events.length === 2);
    expect(fleet.outcomes).toEqual(outcomes);
  });
});

describe('a daily interval', () => {
  const daily = Interval('poll', 24 * HOUR);

  it.each([
    ['keeps its rhythm with catchUp', CATCH_UP, ['succeeded', 'succeeded', 'succeeded']],
    ['is reported after two periods without catchUp', {}, ['missed: down']],
  ])('that is deployed twice a day %s', async (_, options, outcomes) => {
    const fleet = await startOneAtNight({ schedule: daily, options });
    for (let deploy = 0; deploy < 6; deploy += 1) {
      await pass(13 * HOUR);
      await stopAll(fleet);
      await fleet.add();
    }
    await pass(0);

    expect(fleet.outcomes).toEqual(outcomes);
  });

  it('follows a shorter period at once', async () => {
    const fleet = await startOneAtNight({ schedule: daily });
    await pass(24 * HOUR);
    await stopAll(fleet);

    await fleet.start(2, { schedule: Interval(HOUR) });
    await pass(3 * HOUR);
    expect(fleet.runs).toHaveLength(1 + 3);
    expect(fleet.warnings).toEqual([]);
  });

  it('is not caught up after the app has deleted it', async () => {
    const fleet = await startOneAtNight({ schedule: daily, options: CATCH_UP });
    fleet.replicas[0]!.app.get(SchedulerRegistry).deleteInterval('poll');
    await pass(25 * HOUR);

    expect(fleet.runs).toEqual([]);
  });
});

describe('an interval with catchUp', () => {
  const init = { schedule: Interval('poll', MINUTE), options: { catchUp: HOUR } };
  const gapsOf = (times: number[]): number[] => times.slice(1).map((time, index) => time - times[index]!);

  it.each([
    ['a deploy', 100 * SECOND],
    ['a scale-down', 40 * SECOND],
  ])('keeps its rhythm after %s', async (_, addedAt) => {
    const { fleet, first, runTimes } = await startFleet(init);
    await pass(addedAt);
    await fleet.add();
    await pass(100 * SECOND - addedAt);
    await first.app.close();
    await pass(4 * MINUTE);

    expect(gapsOf(runTimes)).toEqual(Array(4).fill(MINUTE + SECOND));
  });

  it('is only called by its timers while the replica that ran last is up', async () => {
    let calls = 0;
    const count = around((call) => {
      calls += 1;
      return call();
    });
    const { fleet, runTimes } = await startFleet({ ...init, between: [count] });
    await pass(40 * SECOND);
    await fleet.add();
    await pass(3 * MINUTE);

    expect({ calls, runTimes }).toEqual({ calls: 6, runTimes: [MINUTE, 2 * MINUTE, 3 * MINUTE] });
  });

  it('does not run after clearInterval()', async () => {
    const { first, runTimes } = await startFleet(init);
    await pass(90 * SECOND);
    clearInterval(first.app.get(SchedulerRegistry).getInterval<NodeJS.Timeout>('poll'));
    await pass(5 * MINUTE);

    expect(runTimes).toEqual([MINUTE]);
  });
});

describe('the tick of an interval with catchUp runs as soon as the lock is free', () => {
  it.each([5, 20, 50, 57])('if another replica has started %i s later', async (seconds) => {
    const { fleet, first, runTimes } = await startFleet({ schedule: Interval(MINUTE), options: { catchUp: HOUR } });
    await pass(seconds * SECOND);
    await fleet.add();
    await pass((70 - seconds) * SECOND);

    await first.locks.withLock(NAME, { minHold: 102 * SECOND }, () => undefined);
    await pass(103 * SECOND);
    expect({ runs: runTimes.length, warnings: fleet.warnings }).toEqual({ runs: 2, warnings: [] });
  });

  it('if the app calls the method meanwhile', async () => {
    const { fleet, first } = await startFleet({ schedule: Interval(MINUTE), options: { catchUp: HOUR } });
    const endRun = fleet.blockNextRun();
    await pass(130 * SECOND);
    void first.call();
    await pass(10 * SECOND);

    endRun();
    await pass(SECOND);
    expect({ runs: fleet.runs.length, warnings: fleet.warnings }).toEqual({ runs: 2, warnings: [] });
  });
});
