import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Cron, Interval, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { CronJob, CronTime } from 'cron';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { around, type Fleet, type FleetInit, type Replica } from './support/fleet.js';
import { HOUR, MINUTE, pass, SECOND, START, startFleet } from './support/monitored-fleet.js';

const everyMinute = { schedule: Cron('* * * * *', { timeZone: 'UTC' }) };
const yearly = { schedule: Cron('0 0 1 7 *', { timeZone: 'UTC' }) };
const JULY = '2030-07-01T00:00:00.000Z';

async function replace(fleet: Fleet, old: Replica): Promise<Replica> {
  const replica = await fleet.add();
  await old.app.close();
  return replica;
}

afterEach(() => {
  jest.useRealTimers();
});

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

  it('after a canary with the frequent one is rolled back', async () => {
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

  it('if all replicas were down at a tick of the old one, which the log names', async () => {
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

describe('after an outage at its tick,', () => {
  const SCHEDULES = [
    ['a cron job', Cron('30 0 * * * *', { timeZone: 'UTC' })],
    ['an interval', Interval(HOUR)],
  ] as const;

  async function alarmsAfterOutage(init: FleetInit): Promise<number[]> {
    const { first, monitor, alarms } = await startFleet(init);
    const control = first.app.get(LockTestControl);
    await pass(HOUR - SECOND);
    control.fail();
    await pass(MINUTE);
    control.recover();
    await monitor(30 * SECOND);
    return alarms;
  }

  it.each(SCHEDULES)('%s is in trouble', async (_, schedule) => {
    expect(await alarmsAfterOutage({ schedule })).toHaveLength(10);
  });

  it.each(SCHEDULES)("%s with onBackendError: 'run' is not", async (_, schedule) => {
    expect(await alarmsAfterOutage({ schedule, options: { onBackendError: 'run' } })).toEqual([]);
  });
});

describe("a test's fake timers", () => {
  it('come to an end if Redis fails for good at the tick of a job for one date', async () => {
    jest.useFakeTimers({ now: START });
    const { fleet, first } = await startFleet({ schedule: Cron(new Date(START + MINUTE)) });
    await pass(MINUTE - SECOND);
    first.app.get(LockTestControl).fail();
    await jest.runAllTimersAsync();

    expect(fleet.outcomes).toEqual(['missed: backend']);
  });

  it('fire only a few times while half a year passes', async () => {
    const { runTimes } = await startFleet(yearly);
    await jest.advanceTimersToNextTimerAsync(60);

    expect(runTimes).toHaveLength(1);
  });

  it.each([
    ['@Timeout()', () => Timeout(MINUTE)],
    ['one date', () => Cron(new Date(START + MINUTE))],
  ])('come to an end for a job with %s', async (_, schedule) => {
    jest.useFakeTimers({ now: START });
    const { runTimes } = await startFleet({ schedule: schedule() });
    await jest.runAllTimersAsync();

    expect(runTimes).toEqual([MINUTE]);
  });
});
