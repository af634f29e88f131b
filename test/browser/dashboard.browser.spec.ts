import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { CanActivate, ExecutionContext } from '@nestjs/common';
import type { Lock } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import type { Browser, BrowserContext, Locator, Page } from 'playwright-core';
import { violations, violationsInBothColours } from '../support/accessibility.js';
import { eventually } from '../support/eventually.js';
import { startHttpApp, type HttpApp } from '../support/http-app.js';
import { leaveJobRecord } from '../support/job-records.js';
import { openBrowser } from '../support/open-browser.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../support/redis-server.js';

/** Authenticates the operator by a cookie, as most apps do. */
class OperatorGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    return context.switchToHttp().getRequest().headers.cookie === 'operator=alice';
  }
}

const HOSTILE = [
  '<img src=x onerror="document.title=1">',
  '</script><script>document.title=1</script>',
  'user:\u202egnp.exe',
  'x'.repeat(512),
];

describe('the page of nestjs-redis-lock/dashboard', () => {
  let browser: Browser;
  let redis: RedisServer;
  /** Serves the page. The callers are in `replica`, unless a test is about the last hour of this process. */
  let app: HttpApp;
  let replica: HttpApp;
  let context: BrowserContext;
  let page: Page;
  let held: Lock[];
  let complaints: string[];
  let asked: Set<string>;

  beforeAll(async () => {
    [browser, redis] = await Promise.all([openBrowser(), startRedis()]);
    const lock = { connection: redis.url, keyPrefix: 'lock:', defaults: {} };
    replica = await startHttpApp({ lock });
    app = await startHttpApp({
      imports: [RedisLockDashboardModule.forRoot({ guards: [OperatorGuard], allowForceRelease: true })],
      lock,
    });
    context = await browser.newContext({ reducedMotion: 'reduce' });
    context.setDefaultTimeout(HANG_TIMEOUT_MS);
  });
  afterAll(async () => {
    await Promise.all([app.close(), replica.close()]);
    await Promise.all([browser.close(), redis.stop('SIGKILL')]);
  });

  beforeEach(async () => {
    [held, complaints, asked] = [[], [], new Set()];
    await context.addCookies([{ name: 'operator', value: 'alice', url: app.url }]);
    page = await context.newPage();
    page.on('request', (request) => asked.add(new URL(request.url()).origin));
    page.on('pageerror', (error) => complaints.push(String(error)));
    page.on('console', (message) => complaints.push(message.text()));
  });
  afterEach(async () => {
    await page.close();
    await Promise.all(held.map((lock) => lock.release()));
    // A `data:` URL has the origin 'null', and does not reach any server.
    expect([...asked].filter((origin) => origin !== 'null')).toEqual([new URL(app.url).origin]);
  });

  const hold = async (...keys: string[]): Promise<void> => {
    for (const key of keys) held.push(await replica.locks.acquire(key, { metadata: `of ${key}`.slice(0, 256) }));
  };
  const open = async (): Promise<void> => {
    await page.goto(`${app.url}/locks`);
    await page.getByRole('heading', { name: 'Locks', exact: true }).waitFor();
  };
  /** Each test needs its own key, because at first the page may still show the locks of the test before. */
  const openWith = async (key: string): Promise<void> => {
    await hold(key);
    await open();
    await page.getByRole('button', { name: `Force release of ${key}` }).waitFor();
  };

  it('is accessible according to axe, in light and in dark colours', async () => {
    await hold('order:1', 'order:2');
    await app.locks.withLock('order:3', { label: 'order' }, () => app.locks.forceRelease('order:3'));
    await openWith('report:1');
    await page.getByText('Lost: released by an operator').waitFor();
    expect(await violationsInBothColours(page)).toEqual([]);
    await page.getByRole('button', { name: 'Force release of order:1' }).click();
    expect(await violationsInBothColours(page)).toEqual([]);
    await page.keyboard.press('Escape');
    await page.setViewportSize({ width: 390, height: 800 });
    expect(await violationsInBothColours(page)).toEqual([]);
    expect(complaints).toEqual([]);
  });

  it('names its key prefix and its server in the title, and before a forced release', async () => {
    await openWith('title:1');
    const heading = await page.getByRole('heading', { level: 1 }).textContent();
    await page.getByRole('button', { name: 'Force release of title:1' }).click();

    for (const text of [await page.title(), heading, await page.getByRole('dialog').textContent()]) {
      expect(text).toContain('"lock:"');
      expect(text).toContain(new URL(redis.url).host);
    }
  });

  it('shows all of a lock and its button on a phone', async () => {
    await page.setViewportSize({ width: 390, height: 800 });
    await openWith('phone:1');

    const button = page.getByRole('button', { name: 'Force release of phone:1' });
    for (const part of [button, page.getByRole('cell', { name: / left$/u }).first()]) {
      const { x, width } = (await part.boundingBox())!;
      expect(x + width).toBeLessThanOrEqual(390);
    }
  });

  it('describes each minute of the charts to a screen reader', async () => {
    await app.locks.withLock('report:2', async () => undefined);
    await open();
    for (const name of ['acquire', 'held']) {
      const chart = page.getByRole('group', { name: new RegExp(`${name}.*minute by minute`, 'iu') });
      await chart
        .getByRole('img', { name: /^\d+:\d\d.*: \d+ calls?, .+ on average, max /u })
        .first()
        .waitFor();
    }
  });

  it('releases a lock by keyboard, after a confirmation whose default is no', async () => {
    await openWith('payment:1');
    const tabTo = async (name: string): Promise<void> => {
      const focused = page.locator(':focus');
      for (let stop = 0; stop < 10; stop += 1) {
        await page.keyboard.press('Tab');
        if ((await focused.count()) > 0 && (await focused.getAttribute('aria-label')) === name) return;
      }
      throw new Error(`No key leads to "${name}"`);
    };
    await tabTo('Force release of payment:1');
    await page.keyboard.press('Enter');
    await page.getByRole('dialog', { name: 'Force the release of this lock?' }).getByText('payment:1').waitFor();
    await page.keyboard.press('Enter');
    expect(await page.locator(':focus').getAttribute('aria-label')).toBe('Force release of payment:1');
    expect(held[0]?.isHeld).toBe(true);
    await page.keyboard.press('Enter');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByRole('status').getByText('The lock payment:1 was released.').waitFor();
    await eventually(() => held[0]?.isHeld === false);
    await page.getByText('No lock is held.').waitFor();
    expect(complaints).toEqual([]);
  });

  it('shows keys and metadata as plain text', async () => {
    await hold(...HOSTILE);
    await open();
    await page.getByText('4 locks held').waitFor();
    const shown = await page.getByRole('rowheader').locator('bdi:first-child').allTextContents();
    expect(shown.sort()).toEqual([...HOSTILE.slice(0, 2), 'user:‹U+202E›gnp.exe', HOSTILE[3]].sort());
    expect([await page.title(), await page.locator('img').count()]).toEqual([expect.stringMatching(/^Locks/u), 0]);
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    }
    expect(complaints).toEqual([]);
  });

  it('lists the holders of a shared lock, also on a phone, and warns that all of them would lose it', async () => {
    for (let index = 0; index < 7; index += 1)
      held.push(await replica.locks.acquire('export:1', { permits: 9, metadata: `${index}${'x'.repeat(200)}` }));
    await open();
    await page.getByText('7 of at most 9 callers').waitFor();
    await page.getByText('and 2 more').click();
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    }
    expect(await violations(page)).toEqual([]);
    await page.getByRole('button', { name: 'Force release of export:1' }).click();
    const question = page.getByRole('dialog', { name: 'Force the release of this lock?' });
    await question.getByText('Held by 7 of at most 9 callers, for').waitFor();
    await question.getByText('All holders lose the lock').waitFor();
    await page.keyboard.press('Escape');
    expect(complaints).toEqual([]);
  });

  it('says who holds a lock: readers, a process with several permits, or another program', async () => {
    held.push(await replica.locks.acquire('prices', { shared: true }));
    for (const metadata of ['CSV', 'CSV', 'PDF\u202e'])
      held.push(await replica.locks.acquire('export:2', { permits: 5, metadata }));
    await redis.command('SET', 'lock:legacy', 'of another library');
    try {
      await open();
      for (const text of ['readers in 1 process', ': CSV (2 times)', ': PDF‹U+202E›', 'another program'])
        await page.getByText(text).waitFor();
    } finally {
      await redis.command('DEL', 'lock:legacy');
    }
    expect(complaints).toEqual([]);
  });

  it('shows that Redis is down, and recovers by itself', async () => {
    await openWith('invoice:1');
    redis.freeze();
    await page.getByText(/Could not list locks/u).waitFor();
    expect(await page.getByRole('button', { name: 'Force release of invoice:1' }).isDisabled()).toBe(true);
    expect(await violations(page)).toEqual([]);
    redis.resume();
    await page.getByRole('button', { name: 'Force release of invoice:1', disabled: false }).waitFor();
    expect(complaints).toEqual([]);
  });

  it('can show one process at a time behind a load balancer', async () => {
    let host = 'replica-2';
    await page.route('**/data', async (route) => {
      const response = await route.fetch();
      const answer = await response.json();
      await route.fulfill({ response, json: { ...answer, process: { ...answer.process, host, pid: 1 } } });
    });
    await open();
    const choice = page.getByRole('combobox', { name: 'Process' });
    expect(await choice.isVisible()).toBe(false);

    host = 'replica-1';
    await page.getByRole('searchbox').fill('order');
    await choice.selectOption('replica-1, pid 1');
    expect(await choice.locator('option').allTextContents()).toEqual(['replica-2, pid 1', 'replica-1, pid 1']);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });

  it('shows that the session of the operator has ended', async () => {
    await open();
    await context.clearCookies();
    await page.getByText('Reload the page.').waitFor();
  });

  it('sends no requests while it is hidden, and one as soon as it is visible', async () => {
    await page.clock.install();
    await open();
    // The page may poll just before it is hidden, so count inside the page, starting at each visibility change.
    const setHidden = (isHidden: boolean): Promise<number> =>
      page.evaluate(`
        globalThis.realFetch ??= fetch;
        globalThis.requests = 0;
        globalThis.fetch = (...args) => ((requests += 1), realFetch(...args));
        Object.defineProperty(document, 'hidden', { configurable: true, value: ${isHidden} });
        document.dispatchEvent(new Event('visibilitychange'));
        requests`);

    await setHidden(true);
    await page.clock.runFor(60_000);
    expect(await page.evaluate('requests')).toBe(0);
    expect(await setHidden(false)).toBe(1);
  });

  describe('with jobs', () => {
    const HOUR_MS = 3_600_000;
    const jobs = (): Locator => page.getByRole('region', { name: 'Jobs', exact: true });
    const cellsOf = async (name: string): Promise<string[]> => {
      const row = jobs().getByRole('row').filter({ hasText: name });
      await row.waitFor();
      return row.getByRole('cell').allInnerTexts();
    };

    afterEach(() => redis.command('FLUSHALL'));

    it('shows the status, last run and next tick of each job', async () => {
      await open();
      expect(await jobs().count()).toBe(0);

      const now = Date.now();
      await leaveJobRecord(app.locks, 'export', { next: now - 2 * HOUR_MS });
      await leaveJobRecord(app.locks, 'mail', {
        next: now + HOUR_MS,
        state: 'running',
        endedAt: undefined,
        attempt: 2,
      });
      await app.locks.runOnce('report', { due: new Date(now - HOUR_MS) }, () => undefined);

      expect(await cellsOf('mail')).toEqual([
        expect.stringMatching(/^Interrupted\n/u),
        expect.stringMatching(/^1 h.* ago, attempt 2\n.*\non worker-1, pid 7$/u),
        expect.stringMatching(/^in (59 min|1 h)/u),
      ]);
      expect(await cellsOf('export')).toEqual([
        expect.stringMatching(/^Overdue\n.* 2 h/u),
        expect.stringMatching(/^1 h.* ago, took 1.5 s\n/u),
        expect.not.stringMatching(/^in /u),
      ]);
      await page.getByText('Missed tick: the scheduler called the job too late').waitFor();
      expect(await violationsInBothColours(page)).toEqual([]);

      await page.setViewportSize({ width: 390, height: 800 });
      const { x = Infinity, width = 0 } = (await jobs().getByText('Overdue').boundingBox()) ?? {};
      expect(x + width).toBeLessThanOrEqual(390);
      expect(await violationsInBothColours(page)).toEqual([]);

      await page.getByRole('searchbox').fill('nothing');
      await jobs().getByText('No job matches the filter.').waitFor();
      expect(complaints).toEqual([]);
    });

    it('does not count down to a tick that a hanging run blocks', async () => {
      await hold('import');
      const { owner } = (await app.locks.inspect('import'))!;
      const [due, missed, next] = [Date.now() - 2 * HOUR_MS, Date.now() - HOUR_MS, Date.now() + HOUR_MS];
      const run = { due, startedAt: due, endedAt: undefined, attempt: 1, owner, state: 'running' } as const;
      const record = { version: 1, watermark: missed, next, run, begun: [due] };
      await app.locks.internals.jobs.records.tryReplace('import', record);
      await open();

      const [status, , nextTick] = await cellsOf('import');
      expect([status, nextTick]).toEqual([expect.stringMatching(/^Missed/u), expect.stringMatching(/^blocked/u)]);
    });

    it('has no buttons for jobs unless the app allows them', async () => {
      await leaveJobRecord(app.locks, 'invoices', { next: Date.now() + HOUR_MS, state: 'failed' });
      await open();
      await cellsOf('invoices');

      expect(await jobs().getByRole('button').count()).toBe(0);
    });

    it('shows names as plain text, and no owner that another program wrote', async () => {
      for (const name of HOSTILE) await leaveJobRecord(app.locks, name, { next: Date.now(), owner: name });
      await open();
      await jobs().getByText('4 jobs').waitFor();

      const shown = await jobs().getByRole('rowheader').allTextContents();
      expect(shown.sort()).toEqual([...HOSTILE.slice(0, 2), 'user:‹U+202E›gnp.exe', HOSTILE[3]].sort());
      expect((await cellsOf('<img'))[1]).toMatch(/unknown replica$/u);
      expect([await page.title(), await page.locator('img').count()]).toEqual([expect.stringMatching(/^Locks/u), 0]);
      for (const width of [390, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
      }
      expect(complaints).toEqual([]);
    });

    it('keeps the jobs while Redis is down', async () => {
      await leaveJobRecord(app.locks, 'backup', { next: Date.now() + HOUR_MS });
      await open();
      await cellsOf('backup');

      redis.freeze();
      await jobs().getByText('Could not list jobs').waitFor();
      expect(await jobs().getByRole('rowheader').allTextContents()).toEqual(['backup']);
      redis.resume();
      await jobs().getByText('Could not list jobs').waitFor({ state: 'detached' });
      expect(complaints).toEqual([]);
    });

    it('says that it does not show all jobs', async () => {
      const next = Date.now() + HOUR_MS;
      await Promise.all(Array.from({ length: 5_001 }, (_, index) => leaveJobRecord(app.locks, `${index}`, { next })));
      await open();

      await jobs()
        .getByText(/5,000 jobs\. The table shows 500, .* Redis has more jobs/u)
        .waitFor();
    });
  });
});
