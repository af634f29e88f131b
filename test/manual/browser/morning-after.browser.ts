import { expect, it } from '@jest/globals';
import { run } from '../../app/cli/run-command.js';
import { violationsInBothColours } from '../../support/accessibility.js';
import { cleanUp } from '../../support/clean-up.js';
import { openBrowser } from '../../support/open-browser.js';
import { startRedis } from '../../support/redis-server.js';
import { runProgram } from '../../support/run-program.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';

const PHONE = { width: 390, height: 664 };
const ERROR = 'RangeError: <b>The disk</b> is full.';

it("an operator sees why last night's export has failed, and runs that day again", async () => {
  const redis = await startRedis();
  const day = new Date(Date.now() - 22 * 3_600_000).toISOString().slice(0, 10);
  const env = { REDIS_URL: redis.url, LAST_NIGHT: `${day}T22:00:00Z` };
  const replicas = [1, 2].map(() => runProgram('manual/browser/export-app.ts', env));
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
  await page.getByText(`Tick: ${day}T22:00:00.000Z`).waitFor();
  expect(await violationsInBothColours(page)).toEqual([]);

  // Each replica holds three locks of its own. The key of the tick is not one.
  await page.getByText('6 locks held').waitFor();
  expect(await page.getByText('key of a tick').count()).toBe(0);
  await page.getByLabel('Show the keys of ticks').check();
  await page.getByText('key of a tick').waitFor();

  const jobs = () => run(['jobs', '--exit-code'], { REDIS_URL: redis.url });
  expect(await jobs()).toMatchObject({ code: 1, stdout: expect.stringContaining(ERROR) });

  expect((await fetch(`${url}/admin/export/${day}`, { method: 'POST' })).status).toBe(201);
  await page.getByText('Succeeded').waitFor();
  expect(await jobs()).toMatchObject({ code: 0 });
  expect(output().match(/exports \S+/gu)).toEqual([1, 2].map(() => `exports ${day}T22:00:00.000Z`));
});
