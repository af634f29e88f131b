import { expect, it } from '@jest/globals';
import { ScheduleModule } from '@nestjs/schedule';
import { Pool } from 'pg';
import { ExportController } from '../../sample/recipes/nightly-job/export.controller.js';
import { DailyExport } from '../../sample/recipes/nightly-job/daily-export.js';
import { StockTotal } from '../../sample/recipes/nightly-job/stock-total.js';
import { Warehouse } from '../../sample/recipes/nightly-job/warehouse.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { startHttpApp } from '../support/http-app.js';
import { startContext } from '../support/nest-context.js';
import { startPostgres } from '../support/postgres.js';
import { uniqueKey } from '../support/unique-key.js';

// The examples of jobs that need an HTTP server or a database. test/docs/jobs-page.long.spec.ts has the others.

/** Only the tests start these jobs, whatever the time of day is. */
const withoutTicks = () => ScheduleModule.forRoot({ cronJobs: false });

it('the admin route responds with a 409 while the job runs on another replica, and runs it otherwise', async () => {
  const exporting = new Checkpoint();
  const replica = {
    lock: { keyPrefix: `${uniqueKey('app')}:` },
    imports: [withoutTicks()],
    providers: [
      DailyExport,
      { provide: Warehouse, useValue: { shops: async () => ['north'], exportDay: () => exporting.pass() } },
    ],
  };
  const { locks: other } = await startContext(replica);
  const { url } = await startHttpApp({ ...replica, controllers: [ExportController] });
  const trigger = async (): Promise<number> =>
    (await fetch(`${url}/admin/export/2030-01-01`, { method: 'POST' })).status;

  const run = other.runNow('daily-export');
  await exporting.arrived();
  expect(await trigger()).toBe(409);

  exporting.open();
  await run;
  expect(await trigger()).toBe(201);
  expect(exporting.arrivals).toBe(2);
});

it('PostgreSQL refuses the total of a run that has lost its lock to a later one', async () => {
  const db = new Pool({ connectionString: await startPostgres() });
  cleanUp(() => db.end());
  await db.query('create table stock_total (pieces integer, token bigint not null default 0)');
  await db.query('insert into stock_total default values');

  const lock = { keyPrefix: `${uniqueKey('app')}:` };
  const startReplica = async (countStock: Warehouse['countStock']) => {
    const providers = [StockTotal, { provide: Warehouse, useValue: { countStock } }, { provide: Pool, useValue: db }];
    const { app, locks } = await startContext({ lock, imports: [withoutTicks()], providers });
    // `run()` is typed without its parameter here, because the decorator passes the lock as that argument.
    return { locks, job: app.get<{ run(): Promise<void> }>(StockTotal) };
  };
  const counting = new Checkpoint();
  const slow = await startReplica(() => counting.pass().then(() => 10));
  const quick = await startReplica(async () => 7);

  const lateRun = slow.job.run();
  await counting.arrived();
  await quick.locks.forceRelease('stock-total');
  await quick.job.run();
  counting.open();

  await expect(lateRun).rejects.toThrow('A later run has saved its total already.');
  expect((await db.query('select pieces from stock_total')).rows).toEqual([{ pieces: 7 }]);
});
