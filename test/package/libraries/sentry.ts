// What Sentry receives of lock errors, and of a job on two replicas.
import assert from 'node:assert/strict';
import { after, test, type TestContext } from 'node:test';
import { Controller, Get, Injectable, type Type } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { Cron, ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { flush, SentryCron } from '@sentry/nestjs';
import { SentryGlobalFilter, SentryModule } from '@sentry/nestjs/setup';
import { CronTime } from 'cron';
import { OnOneReplica, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { collector } from './sentry-instrument.js';
import { SentryFilter } from './sentry.filter.js';
import { startApp } from './start-app.js';

after(() => collector.stop());

/** Returns what Sentry receives during `work`. Each line of a batch is JSON. */
async function receivedDuring(work: () => Promise<void>) {
  const from = collector.batches.length;
  await work();
  assert.ok(await flush(HANG_TIMEOUT_MS));
  return collector.batches.slice(from).flatMap((batch) => batch.split('\n').map((line) => JSON.parse(line)));
}

@Controller()
class FailingController {
  constructor(private readonly locks: RedisLockService) {}

  @Get('reentry')
  @WithLock('order')
  async reentry() {
    await this.locks.withLock('order', () => {});
  }

  @Get('not-held')
  notHeld() {
    this.locks.assertLocked('order');
  }

  @Get('options')
  async options() {
    await this.locks.withLock('order', { ttl: -1 }, () => {});
  }

  @Get('taken')
  @WithLock('taken', { wait: 0 })
  async taken() {}

  @Get('other')
  other() {
    throw new RangeError('not a lock error');
  }
}

const STATUSES = { reentry: 500, 'not-held': 500, options: 500, taken: 409, other: 500 };

/** Calls each route, and returns the names of the errors that Sentry has received. */
async function errorsReportedBy(t: TestContext, useClass: Type) {
  const { locks, request } = await startApp(t, {
    imports: [SentryModule.forRoot()],
    controllers: [FailingController],
    providers: [{ provide: APP_FILTER, useClass }],
  });
  const lock = await locks.acquire('taken');
  const items = await receivedDuring(async () => {
    for (const [path, status] of Object.entries(STATUSES)) assert.equal((await request('GET', path)).status, status);
  });
  await lock.release();
  return items.flatMap(({ exception }) => exception?.values.at(-1).type ?? []).sort();
}

test("Sentry's own filter reports no lock error", async (t) => {
  assert.deepEqual(await errorsReportedBy(t, SentryGlobalFilter), ['RangeError']);
});

test('the filter of the manual reports each 500, and no taken lock', async (t) => {
  const expected = ['LockNotHeldError', 'LockReentryError', 'RangeError', 'RedisLockOptionsError'];
  assert.deepEqual(await errorsReportedBy(t, SentryFilter), expected);
});

const exportOrders = () => Promise.reject(new Error('The export has failed.'));

@Injectable()
class MonitorBelow {
  @Cron('0 3 * * *', { timeZone: 'UTC' })
  @OnOneReplica('export')
  @SentryCron('export')
  async run() {
    await exportOrders();
  }
}

@Injectable()
class MonitorAbove {
  @Cron('0 3 * * *', { timeZone: 'UTC' })
  @SentryCron('other-export')
  @OnOneReplica('other-export')
  async run() {
    await exportOrders();
  }
}

/** Gets its monitor from the option `monitorCronJobs`. */
@Injectable()
class AutomaticMonitor {
  @Cron('0 3 * * *', { timeZone: 'UTC' })
  @OnOneReplica('third-export')
  async run() {
    await exportOrders();
  }
}

/** Runs the job on two replicas until it has failed and was skipped. Returns the statuses of its check-ins. */
async function checkInsOf(t: TestContext, job: Type) {
  const items = await receivedDuring(async () => {
    const start = () => startApp(t, { imports: [ScheduleModule.forRoot()], providers: [job] });
    const replicas = [await start(), await start()];
    const outcomes = new Set<string>();
    for (const { app, locks } of replicas) {
      locks.events$.subscribe((event) => event.type === 'job' && outcomes.add(event.outcome));
      // Set the every-second pattern only now, because Sentry does not monitor a job that has it in `@Cron()`.
      for (const cronJob of app.get(SchedulerRegistry).getCronJobs().values())
        cronJob.setTime(new CronTime('* * * * * *'));
    }

    await eventually(() => outcomes.has('failed') && outcomes.has('skipped'));
    await Promise.all(replicas.map(({ app }) => app.close()));
  });
  return new Set(items.filter((item) => 'check_in_id' in item).map(({ status }) => status));
}

test('@SentryCron() below @OnOneReplica() only reports real runs', async (t) => {
  assert.deepEqual(await checkInsOf(t, MonitorBelow), new Set(['in_progress', 'error']));
});

for (const job of [MonitorAbove, AutomaticMonitor]) {
  test(`${job.name} reports a success for a job that always fails`, async (t) => {
    assert.deepEqual(await checkInsOf(t, job), new Set(['in_progress', 'error', 'ok']));
  });
}
