// A healthy job is never in trouble. A tick that has not run shows as trouble, which ends as the manual says.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Cron, Interval } from '@nestjs/schedule';
import { CronJob, CronTime } from 'cron';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import {
  HOUR,
  HOURLY,
  MINUTE,
  pass,
  SECOND,
  START,
  startAtNight,
  startFleet,
  THREE,
  yearly,
} from './support/fake-time.js';
import { NAME, type Fleet, type FleetInit, type Replica } from './support/fleet.js';

const everyMinute = { schedule: Cron('* * * * *', { timeZone: 'UTC' }) };
const JULY = '2030-07-01T00:00:00.000Z';
const ALL_SCHEDULES = [...HOURLY, ['a job for one date', () => Cron(new Date(START + HOUR))]] as const;
const FIRST_TICK = new Date(START + HOUR).toISOString();

const OUTAGES = [
  ...ALL_SCHEDULES.map(([job, schedule]) => ({ job, schedule, redis: 'keeps its data', catchUp: 0 })),
  ...ALL_SCHEDULES.map(([job, schedule]) => ({
    job,
    schedule,
    redis: 'is away for longer than catchUp',
    catchUp: 10 * SECOND,
  })),
  ...HOURLY.map(([job, schedule]) => ({ job, schedule, redis: 'loses its data', catchUp: 0 })),
];

async function replace(fleet: Fleet, old: Replica): Promise<Replica> {
  const replica = await fleet.add();
  await old.app.close();
  return replica;
}

afterEach(() => void jest.useRealTimers());

describe('an interval is not in trouble', () => {
  const schedule = Interval(MINUTE);

  it.each([
    ['before its first run', 40 * SECOND, {}],
    ['after a run', 100 * SECOND, {}],
    ['with an infinite catchUpDelay', 100 * SECOND, { catchUpDelay: Infinity }],
  ])('if a deploy replaces its replica %s', async (_, deployAt, module) => {
    const { fleet, first, monitor, alarms, runTimes } = await startFleet({ schedule, module });
    await monitor(deployAt);
    await replace(fleet, first);
    await monitor(2 * MINUTE);

    expect(runTimes).toContain(deployAt + MINUTE);
    expect({ alarms, warnings: fleet.warnings }).toEqual({ alarms: [], warnings: [] });
  });

  it('if a deploy replaces one replica before a tick, and the other one after it', async () => {
    const { fleet, first, monitor, alarms } = await startFleet({ schedule });
    await monitor(30 * SECOND);
    const second = await fleet.add();

    await monitor(80 * SECOND);
    await replace(fleet, first);
    await monitor(20 * SECOND);
    await replace(fleet, second);
    await monitor(2 * MINUTE);

    expect({ alarms, warnings: fleet.warnings }).toEqual({ alarms: [], warnings: [] });
  });

  it('if the replica that has run it for long is scaled down', async () => {
    const { fleet, first, monitor, alarms } = await startFleet({ schedule });
    await pass(40 * SECOND);
    await fleet.add();
    await pass(30 * MINUTE);

    await first.app.close();
    await monitor(3 * MINUTE);

    expect(alarms).toEqual([]);
  });

  it('if its minHold lets only every other call run', async () => {
    const { monitor, alarms, runTimes } = await startFleet({ schedule, options: { minHold: 70 * SECOND } });
    await monitor(3 * MINUTE);

    expect({ alarms, runTimes }).toEqual({ alarms: [], runTimes: [MINUTE, 3 * MINUTE] });
  });
});

describe('an interval is in trouble', () => {
  it('as soon as its tick is overdue, if no replica is up', async () => {
    const { first, monitor, alarms } = await startFleet({ schedule: Interval(MINUTE) });
    await pass(MINUTE);
    await first.app.close();
    await monitor(MINUTE + 6 * SECOND);

    expect(alarms).toEqual([2 * MINUTE + 6 * SECOND]);
  });

  it('after two periods, if deploys keep resetting its timer', async () => {
    const { fleet, first, monitor, alarms } = await startFleet({ schedule: Interval(MINUTE) });
    for (let [deploys, replica] = [0, first]; deploys < 4; deploys += 1) {
      await monitor(45 * SECOND);
      replica = await replace(fleet, replica);
    }

    expect([alarms[0], alarms.at(-1)]).toEqual([2 * MINUTE + 3 * SECOND, 3 * MINUTE]);
    expect(fleet.outcomes).toEqual(['missed: down']);
  });
});

describe('a job whose schedule has become less frequent is not in trouble', () => {
  it.each([
    ['a cron job', everyMinute, yearly],
    ['an interval', { schedule: Interval(MINUTE) }, { schedule: Interval(24 * HOUR) }],
  ])('if the old replica of %s has run once more', async (_, before, after) => {
    const { fleet, first, monitor, alarms, runTimes } = await startFleet(before);
    await pass(70 * SECOND);
    await fleet.add(after);
    await monitor(55 * SECOND);
    await first.app.close();
    await monitor(5 * MINUTE);

    expect(runTimes).toHaveLength(2);
    expect({ alarms, warnings: fleet.warnings }).toEqual({ alarms: [], warnings: [] });
  });

  it('after a canary with the frequent schedule is rolled back', async () => {
    const { fleet, look, monitor, alarms } = await startFleet(yearly);
    await pass(2 * MINUTE);
    const canary = await fleet.add(everyMinute);
    await monitor(3 * MINUTE);
    await canary.app.close();
    await monitor(3 * MINUTE);

    expect({ alarms, nextTick: (await look()).nextTick }).toEqual({ alarms: [], nextTick: JULY });
  });

  it('after setTime()', async () => {
    const { first, monitor, alarms } = await startFleet(everyMinute);
    await pass(10 * MINUTE);
    first.cronJob.setTime(new CronTime('0 0 1 7 *', 'UTC'));
    await monitor(3 * MINUTE);

    expect(alarms).toEqual([]);
  });

  it('if it was stopped when the app started', async () => {
    const { first, monitor, alarms } = await startFleet({ schedule: Cron('* * * * *', { disabled: true }) });
    first.cronJob.start();
    await pass(MINUTE);
    first.cronJob.setTime(new CronTime('0 0 1 7 *', 'UTC'));
    await monitor(3 * MINUTE);

    expect(alarms).toEqual([]);
  });

  it('if one replica has changed a job of addJob() later than another', async () => {
    const { fleet, first, monitor, alarms } = await startFleet(yearly);
    const second = await fleet.add();
    const change = async ({ locks }: Replica, pattern: string): Promise<void> => {
      await locks.removeJob('tenant', { keepRecord: true });
      locks.addJob('tenant', new CronJob(pattern, () => {}), {}, () => {});
    };
    for (const replica of [first, second]) await change(replica, '* * * * *');

    await change(first, '0 0 1 7 *');
    await monitor(40 * SECOND, 'tenant');
    await second.app.close();
    await monitor(3 * MINUTE, 'tenant');

    expect(alarms).toEqual([]);
  });

  it('if all replicas were down at a tick of the old schedule, and the log names that tick', async () => {
    const { fleet, first, look } = await startFleet(everyMinute);
    await pass(0);
    await first.app.close();
    await pass(40 * SECOND);
    await fleet.start(2, yearly);
    await pass(0);

    expect(await look()).toMatchObject({ isInTrouble: false, nextTick: JULY });
    expect(fleet.warnings).toEqual([expect.stringContaining('2030-01-01T02:01:00.000Z')]);
  });
});

describe('after a Redis outage at its tick,', () => {
  const SCHEDULES = [
    ['a cron job', Cron('30 0 * * * *', { timeZone: 'UTC' })],
    ['an interval', Interval(HOUR)],
  ] as const;

  async function alarmsAfterOutage(init: FleetInit): Promise<number[]> {
    const { first, monitor, alarms } = await startFleet(init);
    const control = first.app.get(LockTestControl);
    await pass(HOUR - SECOND);
    control.fail();
    await pass(2 * MINUTE);
    control.recover();
    await monitor(30 * SECOND);
    return alarms;
  }

  it.each(SCHEDULES)('%s is in trouble', async (_, schedule) => {
    expect(await alarmsAfterOutage({ schedule })).toHaveLength(10);
  });

  it.each(SCHEDULES)("%s with onBackendError: 'run' is not in trouble", async (_, schedule) => {
    expect(await alarmsAfterOutage({ schedule, options: { onBackendError: 'run' } })).toEqual([]);
  });
});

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

  it.each(ALL_SCHEDULES)('%s gets a new record if its record was lost', async (_, schedule) => {
    const { first, look } = await startFleet({ schedule: schedule() });
    await pass(MINUTE);
    await first.locks.internals.jobs.records.remove(NAME);
    await pass(MINUTE);

    expect(await look()).toMatchObject({ status: 'new', nextTick: FIRST_TICK });
  });
});

it('a job for one date whose record was deleted during an outage stays gone', async () => {
  const { first } = await startFleet({ schedule: Cron(new Date(START + HOUR)) });
  const [{ records }, control] = [first.locks.internals.jobs, first.app.get(LockTestControl)];
  await pass(HOUR - SECOND);
  await records.remove(NAME);
  control.fail();
  await pass(2 * MINUTE);
  control.recover();
  await pass(MINUTE);

  expect(await records.describe(NAME)).toBeUndefined();
});

describe('an operator sees the latest tick as missed until the job runs again,', () => {
  const missedTickOf = async ({ locks }: Replica) => (await locks.internals.jobs.records.describe(NAME))?.missedTick;
  const SCHEDULES = [
    ['@Cron()', () => Cron('0 * * * *', { timeZone: 'UTC' })],
    ['@Interval()', () => Interval(HOUR)],
  ] as const;

  it.each(SCHEDULES)('if a run under %s hangs', async (_, schedule) => {
    const { fleet, first } = await startAtNight(1, { schedule: schedule() });
    const finish = fleet.blockNextRun();
    await pass(3 * HOUR + 2 * MINUTE);
    finish();
    await pass(MINUTE);
    expect(await missedTickOf(first)).toBe(THREE.getTime() + 2 * HOUR);

    await pass(HOUR);
    expect(await missedTickOf(first)).toBeUndefined();
  });

  it.each(SCHEDULES)('if no replica was up for a job under %s', async (_, schedule) => {
    const { fleet, first } = await startAtNight(1, { schedule: schedule() });
    await first.app.close();
    await pass(HOUR + 10 * MINUTE);
    const second = await fleet.add();
    await pass(MINUTE);
    expect(await missedTickOf(second)).toBe(THREE.getTime());

    await second.locks.runNow(NAME);
    expect(await missedTickOf(second)).toBeUndefined();
    await pass(HOUR);
    expect(fleet.runs).toHaveLength(2);
  });
});
