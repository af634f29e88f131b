// What jobs cost between their ticks, and how soon they notice a change.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CronJob } from 'cron';
import { LockBackendError, type RedisLockService } from 'nestjs-redis-lock';
import { LockTestControl } from 'nestjs-redis-lock/testing';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { MINUTE, pass, SECOND, startFleet } from './support/fake-time.js';
import { Fleet, modulesOn } from './support/fleet.js';

const DAILY = '0 0 * * *';

const SPOIL_RECORDS = `
  for _, key in ipairs(redis.call('KEYS', '*tenant*')) do
    redis.call('DEL', key)
    redis.call('LPUSH', key, 'not a record')
  end`;

function addJobs(locks: RedisLockService, count: number, cronTime = DAILY): void {
  for (let job = 0; job < count; job += 1) {
    locks.addJob(`tenant:${job}`, CronJob.from({ cronTime, timeZone: 'UTC', onTick: () => {} }), {}, () => {});
  }
}

const countKnown = async ({ internals }: RedisLockService) => (await internals.jobs.records.list(Infinity)).length;

afterEach(() => void jest.useRealTimers());

describe('under fake timers,', () => {
  async function startReplica() {
    const { locks, app } = (await startFleet({})).first;
    const control = app.get(LockTestControl);
    const read = jest.spyOn(control.store.records, 'read');

    /** The names of the jobs whose records are read, once for each read. */
    const readsIn = async (ms: number): Promise<string[]> => {
      read.mockClear();
      await pass(ms);
      return read.mock.calls.map(([name]) => name);
    };
    return { locks, control, readsIn };
  }

  it('each of 50 jobs is read as often as a single one', async () => {
    const [one, many] = [await startReplica(), await startReplica()];
    const countsOf = async ({ locks, readsIn }: typeof one, jobs: number): Promise<number[]> => {
      addJobs(locks, jobs);
      const counts = [];
      await pass(0);
      while (counts.length < 200) counts.push((await readsIn(SECOND)).length / jobs);
      return counts;
    };

    expect(await countsOf(many, 50)).toEqual(await countsOf(one, 1));
  });

  it('the polls of a job do not search for its next tick again', async () => {
    const { locks, readsIn } = await startReplica();
    const cronJob = CronJob.from({ cronTime: '7 0 1 * *', timeZone: 'Europe/Berlin', onTick: () => {} });
    const search = jest.spyOn(cronJob.cronTime, 'getNextDateFrom');
    locks.addJob('monthly', cronJob, {}, () => {});
    await pass(10 * SECOND);
    search.mockClear();

    expect(await readsIn(60 * MINUTE)).toContain('monthly');
    expect(search).toHaveBeenCalledTimes(0);
  });

  it('600 jobs share two reads a second, and each gets its turn', async () => {
    const { locks, readsIn } = await startReplica();
    addJobs(locks, 600);
    await pass(10 * SECOND);

    const reads = await readsIn(5 * MINUTE);
    expect([reads.length, new Set(reads).size]).toEqual([600, 600]);
  });

  it('an outage adds one retry in 2 s to those reads, and all jobs resume when a retry succeeds', async () => {
    const { locks, control, readsIn } = await startReplica();
    control.fail();
    addJobs(locks, 300);
    await pass(10 * SECOND);
    expect(await readsIn(MINUTE)).toHaveLength(120 + 30);

    control.recover();
    await pass(2 * SECOND);
    expect(await countKnown(locks)).toBe(300);
  });

  it('a job recovers out of turn while a third of the others keep failing', async () => {
    const { locks, control } = await startReplica();
    const { records } = locks.internals.jobs;
    const read = records.read.bind(records);
    const isOnDeadMaster = (name: string): boolean => Number(name.split(':')[1]) % 3 === 0;
    records.read = (name) => (isOnDeadMaster(name) ? Promise.reject(new LockBackendError('down', {})) : read(name));
    addJobs(locks, 300);
    await pass(15 * SECOND);

    control.fail();
    locks.addJob('healthy', new CronJob(DAILY, () => {}), {}, () => {});
    await pass(SECOND);
    control.recover();
    await pass(10 * SECOND);
    expect(await records.describe('healthy')).toBeDefined();
  });

  it('records that vanish again and again, as on a server that evicts, do not lift the limit on reads', async () => {
    const { locks, control, readsIn } = await startReplica();
    addJobs(locks, 300);

    const readsPerRound = [];
    while (readsPerRound.length < 20) {
      for (let job = 0; job < 300; job += 1) await control.store.records.remove(`tenant:${job}`, 0);
      readsPerRound.push((await readsIn(5 * SECOND)).length);
    }
    // A poll that restores a record reads it twice, so the ten polls in 5 s make 20 reads.
    expect(Math.max(...readsPerRound.slice(5))).toBe(20);
  });

  it('a new schedule raises no alarm, although most polls wait', async () => {
    const { fleet, first, monitor, alarms } = await startFleet({});
    first.locks.addJob('tenant:599', new CronJob('* * * * *', () => {}), {}, () => {});
    await pass(3 * SECOND);
    addJobs((await fleet.add()).locks, 600);

    await monitor(20 * SECOND, 'tenant:599');
    await first.app.close();
    await monitor(MINUTE, 'tenant:599');
    expect(alarms).toEqual([]);
  });
});

describe('on a real Redis,', () => {
  it('a restart without data brings all records back, without waiting for their turns', async () => {
    const redis = await startRedis();
    const { locks } = await new Fleet(modulesOn(redis.url), { module: { catchUpDelay: 0 } }).add();
    addJobs(locks, 500, DISTANT_PATTERN);
    await eventually(async () => (await countKnown(locks)) === 500);

    await redis.forget();
    await eventually(async () => (await countKnown(locks).catch(() => 0)) === 500);
    expect(await locks.internals.jobs.records.describe('tenant:499')).toMatchObject({ nextTick: expect.any(Number) });
  });

  it('records that always fail do not hold up another job after an outage', async () => {
    const redis = await startRedis();
    const { locks } = await new Fleet(modulesOn(redis.url), { module: { catchUpDelay: 0 } }).add();
    const { records } = locks.internals.jobs;
    addJobs(locks, 30, DISTANT_PATTERN);
    await eventually(async () => (await countKnown(locks)) === 30);
    await redis.command('EVAL', SPOIL_RECORDS, 0);
    const [read, write] = [jest.spyOn(records, 'read'), jest.spyOn(records, 'tryReplace')];
    await eventually(() => new Set(read.mock.calls.flat()).size === 30);

    await redis.command('CONFIG', 'SET', 'maxmemory', 1);
    locks.addJob('healthy', new CronJob(DISTANT_PATTERN, () => {}), {}, () => {});
    await expect((await eventually(() => write.mock.results[0]))!.value).rejects.toThrow();
    await redis.command('CONFIG', 'SET', 'maxmemory', 0);

    expect(await eventually(() => records.describe('healthy'))).toMatchObject({ lastRun: null });
  });
});
