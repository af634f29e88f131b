// A web process and a worker have the same modules, and only the worker runs the jobs.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test, type TestContext } from 'node:test';
import { Injectable, type ModuleMetadata } from '@nestjs/common';
import { Cron, Interval, ScheduleModule, Timeout } from '@nestjs/schedule';
import { OnOneReplica, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { startApp } from './start-app.js';

@Injectable()
class Jobs {
  readonly runs = { cron: 0, interval: 0, timeout: 0 };

  @Cron('* * * * * *')
  @OnOneReplica('cron')
  async cron() {
    this.runs.cron += 1;
  }

  @Interval(500)
  @OnOneReplica('interval')
  async interval() {
    this.runs.interval += 1;
  }

  @Timeout(0)
  @OnOneReplica('timeout')
  async timeout() {
    this.runs.timeout += 1;
  }
}

const moduleOf = ({ isWorker }: { isWorker: boolean }) => ({
  imports: [ScheduleModule.forRoot({ cronJobs: isWorker, intervals: isWorker, timeouts: isWorker })],
  providers: [Jobs],
});

async function start(t: TestContext, parts: ModuleMetadata, options?: RedisLockModuleOptions) {
  const replica = await startApp(t, parts, options);
  return { ...replica, runs: replica.app.get(Jobs).runs };
}

test('the web process runs no tick and logs no warning, but can look up and run a job', async (t) => {
  const web = await start(t, moduleOf({ isWorker: false }));
  const worker = await start(t, moduleOf({ isWorker: true }));

  await eventually(() => worker.runs.cron >= 2 && worker.runs.interval >= 2 && worker.runs.timeout === 1);
  await worker.app.close();

  assert.deepEqual(web.runs, { cron: 0, interval: 0, timeout: 0 });
  assert.equal((await web.locks.lastRun('cron'))?.state, 'succeeded');
  assert.equal((await web.locks.runNow('cron')).ran, true);
  assert.equal(web.runs.cron, 1);
  assert.deepEqual(web.warnings, []);
});

test('with only cronJobs: false, the web process still runs intervals', async (t) => {
  // Use a new prefix. With the previous test's job records, a tick between the tests would be logged as missed.
  const options = { keyPrefix: `${randomUUID()}:` };
  const web = await start(t, { imports: [ScheduleModule.forRoot({ cronJobs: false })], providers: [Jobs] }, options);

  await eventually(() => web.runs.interval >= 1);

  assert.equal(web.runs.cron, 0);
  assert.deepEqual(web.warnings, []);
});
