import 'reflect-metadata';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { freePort } from '../../tools/redis-server/free-port.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { startContext } from '../support/nest-context.js';
import { startRedis } from '../support/redis-server.js';
import { compileOnce } from '../support/run-compiled.js';
import { startProgram } from '../support/run-program.js';
import { HANG_TIMEOUT_MS, TEST_LIMIT_MS } from '../support/timeouts.mjs';
import { readExample, ROOT } from './readme-code.js';

const HELD_PROVIDER = new URL('programs/held-provider.mjs', import.meta.url).href;

/** On a busy machine, the default time limits could end a request or a lease. */
const LONG_LIMITS = {
  commandTimeout: TEST_LIMIT_MS,
  defaults: { ttl: TEST_LIMIT_MS, wait: TEST_LIMIT_MS, backendWait: TEST_LIMIT_MS },
};

const page = readExample('docs/getting-started.md');
const orderController = fileOnPage('src/order.controller.ts');

describe('docs/getting-started.md, as two processes on one Redis', () => {
  it('charges an order once', async () => {
    const { urls, provider, untilOneWaits } = await startTwoProcesses(orderController);

    const responses = Promise.all(urls.map((url) => post(`${url}/orders/7/payment`)));
    await untilOneWaits('order:7');
    provider.open();

    expect((await responses).sort()).toEqual(['{"order":7,"charged":false}', '{"order":7,"charged":true}']);
    expect(provider.arrivals).toBe(1);
  });

  it('charges it twice without the line that has @WithLock()', async () => {
    const { urls, provider } = await startTwoProcesses(replaceOnce(orderController, /^ *@WithLock\(.*\n/mu, ''));

    const responses = Promise.all(urls.map((url) => post(`${url}/orders/7/payment`)));
    await eventually(() => provider.inside === 2, HANG_TIMEOUT_MS);
    provider.open();

    expect(await responses).toEqual(['{"order":7,"charged":true}', '{"order":7,"charged":true}']);
  });

  it('lets a shipment wait for the payment on the other process', async () => {
    const { urls, provider, untilOneWaits } = await startTwoProcesses(orderController);

    const payment = post(`${urls[0]}/orders/7/payment`);
    await eventually(() => provider.inside === 1, HANG_TIMEOUT_MS);
    const shipment = post(`${urls[1]}/orders/7/shipment`);
    await untilOneWaits('order:7');
    provider.open();

    expect(await Promise.all([payment, shipment])).toEqual([
      '{"order":7,"charged":true}',
      '{"order":7,"shipped":true}',
    ]);
  });
});

/** Each charge waits in `provider` until the test opens it. */
async function startTwoProcesses(controller: string) {
  const folder = writeApp(controller);
  const main = await compileOnce(relative(join(ROOT, 'test'), join(folder, 'main.ts')));
  const redis = await startRedis();
  const provider = new Checkpoint();
  const env = { REDIS_URL: redis.url, PROVIDER_URL: await serve(provider), TMPDIR: folder };

  const start = async (): Promise<string> => {
    const port = String(await freePort());
    const app = startProgram('main.ts', ['--import', HELD_PROVIDER, main], { ...env, PORT: port });
    const url = `http://127.0.0.1:${port}`;
    await app.printed(/successfully started/u);
    await eventually(async () => (await fetch(url)).text(), HANG_TIMEOUT_MS);
    return url;
  };
  const urls = await Promise.all([start(), start()]);

  const { locks } = await startContext({ lock: { connection: redis.url, keyPrefix: 'lock:' } });
  const untilOneWaits = async (key: string): Promise<void> => {
    // A second charge also ends the wait, so that a broken lock fails the test at once.
    await eventually(
      async () => provider.arrivals > 1 || (await locks.inspect(key))?.waitingProcesses === 1,
      HANG_TIMEOUT_MS,
    );
  };
  return { urls, provider, untilOneWaits };
}

/** Writes the files of the page. Returns their folder, which is in the checkout so that the compiler finds `lib`. */
function writeApp(controller: string): string {
  mkdirSync(join(ROOT, '.cache'), { recursive: true });
  const folder = mkdtempSync(join(ROOT, '.cache/getting-started-'));
  cleanUp(() => rmSync(folder, { recursive: true, force: true }));

  let module = readExample('test/docs/examples/by-url.module.ts');
  module = replaceOnce(module, /\(\{ connection/u, `({ ...${JSON.stringify(LONG_LIMITS)}, connection`);
  module = replaceOnce(
    module,
    /@Module\(\{/u,
    `import { OrderController } from './order.controller.js';
    import { ShipmentController } from './shipment.controller.js';
    @Module({ controllers: [OrderController, ShipmentController],`,
  );

  writeFileSync(join(folder, 'main.ts'), readExample('test/docs/examples/main.ts'));
  writeFileSync(join(folder, 'app.module.ts'), module);
  writeFileSync(join(folder, 'order.controller.ts'), controller);
  writeFileSync(join(folder, 'shipment.controller.ts'), fileOnPage('src/shipment.controller.ts'));
  return folder;
}

/** The block of code below the name of a file. */
function fileOnPage(name: string): string {
  const [, rest = ''] = page.split(`**${name}**`);
  const [, code] = /```ts\n(.*?)```/su.exec(rest) ?? [];
  if (code === undefined) throw new Error(`The page does not show ${name}.`);
  return code;
}

function replaceOnce(code: string, wanted: RegExp, replacement: string): string {
  expect(code.split(wanted)).toHaveLength(2);
  return code.replace(wanted, replacement);
}

/** Returns the address of a server that replies to a request once it has passed the checkpoint. */
async function serve(checkpoint: Checkpoint): Promise<string> {
  const port = await freePort();
  const server = createServer((_, response) => void checkpoint.pass().then(() => response.end()));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  cleanUp(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${port}`;
}

async function post(url: string): Promise<string> {
  const response = await fetch(url, { method: 'POST' });
  return response.text();
}
