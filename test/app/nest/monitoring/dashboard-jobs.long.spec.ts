import { hostname } from 'node:os';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import type { DashboardData } from '../../../../lib/ops/dashboard/dashboard.js';
import { MAX_JOBS } from '../../../../lib/ops/dashboard/job-table.js';
import { deferred } from '../../../support/deferred.js';
import { DISTANT_PATTERN, DISTANT_TICK } from '../../../support/distant-tick.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { leaveJobRecord } from '../../../support/job-records.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { WARM_UP } from '../../../support/timeouts.mjs';
import { rejection } from '../../../support/watch.js';

const HOUR_MS = 3_600_000;

@Injectable()
class Reports {
  @Cron(DISTANT_PATTERN, { timeZone: 'UTC' })
  @OnOneReplica('yearly')
  async yearly(): Promise<void> {}
}

describe('the jobs on the dashboard', () => {
  let redis: RedisServer;
  let lock: RedisLockModuleOptions;
  let app: HttpApp;

  beforeEach(async () => {
    redis = await startRedis();
    lock = { connection: redis.url, keyPrefix: 'lock:', defaults: { ...WARM_UP, ttl: HOUR_MS } };
    const dashboard = RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }] });
    app = await startHttpApp({ lock, imports: [dashboard] });
  });

  const look = async (filter = ''): Promise<DashboardData> => {
    const response = await fetch(`${app.url}/locks/data`, { headers: { 'x-filter': encodeURIComponent(filter) } });
    return (await response.json()) as DashboardData;
  };

  it('include those of other apps, with their last run and next tick, and without owner tokens', async () => {
    const { locks } = await startContext({ lock, imports: [ScheduleModule.forRoot()], providers: [Reports] });
    const due = new Date();
    const [started, finish] = [deferred(), deferred()];
    await locks.runOnce('export', { due }, () => undefined);
    await rejection(locks.runOnce('mail', { due }, () => Promise.reject(new Error('a secret'))));
    const running = locks.runOnce('backup', { due }, () => {
      started.resolve();
      return finish.promise;
    });
    await started.promise;
    await eventually(async () => (await locks.internals.jobs.records.describe('yearly'))?.nextTick);

    const { jobs } = await look();
    const replica = { host: hostname(), pid: process.pid };
    const run = {
      due: due.getTime(),
      startedAt: expect.any(Number),
      durationMs: expect.any(Number),
      attempt: 1,
      replica,
      error: null,
      lacksErrorMessage: false,
    };
    const onTime = {
      overdueMs: 0,
      missedTick: null,
      pausedUntil: null,
      unsettledTicks: [],
      isInTrouble: false,
      isHere: false,
    };
    expect(jobs.jobs).toEqual([
      {
        name: 'mail',
        nextTick: null,
        ...onTime,
        status: 'failed',
        isInTrouble: true,
        unsettledTicks: [{ due: due.getTime(), state: 'failed' }],
        lastRun: { ...run, state: 'failed', error: 'Error', lacksErrorMessage: true },
      },
      { name: 'backup', nextTick: null, ...onTime, status: 'running', lastRun: { ...run, state: 'running' } },
      { name: 'export', nextTick: null, ...onTime, status: 'succeeded', lastRun: { ...run, state: 'succeeded' } },
      { name: 'yearly', nextTick: DISTANT_TICK.getTime(), ...onTime, status: 'new', lastRun: null },
    ]);
    expect(jobs).toMatchObject({ total: 4, overdue: 0, isCut: false });

    finish.resolve();
    await running;
  });

  it('begin with overdue ones, then those whose process died, and can be filtered', async () => {
    const now = Date.now();
    await leaveJobRecord(app.locks, 'a', { next: now + HOUR_MS, owner: 'a secret of another program' });
    await leaveJobRecord(app.locks, 'b', { next: now + HOUR_MS, state: 'running', endedAt: undefined });
    await leaveJobRecord(app.locks, 'Ärger', { next: now - HOUR_MS });

    const { jobs } = await look();
    expect(jobs.jobs).toMatchObject([
      { name: 'Ärger', lastRun: { durationMs: 1_500, replica: { host: 'worker-1', pid: 7 } } },
      { name: 'b', overdueMs: 0, lastRun: { state: 'interrupted', durationMs: null } },
      { name: 'a', overdueMs: 0, lastRun: { replica: null } },
    ]);
    expect(jobs.jobs[0]?.overdueMs).toBeGreaterThanOrEqual(HOUR_MS);
    expect(JSON.stringify(jobs)).not.toContain('secret');

    expect((await look('äRG')).jobs).toMatchObject({ total: 1, overdue: 1 });
    expect((await look('interrupted')).jobs).toMatchObject({ jobs: [{ name: 'b' }], overdue: 0 });
    expect((await look('worker-1')).jobs.total).toBe(2);
    expect((await look('nothing')).jobs).toMatchObject({ total: 0, hasAny: true });
  });

  it('are in trouble if their latest tick was missed', async () => {
    const missedTick = Date.now() - HOUR_MS;
    await app.locks.runOnce('a', { due: new Date() }, () => undefined);
    await app.locks.runOnce('b', { due: new Date(missedTick) }, () => undefined);

    expect((await look()).jobs).toMatchObject({
      jobs: [{ name: 'b', missedTick }, { name: 'a' }],
      missed: 1,
      inTrouble: 1,
    });
    expect((await look('missed')).jobs.total).toBe(1);
  });

  it('have one status each, which the filter finds, and a summary that ignores the filter', async () => {
    const now = Date.now();
    const pause = (name: string): Promise<void> => app.locks.withLock(name, { minHold: HOUR_MS }, () => undefined);
    for (const name of ['0', 'a']) await leaveJobRecord(app.locks, name, { next: now + HOUR_MS });
    await leaveJobRecord(app.locks, 'b', { next: now - HOUR_MS, state: 'failed' });
    await leaveJobRecord(app.locks, 'c', { next: now + HOUR_MS, state: 'interrupted' });
    for (const name of ['d', 'e']) await app.locks.runOnce(name, { due: new Date(now - HOUR_MS) }, () => undefined);
    const [held] = await Promise.all([app.locks.acquire('c'), pause('a'), pause('e')]);

    const { jobs } = await look();
    expect(jobs.jobs).toMatchObject([
      { name: 'b', status: 'overdue', isInTrouble: true },
      { name: 'd', status: 'missed', isInTrouble: true },
      { name: 'e', status: 'paused', isInTrouble: true },
      { name: 'c', status: 'interrupted', isInTrouble: true, pausedUntil: null },
      { name: 'a', status: 'paused', isInTrouble: false },
      { name: '0', status: 'succeeded', isInTrouble: false },
    ]);
    expect(jobs.jobs[4]?.pausedUntil).toBeGreaterThan(now + HOUR_MS / 2);

    const summary = { total: 6, inTrouble: 4, paused: 2, names: ['b', 'd', 'e'] };
    expect((await look('paused')).jobs).toMatchObject({ total: 2, paused: 2, inTrouble: 1, summary });
    expect((await look('overdue')).jobs).toMatchObject({ total: 1, paused: 0, summary });
    await held.release();
  });

  it('are listed although the key of one holds data of another type', async () => {
    await leaveJobRecord(app.locks, 'a', { next: Date.now() + HOUR_MS });
    await redis.command('HSET', 'lock:a', 'field', 'value');

    expect((await look()).jobs.jobs).toMatchObject([{ name: 'a', status: 'succeeded' }]);
  });

  it.each([
    [MAX_JOBS, false],
    [MAX_JOBS + 1, true],
  ])('are read once for all pages, which learn whether the list is cut: %i jobs', async (count, isCut) => {
    const next = Date.now() + HOUR_MS;
    await Promise.all(Array.from({ length: count }, (_, index) => leaveJobRecord(app.locks, `${index}`, { next })));
    await redis.command('CONFIG', 'RESETSTAT');

    const answers = await Promise.all([look(), look(), look()]);
    for (const { jobs } of answers) expect(jobs).toMatchObject({ total: MAX_JOBS, isCut, jobs: { length: 500 } });

    const [, scripts] = /cmdstat_evalsha:calls=(\d+)/u.exec(String(await redis.command('INFO', 'commandstats'))) ?? [];
    expect(Number(scripts)).toBeLessThan(3 * count);
  });

  it('are replaced by an error message while Redis is down', async () => {
    await redis.stop('SIGKILL');

    expect((await look()).jobs).toMatchObject({ problem: expect.stringContaining('Could not list jobs'), jobs: [] });
  });

  it('appear among recent troubles if a tick was missed, or a run failed or was interrupted', async () => {
    const { locks } = app;
    const due = new Date();
    await locks.runOnce('fine', { due }, () => undefined);
    await locks.runOnce('fine', { due }, () => undefined);
    await locks.runOnce('report:7', { due: new Date(Date.now() - HOUR_MS), label: 'report' }, () => undefined);
    await rejection(locks.runOnce('mail', { due }, () => Promise.reject(new Error('refused'))));
    await locks.runOnce('export', { due }, () => locks.forceRelease('export'));

    const troubles = (await look()).process.troubles.filter(({ what }) => what === 'job');
    expect(troubles.map(({ reason, label, key, count }) => `${count} ${reason}: ${label}, ${key}`).sort()).toEqual([
      '1 failed: mail, mail',
      '1 interrupted: export, export',
      '1 missed late: report, report:7',
    ]);
  });
});
