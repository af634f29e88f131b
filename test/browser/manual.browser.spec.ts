import { execFile, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { freePort } from '../../tools/redis-server/free-port.js';
import { anchorsOf, PAGES, readExample, RECIPES, ROOT } from '../docs/readme-code.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { openBrowser } from '../support/open-browser.js';
import { HANG_TIMEOUT_MS, HEAVY_WORK_LIMIT_MS } from '../support/timeouts.mjs';

const SOURCES = [...PAGES, ...RECIPES, 'CHANGELOG.md'];

/** Unsets `NODE_ENV`, because Jest sets it to `test`, and Vite would use that value too. */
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

  it('lists each page once in its sidebar', async () => {
    await page.goto(site);
    const links = await linksIn('.VPSidebar .group');

    expect([site, ...links].sort()).toEqual(SOURCES.map(urlOf).sort());
  });

  it("has GitHub's anchors, and no broken link or image", async () => {
    const anchors = new Set<string>();
    const links: string[] = [];
    const problems: string[] = [];
    page.on('pageerror', (error) => problems.push(`${page.url()}: ${error.message}`));
    page.on('response', (response) => response.status() >= 400 && problems.push(`${response.url()} is missing`));

    for (const source of SOURCES) {
      const url = urlOf(source);
      await page.goto(url);

      const ids = await page.locator('main [id]').evaluateAll((elements) => elements.map(({ id }) => id));
      for (const id of ids) anchors.add(`${url}#${id}`);
      links.push(...(await linksIn('main')), ...anchorsOf(readExample(source)).map((anchor) => `${url}#${anchor}`));
    }

    const { origin } = new URL(site);
    const works = (link: string): boolean => anchors.has(link.replace('index.html', '')) || existsSync(fileOf(link));
    const broken = links.filter((link) => link.startsWith(origin) && !works(link));
    expect([...broken, ...problems]).toEqual([]);
  });
});

function itSearchesAndDraws(): void {
  it('finds maxHold, and opens the first result at its heading', async () => {
    await page.goto(site);
    // The button does nothing until Vue has taken over the page.
    await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
    await page.getByRole('button', { name: 'Search' }).click();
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
