// A tick either runs or shows as trouble, and that trouble ends as the manual says. false-alarms.spec.ts has the opposite.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Cron, Interval } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { NAME } from './support/fleet.js';
import { HOUR, MINUTE, pass, SECOND, START, startFleet } from './support/monitored-fleet.js';

/** The first tick of each is an hour after the start. */
const HOURLY = [
  ['a cron job', () => Cron('30 0 * * * *', { timeZone: 'UTC' })],
  ['an interval', () => Interval(HOUR)],
] as const;
const SCHEDULES = [...HOURLY, ['a job for one date', () => Cron(new Date(START + HOUR))]] as const;
const FIRST_TICK = new Date(START + HOUR).toISOString();

afterEach(() => {
  jest.useRealTimers();
});

const OUTAGES = [
  ...SCHEDULES.map(([job, schedule]) => ({ job, schedule, redis: 'keeps its data', catchUp: 0 })),
  ...SCHEDULES.map(([job, schedule]) => ({
    job,
    schedule,
    redis: 'is away for longer than catchUp',
    catchUp: 10 * SECOND,
  })),
  ...HOURLY.map(([job, schedule]) => ({ job, schedule, redis: 'loses its data', catchUp: 0 })),
];

describe('after a fault of Redis,', () => {
  it.each(OUTAGES)(
    '$job shows the tick of an outage as missed until a manual run, if Redis $redis',
    async ({ schedule, redis, catchUp }) => {
      const { fleet, first, look } = await startFleet({ schedule: schedule(), options: { catchUp } });
      const control = first.app.get(LockTestControl);
      await pass(HOUR - SECOND);
      if (redis === 'loses its data') await first.locks.internals.jobs.records.remove(NAME);
      control.fail();
      await pass(20 * SECOND);
      control.recover();

      await pass(3 * SECOND);
      expect(await look()).toMatchObject({ isInTrouble: true });
      await pass(MINUTE);
      expect(await look()).toMatchObject({ status: 'missed', missedTick: FIRST_TICK });

      await first.locks.runNow(NAME);
      expect(await look()).toMatchObject({ isInTrouble: false });
      expect(fleet.outcomes).toEqual(['missed: backend', 'succeeded']);
    },
  );

  it.each(SCHEDULES)('%s is known again if its record was lost', async (_, schedule) => {
    const { first, look } = await startFleet({ schedule: schedule() });
    await pass(MINUTE);
    await first.locks.internals.jobs.records.remove(NAME);
    await pass(MINUTE);

    expect(await look()).toMatchObject({ status: 'new', nextTick: FIRST_TICK });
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

it('a job for one date whose record was deleted during an outage stays gone', async () => {
  const { first } = await startFleet({ schedule: Cron(new Date(START + HOUR)) });
  const [{ records }, control] = [first.locks.internals.jobs, first.app.get(LockTestControl)];
  await pass(HOUR - SECOND);
  await records.remove(NAME);
  control.fail();
  await pass(MINUTE);
  control.recover();
  await pass(MINUTE);

  expect(await records.describe(NAME)).toBeUndefined();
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
