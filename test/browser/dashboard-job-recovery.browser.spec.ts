import { expect, it } from '@jest/globals';
import { CronJob } from 'cron';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { run } from '../app/cli/run-command.js';
import { violationsInBothColours } from '../support/accessibility.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { startHttpApp } from '../support/http-app.js';
import { leaveJobRecord } from '../support/job-records.js';
import { openBrowser } from '../support/open-browser.js';
import { startRedis } from '../support/redis-server.js';
import { runProgram } from '../support/run-program.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

const HOUR = 3_600_000;
const PHONE = { width: 390, height: 664 };
const ERROR = 'RangeError: <b>The disk</b> is full.';

it("an operator sees why last night's export has failed, and runs that day again", async () => {
  const redis = await startRedis();
  const day = new Date(Date.now() - 22 * HOUR).toISOString().slice(0, 10);
  const env = { REDIS_URL: redis.url, LAST_NIGHT: `${day}T22:00:00Z` };
  const replicas = [1, 2].map(() => runProgram('browser/export-app.ts', env));
  await Promise.all(replicas.map(({ printed }) => printed(/listens at \S+\n/u)));
  const output = (): string => replicas.map((replica) => replica.output()).join('');
  const [, url = ''] = /listens at (\S+)/u.exec(output()) ?? [];

  // Both schedulers fire for last night, and the disk is full.
  for (const replica of replicas) replica.kill('SIGUSR2');
  await Promise.all(replicas.map(({ printed }) => printed(/has fired/u)));

  const browser = await openBrowser();
  cleanUp(() => browser.close());
  const page = await (await browser.newContext({ viewport: PHONE })).newPage();
  page.setDefaultTimeout(HANG_TIMEOUT_MS);
  await page.goto(`${url}/locks`);

  const { y = Infinity, height = 0 } = (await page.getByText(ERROR).boundingBox()) ?? {};
  expect(y + height).toBeLessThan(PHONE.height);
  await page.locator(`time[datetime='${day}T22:00:00.000Z']`).waitFor();
  expect(await violationsInBothColours(page)).toEqual([]);

  // Each replica holds three locks of its own. The job's tick key does not count as a lock.
  await page.getByText('6 locks held').waitFor();
  expect(await page.getByText('job tick key', { exact: true }).count()).toBe(0);
  await page.getByLabel('Show job tick keys').check();
  await page.getByText('job tick key', { exact: true }).waitFor();

  const jobs = () => run(['jobs', '--exit-code'], { REDIS_URL: redis.url });
  expect(await jobs()).toMatchObject({ code: 1, stdout: expect.stringContaining(ERROR) });

  expect((await fetch(`${url}/admin/export/${day}`, { method: 'POST' })).status).toBe(201);
  await page.getByText('Succeeded').waitFor();
  expect(await jobs()).toMatchObject({ code: 0 });
  expect(output().match(/exports \S+/gu)).toEqual([1, 2].map(() => `exports ${day}T22:00:00.000Z`));
});

it('an operator sees that no replica was up last night, among all jobs, and runs that tick', async () => {
  const redis = await startRedis();
  const dashboard = RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }], allowJobControl: true });
  const { url, locks } = await startHttpApp({ lock: { connection: redis.url, catchUpDelay: 0 }, imports: [dashboard] });

  // The last replica set the next fire time to eight hours ago, and stopped before that tick.
  const lastNight = new Date((Math.floor(Date.now() / HOUR) - 8) * HOUR);
  const due = lastNight.getTime() - 24 * HOUR;
  await leaveJobRecord(locks, 'export', { due, startedAt: due, endedAt: due + 90_000, next: lastNight.getTime() });
  await leaveJobRecord(locks, 'mail', { next: Date.now() + HOUR, state: 'failed', error: 'Error' });
  for (const name of ['archive', 'prices']) await leaveJobRecord(locks, name, { next: Date.now() + HOUR });

  const nightly = CronJob.from({ cronTime: `0 ${lastNight.getUTCHours()} * * *`, timeZone: 'UTC', onTick: () => {} });
  const ticks: Date[] = [];
  locks.addJob('export', nightly, {}, () => void ticks.push(locks.currentRun()!.due));
  await eventually(async () => (await locks.internals.jobs.records.describe('export'))?.missedTick);

  const browser = await openBrowser();
  cleanUp(() => browser.close());
  const page = await (await browser.newContext({ viewport: PHONE })).newPage();
  page.setDefaultTimeout(HANG_TIMEOUT_MS);
  await page.goto(`${url}/locks`);

  const tick = page
    .getByRole('row')
    .filter({ hasText: 'export' })
    .locator(`.status [datetime='${lastNight.toISOString()}']`);
  const { y = Infinity, height = 0 } = (await tick.boundingBox()) ?? {};
  expect(y + height).toBeLessThan(PHONE.height);
  await page.getByText('recordErrorMessage').waitFor();
  expect(await violationsInBothColours(page)).toEqual([]);

  await page.getByRole('button', { name: 'Run again: export' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Run again' }).click();
  await tick.waitFor({ state: 'detached' });
  expect(await eventually(() => ticks.length > 0 && ticks)).toEqual([lastNight]);
});
