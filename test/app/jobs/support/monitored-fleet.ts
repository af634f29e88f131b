import { jest } from '@jest/globals';
import { Cron } from '@nestjs/schedule';
import { viewOfJob } from '../../../../lib/cli/job-view.js';
import { Fleet, NAME, testingModules, type FleetInit } from './fleet.js';

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const START = Date.parse('2030-01-01T02:00:30Z');

export const pass = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms);

/** One replica under fake timers, and a monitor that asks as `jobs --exit-code` does. */
export async function startFleet(init: FleetInit) {
  jest.useFakeTimers({ now: START });
  const modules = testingModules();
  const fleet = new Fleet(modules, init);
  const first = await fleet.add();

  const { locks } = await new Fleet(modules, { schedule: Cron('* * * * *', { disabled: true }) }).add();
  const look = async (name = NAME) => viewOfJob((await locks.internals.jobs.records.describe(name))!, Date.now());

  /** The times, since the start, at which the job was in trouble. */
  const alarms: number[] = [];
  const monitor = async (ms: number, name = NAME): Promise<void> => {
    for (const end = Date.now() + ms; Date.now() < end;) {
      await pass(Math.min(3 * SECOND, end - Date.now()));
      if ((await look(name)).isInTrouble) alarms.push(Date.now() - START);
    }
  };

  const runTimes: number[] = [];
  fleet.work = () => runTimes.push(Date.now() - START);
  return { fleet, first, look, monitor, alarms, runTimes };
}
