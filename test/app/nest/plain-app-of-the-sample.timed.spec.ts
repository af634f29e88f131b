import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { startRedis } from '../../support/redis-server.js';
import { WITH_TYPESCRIPT } from '../../support/with-typescript.js';

const ROOT = new URL('../../../', import.meta.url);

interface Shop {
  readonly child: ChildProcess;
  readonly url: string;
  output(): string;
}

describe('a copy of sample/src, without the demo', () => {
  let shop: Shop;
  let locks: RedisLockService;

  beforeAll(async () => {
    const { url: connection } = await startRedis();
    const otherProcess = await NestFactory.createApplicationContext(RedisLockModule.forRoot({ connection }), {
      logger: false,
    });
    cleanUp(() => otherProcess.close());
    locks = otherProcess.get(RedisLockService);
    shop = await startCopy(connection);
  });

  it('listens at PORT, and sells exactly its stock with the lock', async () => {
    await post(shop, 'items/1/deliveries', { id: 'first', amount: 2 });

    const statuses = await Promise.all([1, 2, 3, 4].map((buyer) => post(shop, 'items/1/orders/locked', { buyer })));

    expect(statuses.sort((one, other) => one - other)).toEqual([201, 201, 410, 410]);
    expect(await (await fetch(`${shop.url}/items/1`)).json()).toEqual({ stock: 0 });
  });

  it('runs its job, and records the run in the Redis of REDIS_URL', async () => {
    await eventually(() => shop.output().includes('Printed the sales report.'), HANG_TIMEOUT_MS);

    expect(await locks.lastRun('sales-report')).toMatchObject({ attempt: 1 });
  });

  it('waits for the lock of another process, and responds to the waiting order when SIGTERM ends it', async () => {
    const lock = await locks.acquire('item:1');
    const order = post(shop, 'items/1/orders/locked', { buyer: 5 });
    await eventually(async () => (await locks.inspect('item:1'))?.waitingProcesses === 1, HANG_TIMEOUT_MS);

    const exited = once(shop.child, 'exit');
    shop.child.kill('SIGTERM');

    expect(await order).toBe(503);
    await exited;
    await lock.release();
  });
});

async function startCopy(redisUrl: string): Promise<Shop> {
  const folder = mkdtempSync(join(tmpdir(), 'plain-app-'));
  cleanUp(() => rmSync(folder, { recursive: true, force: true }));
  cpSync(new URL('sample/src', ROOT), join(folder, 'src'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  symlinkSync(fileURLToPath(new URL('node_modules', ROOT)), join(folder, 'node_modules'), 'junction');

  const port = await freePort();
  const SWC_NODE_PROJECT = fileURLToPath(new URL('tsconfig.json', ROOT));
  const env = { ...process.env, SWC_NODE_PROJECT, REDIS_URL: redisUrl, PORT: String(port), HOST: undefined };
  const child = spawn(process.execPath, [...WITH_TYPESCRIPT, 'src/main.ts'], { cwd: folder, env });
  cleanUp(() => child.kill('SIGKILL'));
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
  }

  const url = `http://127.0.0.1:${port}`;
  await eventually(async () => child.exitCode !== null || (await (await fetch(url)).text()), HANG_TIMEOUT_MS);
  if (child.exitCode !== null) throw new Error(`The app did not start:\n${text}`);
  return { child, url, output: () => text };
}

/** @returns the status of the response. */
async function post({ url }: Shop, path: string, body: object): Promise<number> {
  const headers = { 'content-type': 'application/json', connection: 'close' };
  const response = await fetch(`${url}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  await response.text();
  return response.status;
}
