import { execFile, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { anchorOf } from '../../tools/api-docs/markdown.js';
import { freePort } from '../../tools/redis-server/free-port.js';
import { anchorsOf, membersOf, nameOf, PAGES, readExample, RECIPES, ROOT } from '../docs/readme-code.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { openBrowser } from '../support/open-browser.js';
import { HANG_TIMEOUT_MS, HEAVY_WORK_LIMIT_MS } from '../support/timeouts.mjs';

const SOURCES = [...PAGES, ...RECIPES, 'CHANGELOG.md'];
const PHONE = { width: 375, height: 667 };
const DESKTOP = { width: 1280, height: 800 };

/** Jest sets `NODE_ENV` to `test`, which Vite would take over. */
const IN_ROOT = { cwd: ROOT, env: { ...process.env, NODE_ENV: undefined } };

let browser: Browser;
let page: Page;
let site: string;

const urlOf = (source: string): string => site + (source === 'README.md' ? '' : source.replace(/md$/u, 'html'));
const linksIn = (selector: string): Promise<string[]> =>
  page.locator(`${selector} a`).evaluateAll((links) => links.map(({ href }) => href));

beforeAll(async () => {
  browser = await openBrowser();
  cleanUp(() => browser.close());
});

beforeEach(async () => {
  page = await browser.newPage();
  page.setDefaultTimeout(HANG_TIMEOUT_MS);
  cleanUp(() => page.close());
});

describe('the manual, from npm run docs', () => {
  beforeAll(async () => {
    const port = await freePort();
    const args = ['run', 'docs', '--', '--host', '127.0.0.1', '--port', String(port)];
    const npm = spawn('npm', args, { ...IN_ROOT, detached: true, stdio: ['pipe', 'ignore', 'inherit'] });
    cleanUp(() => process.kill(-npm.pid!, 'SIGKILL'));

    site = `http://127.0.0.1:${port}/`;
    await eventually(async () => (await fetch(site)).ok, HANG_TIMEOUT_MS);
  });

  itSearchesAndDraws();
});

describe('the manual, as static files below a path, as on GitHub Pages', () => {
  beforeAll(async () => {
    const npm = (...args: string[]) => promisify(execFile)('npm', args, IN_ROOT);
    await npm('run', 'predocs');
    await npm('run', 'build', '--prefix', 'tools/docs-site', '--', '--base', '/repository/');
    site = `http://127.0.0.1:${await freePort()}/repository/`;
  }, HEAVY_WORK_LIMIT_MS);

  // The browser gets only the built files, so a search that needed a server would fail.
  beforeEach(async () => {
    await page.route('**', (route) => {
      const path = fileOf(route.request().url());
      return route.fulfill(existsSync(path) ? { path } : { status: 404 });
    });
  });

  const fileOf = (url: string): string => join(ROOT, '.cache/docs-site/dist', url.replace(site, '') || 'index.html');

  itSearchesAndDraws();

  it('lists each page once in its sidebar, beginning with the tutorial', async () => {
    await page.goto(site);
    const links = await linksIn('.VPSidebar .group');

    expect(links[0]).toBe(urlOf('docs/getting-started.md'));
    expect([site, ...links].sort()).toEqual(SOURCES.map(urlOf).sort());
  });

  describe('its search', () => {
    beforeEach(openSearch);

    it('ignores stop words', async () => {
      expect(await resultsOf('what is the fencing token for')).toEqual(await resultsOf('fencing token'));
    });

    it.each([
      { typed: 'renewing', meant: 'renew' },
      { typed: 'pods', meant: 'replica' },
    ])('finds $meant for $typed', async ({ typed, meant }) => {
      expect(await resultsOf(typed)).toEqual(await resultsOf(meant));
    });

    it('forgives a typo, but does not take deadlock for redlock', async () => {
      expect((await resultsOf('semaphote'))[0]).toBe((await resultsOf('semaphore'))[0]);
      expect(await resultsOf('deadlock')).not.toContain((await resultsOf('redlock'))[0]);
    });

    it.each(['maxHold', 'keyPrefix', 'onBusy'])('has the option %s first', async (option) => {
      expect((await resultsOf(option))[0]).toBe(`${urlOf('docs/options.md')}#${anchorOf(option)}`);
    });

    it.each([
      ['disable locking in development', 'docs/faq.md'],
      ['turn off debug logs', 'docs/faq.md'],
      ['is this redlock', 'docs/faq.md'],
      ['how do I change the timeout', 'docs/faq.md'],
      ['default ttl', 'docs/options.md'],
      ['two jobs at the same time', 'docs/jobs.md'],
      ['run cron on startup', 'docs/jobs.md'],
      ['websocket example', 'docs/graphql-and-websockets.md'],
    ])('answers "%s" with %s among its first three results', async (question, source) => {
      const pages = (await resultsOf(question)).map((link) => link.split('#')[0]);

      expect(pages.slice(0, 3)).toContain(urlOf(source));
    });

    it.each([
      ['retry acquiring the lock', 'how-do-i-retry'],
      ['retry when the lock is held', 'how-do-i-retry'],
      ['number of retries', 'how-do-i-retry'],
      ['retry with backoff', 'how-do-i-retry'],
      ['prevent duplicate form submit', 'how-do-i-prevent-a-duplicate'],
      ['avoid double submission', 'how-do-i-prevent-a-duplicate'],
      ['user clicks twice', 'how-do-i-prevent-a-duplicate'],
      ['block duplicate requests', 'how-do-i-prevent-a-duplicate'],
    ])('answers "%s" with the FAQ\'s #%s… among its first three results', async (question, anchor) => {
      const links = await resultsOf(question);

      expect(links.slice(0, 3)).toContainEqual(expect.stringContaining(`${urlOf('docs/faq.md')}#${anchor}`));
    });
  });

  it('has a box to tick for each item of the checklist', async () => {
    const items = readExample('docs/production.md').match(/^- \[ \]/gmu)!;
    await page.goto(urlOf('docs/production.md'));
    const boxes = page.getByRole('checkbox');

    await boxes.first().check();

    expect(await boxes.count()).toBe(items.length);
    expect(await page.getByRole('main').textContent()).not.toContain('[ ]');
  });

  it.each([
    { screen: 'a desktop', size: DESKTOP, outline: '.VPDocAsideOutline' },
    { screen: 'a phone', size: PHONE, outline: '.VPLocalNavOutlineDropdown .outline' },
  ])("lists each method in the API's outline on $screen", async ({ size, outline }) => {
    const methods = ['RedisLockService', 'Lock'].flatMap((type) =>
      membersOf(type)
        .filter((member) => /^\w+[<(]/u.test(member))
        .map((member) => `${urlOf('docs/api.md')}#${anchorOf(type + nameOf(member))}`),
    );
    await page.setViewportSize(size);
    await page.goto(urlOf('docs/api.md'));
    if (size === PHONE) await page.getByRole('button', { name: 'On this page' }).click();
    const entry = page.locator(outline).getByRole('link', { name: 'forceRelease()', exact: true });
    await entry.waitFor();

    expect(await linksIn(outline)).toEqual(expect.arrayContaining(methods));
    await entry.click();
    expect(methods).toContain(page.url());
  });

  it("has no table that is wider than a desktop's column, apart from the benchmarks", async () => {
    const tooWide: string[] = [];
    await page.setViewportSize(DESKTOP);

    for (const source of SOURCES.filter((each) => each !== 'docs/benchmarks.md')) {
      await page.goto(urlOf(source));
      await page.evaluate('document.fonts.ready');
      const tables = page.locator('main table');
      if (await tables.evaluateAll((all) => all.some((each) => each.scrollWidth > each.clientWidth)))
        tooWide.push(source);
    }

    expect(tooWide).toEqual([]);
  });

  it("has GitHub's anchors, no broken link or image, and no page that is wider than a phone", async () => {
    const anchors = new Set<string>();
    const links: string[] = [];
    const problems: string[] = [];
    page.on('pageerror', (error) => problems.push(`${page.url()}: ${error.message}`));
    page.on('response', (response) => response.status() >= 400 && problems.push(`${response.url()} is missing`));
    await page.setViewportSize(PHONE);

    for (const source of SOURCES) {
      const url = urlOf(source);
      await page.goto(url);

      const ids = await page.locator('main [id]').evaluateAll((elements) => elements.map(({ id }) => id));
      for (const id of ids) anchors.add(`${url}#${id}`);
      links.push(...(await linksIn('main')), ...anchorsOf(readExample(source)).map((anchor) => `${url}#${anchor}`));

      const width = await page.evaluate<number>('document.documentElement.scrollWidth');
      if (width > PHONE.width) problems.push(`${source} is ${width} px wide`);
    }

    const { origin } = new URL(site);
    const works = (link: string): boolean => anchors.has(link.replace('index.html', '')) || existsSync(fileOf(link));
    const broken = links.filter((link) => link.startsWith(origin) && !works(link));
    expect([...broken, ...problems]).toEqual([]);
  });
});

async function openSearch(): Promise<void> {
  await page.goto(site);
  // The button does nothing until Vue has taken over the page.
  await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
  await page.getByRole('button', { name: 'Search' }).click();
}

/** The links that the open search finds, the best first. */
async function resultsOf(query: string): Promise<string[]> {
  const first = page.getByRole('option').first();
  await page.getByRole('searchbox').clear();
  await first.waitFor({ state: 'detached' });

  await page.getByRole('searchbox').fill(query);
  await first.waitFor();
  return linksIn('[role=option]');
}

function itSearchesAndDraws(): void {
  it('finds maxHold, and opens the first result at its heading', async () => {
    await openSearch();
    await page.getByRole('searchbox').fill('maxHold');

    const result = page.getByRole('option').first().getByRole('link').first();
    const target = new URL((await result.getAttribute('href'))!, site);
    await result.click();

    await page.locator(`main ${target.hash}`).waitFor();
    expect(page.url()).toBe(target.href);
    expect(await page.getByRole('main').textContent()).toContain('maxHold');
  });

  it.each(SOURCES.filter((source) => readExample(source).includes('```mermaid')))('draws %s', async (source) => {
    const count = readExample(source).split('```mermaid').length - 1;
    const diagrams = page.locator('.diagram > svg');
    await page.goto(urlOf(source));

    await diagrams.nth(count - 1).waitFor();
    expect(await diagrams.count()).toBe(count);
  });
}
