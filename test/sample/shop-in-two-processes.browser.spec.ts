import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { NestFactory } from '@nestjs/core';
import { lockKey, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { freePort } from '../../tools/redis-server/free-port.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../support/redis-server.js';

const ROOT = new URL('../../', import.meta.url);

interface Shop {
  readonly child: ChildProcess;
  readonly url: string;
  output(): string;
}

describe('two processes of sample/src on one Redis, without the demo', () => {
  let redis: RedisServer;
  let shop: Shop;
  let other: Shop;
  let locks: RedisLockService;

  beforeAll(async () => {
    redis = await startRedis();
    const connection = redis.url;
    const otherProcess = await NestFactory.createApplicationContext(RedisLockModule.forRoot({ connection }), {
      logger: false,
    });
    cleanUp(() => otherProcess.close());
    locks = otherProcess.get(RedisLockService);
    shop = await startShop(connection);
    other = await startShop(connection);
  });

  /** Freezes `shop` between a sale's read and write. The returned function resumes `shop`, and gets the HTTP status. */
  async function freezeInSale(item: string): Promise<() => Promise<number>> {
    await post(shop, `items/${item}/deliveries`, { id: 'first', amount: 9 });
    const readFence = () => redis.command('HGET', `shop:item:${item}`, 'fence');
    const fence = await readFence();

    const order = post(shop, `items/${item}/orders/locked`, { buyer: 1 });
    await eventually(async () => (await readFence()) !== fence, HANG_TIMEOUT_MS);
    shop.child.kill('SIGSTOP');
    cleanUp(() => shop.child.kill('SIGCONT'));
    expect(await stockOf(other, item)).toBe(9);

    return () => {
      shop.child.kill('SIGCONT');
      return order;
    };
  }

  it('add deliveries to one stock, and refuse a negative one', async () => {
    await post(shop, 'items/sum/deliveries', { id: 'first', amount: 9 });
    await post(other, 'items/sum/deliveries', { id: 'second', amount: 5 });

    expect(await post(shop, 'items/sum/deliveries', { id: 'third', amount: -3 })).toBe(400);
    expect([await stockOf(shop, 'sum'), await stockOf(other, 'sum')]).toEqual([14, 14]);
  });

  it('count a delivery once, even after everything that can expire is gone', async () => {
    const deliver = (to: Shop) => post(to, 'items/repeated/deliveries', { id: 'first', amount: 9 });
    await Promise.all([deliver(shop), deliver(other)]);

    for (const key of (await redis.command('KEYS', '*')) as string[]) {
      if ((await redis.command('TTL', key)) !== -1 && !key.includes('sales-report')) await redis.command('DEL', key);
    }

    expect(await deliver(other)).toBe(201);
    expect(await stockOf(shop, 'repeated')).toBe(9);
  });

  it('count a delivery that arrives during a sale, also if the ID of the item has to be escaped', async () => {
    const item = 'tea: green';
    const finishSale = await freezeInSale(item);

    const delivery = post(other, `items/${item}/deliveries`, { id: 'second', amount: 5 });
    await eventually(async () => (await locks.inspect(lockKey`item:${item}`))?.waitingProcesses === 1);

    expect([await finishSale(), await delivery]).toEqual([201, 201]);
    expect(await stockOf(shop, item)).toBe(13);
  });

  it('refuse the write of a sale that has lost its lock to a delivery', async () => {
    const finishSale = await freezeInSale('late');
    await locks.forceRelease('item:late');

    await post(other, 'items/late/deliveries', { id: 'second', amount: 5 });

    expect(await finishSale()).toBe(412);
    expect(await stockOf(shop, 'late')).toBe(14);
  });

  it('sell exactly 10 items to 50 buyers', async () => {
    await post(shop, 'items/1/deliveries', { id: 'first', amount: 10 });

    const buy = (buyer: number) => post(buyer % 2 === 0 ? shop : other, 'items/1/orders/locked', { buyer });
    const statuses = await Promise.all(Array.from({ length: 50 }, (_, buyer) => buy(buyer)));

    expect(statuses.filter((status) => status !== 410)).toEqual(Array(10).fill(201));
    expect(await stockOf(other, '1')).toBe(0);
  });

  it('respond to the commands of sample/README.md as that page says', async () => {
    const page = readFileSync(new URL('sample/README.md', ROOT), 'utf8');
    const [, commands = '', output = ''] = /```sh\n(sell\(\).*?)```\s+```text\n(.*?)```/su.exec(page) ?? [];
    const script = commands.replaceAll('localhost:3001', shop.url).replaceAll('localhost:3002', other.url);

    const { stdout } = await promisify(execFile)('bash', ['-c', script]);

    const wordsOf = (text: string) => text.trim().split(/\s+/u);
    expect(output).not.toBe('');
    expect(wordsOf(stdout)).toEqual(wordsOf(output));
  });

  it('run their job, and record the run in the Redis of REDIS_URL', async () => {
    await eventually(() => (shop.output() + other.output()).includes('Printed the sales report.'), HANG_TIMEOUT_MS);

    expect(await locks.lastRun('sales-report')).toMatchObject({ attempt: 1 });
  });

  it('finish a sale, and serve a waiting order, when SIGTERM ends one of them', async () => {
    await post(shop, 'items/held/deliveries', { id: 'first', amount: 1 });
    const lock = await locks.acquire('item:held');
    const order = post(shop, 'items/held/orders/locked', { buyer: 5 });
    await eventually(async () => (await locks.inspect('item:held'))?.waitingProcesses === 1, HANG_TIMEOUT_MS);

    const finishSale = await freezeInSale('last');

    const exited = once(shop.child, 'exit');
    shop.child.kill('SIGTERM');

    expect(await finishSale()).toBe(201);
    await lock.release();
    expect(await order).toBe(201);
    expect([await stockOf(other, 'last'), await stockOf(other, 'held')]).toEqual([8, 0]);
    await exited;
  });
});

it.each(['memory:', 'REDISS://127.0.0.1:1'])('the app does not start with %s, which ioredis misreads', async (url) => {
  await expect(startShop(url)).rejects.toThrow('REDIS_URL');
});

async function startShop(redisUrl: string): Promise<Shop> {
  const port = await freePort();
  const env = { ...process.env, REDIS_URL: redisUrl, PORT: String(port), HOST: undefined };
  const child = spawn(process.execPath, ['dist/sample/src/main.js'], { cwd: ROOT, env });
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

async function stockOf({ url }: Shop, item: string): Promise<number> {
  const response = await fetch(`${url}/items/${item}`);
  return ((await response.json()) as { stock: number }).stock;
}

/** @returns the status of the response. */
async function post({ url }: Shop, path: string, body: object): Promise<number> {
  const headers = { 'content-type': 'application/json', connection: 'close' };
  const response = await fetch(`${url}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  await response.text();
  return response.status;
}
