import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { Type } from '@nestjs/common';
import { ScheduleModule } from '@nestjs/schedule';
import { Test, type TestingModule } from '@nestjs/testing';
import { RedisLockService, type LockJobMessage } from 'nestjs-redis-lock';
import { LockTestControl, LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { Archive } from '../../sample/recipes/nightly-job/archive.js';
import { DailyExport } from '../../sample/recipes/nightly-job/daily-export.js';
import { Marketplace } from '../../sample/recipes/nightly-job/marketplace.js';
import { NightlyExport } from '../../sample/recipes/nightly-job/nightly-export.js';
import { PriceImport } from '../../sample/recipes/nightly-job/price-import.js';
import { TenantReports } from '../../sample/recipes/nightly-job/tenant-reports.js';
import { TenantSync } from '../../sample/recipes/nightly-job/tenant-sync.js';
import { Warehouse } from '../../sample/recipes/nightly-job/warehouse.js';
import { cleanUp } from '../support/clean-up.js';
import { RecordingLogger } from '../support/recording-logger.js';
import { Reminders } from './examples/reminders.js';
import { readExample, rowsOf } from './readme-code.js';

const MINUTE = 60_000;

let server: LockTestServer;
let log: RecordingLogger;
let running: TestingModule[];

beforeEach(() => {
  jest.useFakeTimers({ now: new Date('2030-01-01T02:59:00Z') });
  [server, log, running] = [new LockTestServer(), new RecordingLogger(), []];
});

afterEach(async () => {
  await stop(...running);
  jest.useRealTimers();
});

it('getting started: one of three replicas sends the reminders, every ten seconds', async () => {
  const print = jest.spyOn(console, 'log').mockImplementation(() => {});
  cleanUp(() => print.mockRestore());
  await startThree(Reminders, {});

  await jest.advanceTimersByTimeAsync(35_000);
  expect(print).toHaveBeenCalledTimes(3);
});

describe('the nightly export', () => {
  it('runs each night on one replica, and the others only write a debug line', async () => {
    const exportOrders = jest.fn(async () => {});
    await startThree(NightlyExport, { exportOrders });

    await advanceTo('02T03:01');
    expect(exportOrders).toHaveBeenCalledTimes(2);
    expect(log.at('debug').filter((line) => line.includes('another replica has it'))).toHaveLength(4);
    expect(log.at('warn', 'error')).toEqual([]);
  });

  it('misses its tick in a long Redis outage, and the log says so', async () => {
    const exportOrders = jest.fn(async () => {});
    const replica = await start(NightlyExport, { exportOrders });

    replica.get(LockTestControl).fail();
    await advanceTo('01T03:02');
    replica.get(LockTestControl).recover();
    await advanceTo('01T03:10');

    expect(exportOrders).not.toHaveBeenCalled();
    expect(log.at('warn')).toContainEqual(expect.stringMatching(/has missed its tick .* Redis does not work/u));
  });

  it('is not caught up on after a long downtime, and the log has the line that the page quotes', async () => {
    const exportOrders = jest.fn(async () => {});
    await stop(await start(NightlyExport, { exportOrders }));

    await advanceTo('01T03:05');
    await startThree(NightlyExport, { exportOrders });
    await advanceTo('01T03:10');

    expect(exportOrders).not.toHaveBeenCalled();
    expect(log.at('warn')).toHaveLength(1);
    expect(readExample('docs/jobs.md')).toContain(log.at('warn')[0]);
  });

  it('skips a manual call while it runs, with a warning', async () => {
    const exportOrders = jest.fn(() => takes(MINUTE));
    const replica = await start(NightlyExport, { exportOrders });
    await advanceTo('01T03:00');

    const call = replica.get(NightlyExport).run();
    await advanceTo('01T03:02');

    await expect(call).resolves.toBeUndefined();
    expect(exportOrders).toHaveBeenCalledTimes(1);
    expect(log.at('warn')).toEqual([expect.stringContaining('from your code did not run')]);
  });
});

describe('a long job', () => {
  it('drops the ticks that fall into its run, with one warning', async () => {
    const archiveBatch = jest.fn(() => takes(150 * MINUTE).then(() => false));
    await start(Archive, { archiveBatch });

    await advanceTo('01T05:59');
    expect(archiveBatch).toHaveBeenCalledTimes(1);
    expect(log.at('warn')).toEqual([expect.stringContaining('Ticks are dropped until it does')]);

    await advanceTo('01T06:01');
    expect(archiveBatch).toHaveBeenCalledTimes(2);
  });

  it('stops after the present batch when its app shuts down', async () => {
    const archiveBatch = jest.fn(() => takes(MINUTE).then(() => true));
    const replica = await start(Archive, { archiveBatch });

    await advanceTo('01T03:02:30');
    await stop(replica);
    await advanceTo('01T03:10');

    expect(archiveBatch).toHaveBeenCalledTimes(3);
    expect(log.at('warn')).toContainEqual(expect.stringContaining('was interrupted'));
  });
});

it('a job that hangs has failed after maxHold, and the next tick runs', async () => {
  const importPrices = jest.fn((_signal?: AbortSignal) => hangs());
  const replica = await start(PriceImport, { importPrices });

  await advanceTo('01T03:09');
  const signal = importPrices.mock.calls[0]?.[0];
  expect(signal?.aborted).toBe(false);

  await advanceTo('01T03:11');
  expect(signal?.aborted).toBe(true);
  expect(await replica.get(RedisLockService).lastRun('prices')).toMatchObject({ state: 'failed' });

  await advanceTo('01T03:16');
  expect(importPrices).toHaveBeenCalledTimes(2);
});

describe('catching up', () => {
  const TICK = at('01T22:00');
  beforeEach(() => jest.setSystemTime(at('01T21:59')));

  it.each([
    { back: '02T03:59', days: [[TICK, 'north']] },
    { back: '02T04:01', days: [] },
  ])('catches up on a tick only within catchUp: the replicas are back at $back', async ({ back, days }) => {
    const exportDay = jest.fn(async (_day: Date, _shop: string) => {});
    await stop(await start(DailyExport, { exportDay }));

    await advanceTo(back);
    await startThree(DailyExport, { exportDay });
    await advanceTo('02T05:00');

    expect(exportDay.mock.calls).toEqual(days);
  });

  it('runs nothing at the first deploy', async () => {
    jest.setSystemTime(at('01T22:05'));
    const exportDay = jest.fn(async () => {});
    const replica = await start(DailyExport, { exportDay });

    await advanceTo('01T23:00');
    expect(exportDay).not.toHaveBeenCalled();
    expect(await replica.get(RedisLockService).lastRun('daily-export')).toBeNull();
  });

  it('repeats an interrupted run on another replica, for the same day', async () => {
    const first = await start(DailyExport, { exportDay: hangs });
    await advanceTo('01T22:01');
    const exportDay = jest.fn(async (_day: Date, _shop: string) => {});
    const second = await start(DailyExport, { exportDay });

    await stop(first);
    await advanceTo('01T22:05');

    expect(exportDay.mock.calls).toEqual([[TICK, 'north']]);
    const lastRun = await second.get(RedisLockService).lastRun('daily-export');
    expect(lastRun).toMatchObject({ due: TICK.getTime(), state: 'succeeded', attempt: 2 });
  });

  it('stops between two shops at a shutdown, and another replica exports all of them', async () => {
    const shops = async () => ['north', 'south', 'west'];
    const exported: string[] = [];
    const exportOn = (replica: string) => async (_day: Date, shop: string) => {
      await takes(3_000);
      exported.push(`${replica} ${shop}`);
    };
    const first = await start(DailyExport, { shops, exportDay: exportOn('old') });
    await advanceTo('01T22:00:01');
    await start(DailyExport, { shops, exportDay: exportOn('new') });

    await stop(first);
    await advanceTo('01T22:05');

    expect(exported).toEqual(['old north', 'new north', 'new south', 'new west']);
  });

  it('does not repeat a run that throws, whose error the scheduler logs', async () => {
    const exportDay = jest.fn(() => Promise.reject(new Error('The disk is full.')));
    await startThree(DailyExport, { exportDay });

    await advanceTo('01T23:00');
    expect(exportDay).toHaveBeenCalledTimes(1);
    expect(log.at('error')).toEqual(['The disk is full.']);
  });
});

describe('timers', () => {
  it('run once for each period, and once for replicas that start within minHold', async () => {
    const warehouse = { fetchOrders: jest.fn(async () => {}), fillCache: jest.fn(async () => {}) };
    for (const time of ['01T02:59:00', '01T02:59:15', '01T03:00:10']) {
      await advanceTo(time);
      await start(Marketplace, warehouse);
    }

    await advanceTo('01T03:06:40');
    expect(warehouse.fetchOrders).toHaveBeenCalledTimes(10);
    expect(warehouse.fillCache).toHaveBeenCalledTimes(1);

    await advanceTo('01T03:10');
    await start(Marketplace, warehouse);
    await advanceTo('01T03:11');
    expect(warehouse.fillCache).toHaveBeenCalledTimes(2);
  });

  it('count a direct call as a tick, but not runNow()', async () => {
    const warehouse = { fetchOrders: jest.fn(async () => {}), fillCache: async () => {} };
    const replica = await start(Marketplace, warehouse);
    await advanceTo('01T02:59:50');

    await replica.get(Marketplace).poll();
    expect(warehouse.fetchOrders).toHaveBeenCalledTimes(1);

    await replica.get(RedisLockService).runNow('poll');
    expect(warehouse.fetchOrders).toHaveBeenCalledTimes(2);
  });
});

describe('the reports of tenants', () => {
  const sendReport = jest.fn(async (_tenantId: string) => {});
  beforeEach(() => void sendReport.mockClear());

  async function deploy(): Promise<TestingModule[]> {
    const replicas = await startThree(TenantReports, { sendReport });
    for (const replica of replicas) {
      for (const tenantId of ['ada', 'bob']) replica.get(TenantReports).schedule(tenantId, '0 3 * * *');
    }
    await jest.advanceTimersByTimeAsync(10_000);
    return replicas;
  }

  it('run once for each tenant under one label, and not again after a deploy', async () => {
    const labels = new Set<string>();
    const onJob = (message: unknown): unknown => labels.add((message as LockJobMessage).label);
    subscribe('nestjs-redis-lock:job', onJob);
    cleanUp(() => unsubscribe('nestjs-redis-lock:job', onJob));

    const replicas = await deploy();
    await advanceTo('01T03:30');
    expect(sendReport.mock.calls.flat().sort()).toEqual(['ada', 'bob']);
    expect([...labels]).toEqual(['report']);

    await stop(...replicas);
    await deploy();
    expect(sendReport).toHaveBeenCalledTimes(2);
  });

  it('are caught up after a deploy, but not for new tenants', async () => {
    await advanceTo('01T05:00');
    await stop(...(await deploy()));
    expect(sendReport).not.toHaveBeenCalled();

    await advanceTo('02T05:00');
    await deploy();
    expect(sendReport.mock.calls.flat().sort()).toEqual(['ada', 'bob']);
  });

  it('are caught up at their new time after a tenant has changed it', async () => {
    const replicas = await deploy();
    await advanceTo('01T03:30');
    for (const replica of replicas) await replica.get(TenantReports).reschedule('ada', '0 5 * * *');
    await advanceTo('01T04:00');
    await stop(...replicas);

    await advanceTo('01T06:00');
    (await start(TenantReports, { sendReport })).get(TenantReports).schedule('ada', '0 5 * * *');
    await advanceTo('01T06:01');
    expect(sendReport.mock.calls.flat().sort()).toEqual(['ada', 'ada', 'bob']);
  });

  it('end for a tenant that has cancelled', async () => {
    for (const replica of await deploy()) await replica.get(TenantReports).cancel('ada');
    await advanceTo('01T03:30');
    expect(sendReport.mock.calls.flat()).toEqual(['bob']);
  });
});

describe('tenants in a database', () => {
  const sendReport = jest.fn(async (_tenantId: string) => {});
  const patterns = new Map<string, string>();
  const reportPatterns = jest.fn(async () => patterns);
  const startReplica = () => start([TenantSync, TenantReports], { sendReport, reportPatterns });

  beforeEach(() => {
    sendReport.mockClear();
    patterns.clear();
  });

  it.each([0, 1])('a new tenant gets one report a day, also after replica %i has stopped', async (index) => {
    const replicas = [await startReplica(), await startReplica()];

    patterns.set('ada', '5 3 * * *');
    await advanceTo('01T03:10');
    expect(sendReport).toHaveBeenCalledTimes(1);

    await stop(replicas[index]!);
    await advanceTo('02T03:10');
    expect(sendReport).toHaveBeenCalledTimes(2);
  });

  it('all replicas follow a new pattern and a cancellation', async () => {
    patterns.set('ada', '5 3 * * *').set('bob', '5 3 * * *');
    await startReplica();
    await startReplica();

    patterns.set('ada', '15 3 * * *').delete('bob');
    await advanceTo('01T03:10');
    expect(sendReport).not.toHaveBeenCalled();

    await advanceTo('01T03:20');
    expect(sendReport.mock.calls.flat()).toEqual(['ada']);
  });

  it('an invalid pattern only affects its own tenant', async () => {
    patterns.set('ada', 'daily').set('bob', '5 3 * * *');
    await startReplica();

    await advanceTo('01T03:10');
    expect(sendReport.mock.calls.flat()).toEqual(['bob']);
    expect(log.at('error')).toEqual([expect.stringContaining('ada')]);
  });

  it('polling continues after the database has failed', async () => {
    await startReplica();
    reportPatterns.mockRejectedValueOnce(new Error('the database is down'));

    patterns.set('ada', '5 3 * * *');
    await advanceTo('01T03:10');
    expect(sendReport).toHaveBeenCalledTimes(1);
  });
});

describe('everyday tasks', () => {
  it('a lock with minHold pauses a job on all replicas, until it is over or released by force', async () => {
    const importPrices = jest.fn(async () => {});
    const locks = (await start(PriceImport, { importPrices })).get(RedisLockService);
    await start(PriceImport, { importPrices });

    await locks.withLock('prices', { minHold: '1h' }, () => {});
    await advanceTo('01T03:58');
    expect(importPrices).not.toHaveBeenCalled();
    expect(log.at('warn')).toContainEqual(expect.stringContaining('has missed its tick'));

    await advanceTo('01T04:01');
    expect(importPrices).toHaveBeenCalledTimes(1);

    await locks.withLock('prices', { minHold: '1h' }, () => {});
    await locks.forceRelease('prices');
    await advanceTo('01T04:16');
    expect(importPrices).toHaveBeenCalledTimes(2);
  });

  it('a job runs on each replica if each has a second of its own in the pattern', async () => {
    const sendReport = jest.fn(async () => {});
    for (const second of [7, 23, 41]) {
      const replica = await start(TenantReports, { sendReport });
      replica.get(TenantReports).schedule('ada', `${second} 0 3 * * *`);
    }

    await advanceTo('01T03:05');
    expect(sendReport).toHaveBeenCalledTimes(3);
  });
});

describe('the reference', () => {
  const firstCells = (page: string, title: string): string[] => rowsOf(page, title).map(([cell = '']) => cell);

  it('lists all reasons', () => {
    const [type = ''] =
      /(?<=type JobSkipReason =)[^;]+/u.exec(readExample('lib/api/interfaces/job.interface.ts')) ?? [];
    expect(firstCells('docs/jobs-reference.md', 'Reason')).toEqual([...(type.match(/\w+/gu) ?? []), 'down']);
  });

  it('quotes the log as it is written', () => {
    const logger = readExample('lib/nest/events/redis-lock.logger.ts');
    const quotes = firstCells('docs/jobs-reference.md', 'The log says').flatMap((line) =>
      line.split('…').map((part) => part.trim()),
    );

    expect(quotes).not.toEqual([]);
    expect(quotes.filter((quote) => !logger.includes(quote))).toEqual([]);
  });
});

async function start(job: Type | Type[], warehouse: Partial<Warehouse>): Promise<TestingModule> {
  const useValue = { shops: async () => ['north'], hasTenant: async () => true, ...warehouse };
  const builder = Test.createTestingModule({
    imports: [ScheduleModule.forRoot(), RedisLockTestingModule.forRoot({ server })],
    providers: [...[job].flat(), { provide: Warehouse, useValue }],
  });
  const replica = await builder.setLogger(log).compile();
  running.push(await replica.init());

  await jest.advanceTimersByTimeAsync(0);
  return replica;
}

async function startThree(job: Type, warehouse: Partial<Warehouse>): Promise<TestingModule[]> {
  return [await start(job, warehouse), await start(job, warehouse), await start(job, warehouse)];
}

async function stop(...replicas: TestingModule[]): Promise<void> {
  running = running.filter((replica) => !replicas.includes(replica));
  await Promise.all([...replicas.map((replica) => replica.close()), jest.advanceTimersByTimeAsync(1_000)]);
}

/** @param time - a day of January 2030 and a time of day, such as `01T03:00`. */
function at(time: string): Date {
  return new Date(`2030-01-${time}Z`);
}

function advanceTo(time: string): Promise<void> {
  return jest.advanceTimersByTimeAsync(at(time).getTime() - Date.now());
}

function takes(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

function hangs(): Promise<void> {
  return new Promise(() => {});
}
