import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { Test, type TestingModule } from '@nestjs/testing';
import { OnOneReplica, RedisLockModule } from 'nestjs-redis-lock';
import { LockTestControl, LockTestServer, RedisLockTestingModule, useLocksInMemory } from 'nestjs-redis-lock/testing';
import { RecordingLogger } from '../../support/recording-logger.js';
import { HOUR, MINUTE, pass, SECOND, START, startFleet, yearly } from './support/fake-time.js';

let runs: string[];
let apps: TestingModule[];
let log: RecordingLogger;

@Injectable()
class Nightly {
  @Cron('0 3 * * *', { timeZone: 'UTC' })
  @OnOneReplica('nightly', { catchUp: 6 * HOUR })
  async run(): Promise<void> {
    runs.push('nightly');
  }
}

@Injectable()
class Hourly {
  @Interval(HOUR)
  @OnOneReplica('hourly')
  async run(): Promise<void> {
    runs.push('hourly');
  }
}

const BUILDERS = {
  RedisLockTestingModule: (Job: typeof Nightly, server?: LockTestServer) =>
    Test.createTestingModule({
      imports: [ScheduleModule.forRoot(), RedisLockTestingModule.forRoot(server && { server })],
      providers: [Job],
    }),
  'useLocksInMemory()': (Job: typeof Nightly, server?: LockTestServer) => {
    const imports = [ScheduleModule.forRoot(), RedisLockModule.forRoot({ connection: 'memory:' })];
    const builder = Test.createTestingModule({ imports, providers: [Job] });
    useLocksInMemory(builder, server && { server });
    return builder;
  },
};

beforeEach(() => {
  [runs, apps, log] = [[], [], new RecordingLogger()];
  jest.useFakeTimers({ now: new Date('2030-01-01T12:00:00Z') });
});

afterEach(async () => {
  await stopAll();
  jest.useRealTimers();
});

async function stopAll(): Promise<void> {
  for (const app of apps.splice(0)) await app.close();
}

describe.each(Object.entries(BUILDERS))('with %s and fake timers', (_, build) => {
  async function start(count: number, Job: typeof Nightly, server?: LockTestServer): Promise<void> {
    for (let started = 0; started < count; started += 1) {
      apps.push(await (await build(Job, server).setLogger(log).compile()).init());
    }
    await jest.advanceTimersByTimeAsync(0);
  }

  it('three replicas on one server run a nightly job once a night', async () => {
    await start(3, Nightly, new LockTestServer());
    await jest.advanceTimersByTimeAsync(48 * HOUR);

    expect(runs).toEqual(['nightly', 'nightly']);
    expect(log.at('warn', 'error')).toEqual([]);
  });

  it('three replicas run it once a night even if the clock jumps by three days', async () => {
    await start(3, Nightly, new LockTestServer());
    jest.advanceTimersByTime(72 * HOUR);
    await jest.advanceTimersByTimeAsync(0);

    expect(runs).toEqual(['nightly', 'nightly', 'nightly']);
    expect(log.at('warn', 'error')).toEqual([]);
  });

  it('apps without a server share nothing', async () => {
    await start(3, Nightly);
    await jest.advanceTimersByTimeAsync(24 * HOUR);

    expect(runs).toHaveLength(3);
  });

  it('replicas whose intervals are out of step make one run for each period', async () => {
    const server = new LockTestServer();
    for (let replica = 0; replica < 3; replica += 1) {
      await start(1, Hourly, server);
      await jest.advanceTimersByTimeAsync(HOUR / 3);
    }
    await jest.advanceTimersByTimeAsync(5.5 * HOUR);

    expect(runs).toHaveLength(6);
  });

  it.each([
    ['within catchUp runs it', 20, ['nightly'], 0],
    ['after catchUp reports it', 22, [], 1],
  ])('a replica that starts after a missed tick %s', async (_when, hours, expected, warnings) => {
    const server = new LockTestServer();
    await start(1, Nightly, server);
    await stopAll();
    await jest.advanceTimersByTimeAsync(hours * HOUR);
    await start(3, Nightly, server);

    expect(runs).toEqual(expected);
    expect(log.at('warn')).toHaveLength(warnings);
  });
});

describe("a test's fake timers", () => {
  it('run out if Redis stays down at the tick of a job for one date', async () => {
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
  ])('run out for a job with %s', async (_, schedule) => {
    jest.useFakeTimers({ now: START });
    const { runTimes } = await startFleet({ schedule: schedule() });
    await jest.runAllTimersAsync();

    expect(runTimes).toEqual([MINUTE]);
  });
});
