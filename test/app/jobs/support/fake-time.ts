import { jest } from '@jest/globals';
import { Cron, Interval } from '@nestjs/schedule';
import { CronJob } from 'cron';
import type { RunningJob } from 'nestjs-redis-lock';
import { viewOfJob } from '../../../../lib/ops/cli/job-view.js';
import { Fleet, NAME, testingModules, type FleetInit, type Replica } from './fleet.js';

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const START = Date.parse('2030-01-01T02:00:30Z');
export const THREE = new Date('2030-01-01T03:00:00Z');
export const YESTERDAY = new Date('2029-12-31T03:00:00Z');
export const CATCH_UP = { catchUp: 6 * HOUR };
export const REPEAT = { catchUp: '6h', onInterrupted: 'repeat' } as const;

/** The first tick of each schedule is an hour after `START`. */
export const HOURLY = [
  ['a cron job', () => Cron('30 0 * * * *', { timeZone: 'UTC' })],
  ['an interval', () => Interval(HOUR)],
] as const;

export const nightly = (options = {}): MethodDecorator => Cron('0 3 * * *', { timeZone: 'UTC', ...options });
export const yearly = { schedule: Cron('0 0 1 7 *', { timeZone: 'UTC' }) };
export const nightlyCronJob = (): CronJob => CronJob.from({ cronTime: '0 3 * * *', timeZone: 'UTC', onTick: () => {} });

export const pass = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms);
export const factsOf = (run?: RunningJob): unknown =>
  run && { due: run.due, attempt: run.attempt, trigger: run.trigger };

/** One replica under fake timers, and a monitor that checks the job's status as `jobs --exit-code` does. */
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

/** Replicas that start at two in the morning, under fake timers. Each run adds its details to `seen`. */
export async function startAtNight(count: number, init: FleetInit = {}, modules = testingModules()) {
  jest.useFakeTimers({ now: THREE.getTime() - HOUR });
  const fleet = new Fleet(modules, { schedule: nightly(), ...init });
  const seen: unknown[] = [];
  fleet.work = (_, { locks }) => seen.push(factsOf(locks.currentRun())) && 'done';

  await fleet.start(count);
  await pass(0);
  return { fleet, seen, first: fleet.replicas[0]! };
}

export const startOneAtNight = async (init: FleetInit): Promise<Fleet> => (await startAtNight(1, init)).fleet;

/** For tests of `addJob()`. The replicas' own job is not due for half a year. */
export const startEmpty = (count: number) => startAtNight(count, { schedule: Cron('0 0 1 7 *') });

export function addReport({ locks }: Replica, work: (run: RunningJob) => unknown): CronJob {
  const cronJob = nightlyCronJob();
  locks.addJob('report', cronJob, REPEAT, (_, run) => work(run));
  return cronJob;
}
