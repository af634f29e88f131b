import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { CronJob } from 'cron';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import type { Browser, Locator, Page } from 'playwright-core';
import { violationsInBothColours } from '../support/accessibility.js';
import { cleanUp } from '../support/clean-up.js';
import { DISTANT_PATTERN } from '../support/distant-tick.js';
import { eventually } from '../support/eventually.js';
import { startHttpApp, type HttpApp } from '../support/http-app.js';
import { leaveJobRecord } from '../support/job-records.js';
import { openBrowser } from '../support/open-browser.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { runProgram } from '../support/run-program.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

const HOUR_MS = 3_600_000;

let browser: Browser;
let redis: RedisServer;
let page: Page;

beforeAll(async () => {
  browser = await openBrowser();
});
afterAll(() => browser.close());

beforeEach(async () => {
  redis = await startRedis();
  page = await browser.newPage();
  page.setDefaultTimeout(HANG_TIMEOUT_MS);
  cleanUp(() => page.close());
});

const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
const dialog = (): Locator => page.getByRole('dialog');
const statusOf = (name: string): Locator =>
  page.getByRole('table', { name: 'Jobs' }).getByRole('row').filter({ hasText: name }).getByRole('cell').first();
const timeIn = async (element: Locator): Promise<string> =>
  (await element.locator('time').first().getAttribute('datetime')) ?? '';

/** Confirms the open dialog, and returns the outcome that the app sends. */
async function confirm(): Promise<string> {
  const [response] = await Promise.all([
    page.waitForResponse((each) => each.request().method() === 'POST'),
    dialog().getByRole('button').last().click(),
  ]);
  return (await response.json()).outcome;
}

it('an operator runs a failed job again, pauses it on both replicas, and resumes it', async () => {
  const replicas = [1, 2].map(() => runProgram('browser/ticking-app.ts', { REDIS_URL: redis.url }));
  const [listens = ''] = await Promise.all(replicas.map(({ printed }) => printed(/listens at \S+\n/u)));
  const printed = (pattern: RegExp): string[][] => replicas.map(({ output }) => output().match(pattern) ?? []);
  await page.goto(`${listens.trim().split(' ').at(-1)}/locks`);

  // The job runs for a moment in each second, and the app may refuse a request that comes just then.
  const tick = await eventually(async () => {
    await button('Run again: prices').click();
    const named = await timeIn(dialog());
    return (await confirm()) !== 'overlap' && named;
  }, HANG_TIMEOUT_MS);
  await replicas[0]!.printed(/by hand/u);
  expect(printed(/runs \S+ by hand/gu)).toEqual([[`runs ${tick} by hand`], []]);

  await eventually(async () => {
    await button('Pause: prices').click();
    await dialog().getByRole('combobox').selectOption('1 hour');
    return (await confirm()) === 'paused';
  }, HANG_TIMEOUT_MS);
  const pausedUntil = await timeIn(statusOf('prices').filter({ hasText: /^Paused until/u }));
  expect(Math.abs(Date.parse(pausedUntil) - Date.now() - HOUR_MS)).toBeLessThan(HANG_TIMEOUT_MS);

  const [runs, firings] = [printed(/runs .*/gu), printed(/is due/gu)];
  await eventually(() => printed(/is due/gu).every(({ length }, index) => length >= firings[index]!.length + 3));
  expect(printed(/runs .*/gu)).toEqual(runs);

  for (const replica of replicas) replica.kill('SIGUSR2');
  await button('Resume: prices').click();
  expect(await confirm()).toBe('resumed');
  await statusOf('prices').getByText('Succeeded').waitFor();
  await eventually(() => printed(/runs .*/gu).flat().length > runs.flat().length);
});

describe('the buttons of a job', () => {
  let app: HttpApp;
  let runs: number;

  beforeEach(async () => {
    app = await startApp();
    runs = 0;
  });

  /** The apps of one test share their locks and jobs. */
  function startApp(): Promise<HttpApp> {
    const options = { guards: [{ canActivate: () => true }], allowJobControl: true };
    return startHttpApp({
      imports: [RedisLockDashboardModule.forRoot(options)],
      lock: { connection: redis.url, keyPrefix: 'lock:' },
    });
  }

  const open = () => page.goto(`${app.url}/locks`);

  function addJob(name: string): void {
    const cronJob = CronJob.from({ cronTime: DISTANT_PATTERN, timeZone: 'UTC', onTick: () => {} });
    app.locks.addJob(name, cronJob, {}, () => void (runs += 1));
  }

  /** Records a failed job, and waits until the page shows it. That reorders the page's sections and rows. */
  async function failAnotherJob(): Promise<void> {
    await leaveJobRecord(app.locks, 'backup', { next: Date.now() + HOUR_MS, state: 'failed' });
    await page.locator('[data-key=backup]').waitFor();
  }

  it('work by keyboard, after a confirmation whose default is no', async () => {
    addJob('mail');
    await open();

    await button('Run now: mail').press('Enter');
    await page.keyboard.press('Enter');
    await dialog().waitFor({ state: 'detached' });
    await failAnotherJob();
    expect([runs, await page.locator(':focus').getAttribute('aria-label')]).toEqual([0, 'Run now: mail']);

    for (const key of ['Enter', 'Tab', 'Enter']) await page.keyboard.press(key);
    await statusOf('mail').getByText('Succeeded').waitFor();
    expect([runs, await page.locator(':focus').innerText()]).toEqual([1, expect.stringContaining('mail was started')]);
  });

  it('keep their dialog as it is during a poll', async () => {
    addJob('mail');
    await open();
    await button('Pause: mail').click();
    await dialog().getByRole('combobox').focus();
    await dialog().getByRole('combobox').selectOption('7 days');

    await failAnotherJob();
    expect(await page.locator(':focus').inputValue()).toBe(String(7 * 24 * HOUR_MS));
    expect(await dialog().innerText()).toContain('missed');
    expect(await violationsInBothColours(page)).toEqual([]);
    expect(await confirm()).toBe('paused');
  });

  it('show the name of the job as plain text', async () => {
    const name = '<img src=x onerror="document.title=1">';
    addJob(name);
    await open();

    await button(`Run now: ${name}`).click();
    await dialog().getByText(name).waitFor();
    await confirm();
    await page.getByRole('status').getByText(name).waitFor();
    expect(await page.locator('img').count()).toBe(0);
  });

  it('cannot run a job that the serving process does not have, but can pause it', async () => {
    await leaveJobRecord(app.locks, 'export', { next: Date.now() + HOUR_MS, state: 'failed' });
    await open();

    await page.getByText(/does not have export/u).waitFor();
    for (const name of ['Run now: export', 'Run again: export']) {
      expect(await button(name).isDisabled()).toBe(true);
      await button(name).press('Enter');
    }
    expect(await dialog().count()).toBe(0);
    expect(await violationsInBothColours(page)).toEqual([]);

    await button('Pause: export').click();
    expect(await confirm()).toBe('paused');
  });

  it('say so if a load balancer sends the request to a process without the job', async () => {
    const other = await startApp();
    await page.route('**/run', async (route) => {
      const response = await page.request.post(`${other.url}/locks/run`, { data: route.request().postDataJSON() });
      await route.fulfill({ response });
    });
    addJob('mail');
    await open();

    await button('Run now: mail').click();
    await confirm();
    await page
      .getByRole('status')
      .getByText(/mail was not started.*does not have it/u)
      .waitFor();
  });
});
