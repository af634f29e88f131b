import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { choosePort } from '../../sample/demo/launcher/choose-port.js';
import type { Status } from '../../sample/demo/launcher/status.js';
import { watchRedis } from '../../sample/demo/launcher/watch-redis.js';
import { MutexDemo } from '../../sample/demo/mutex/mutex-demo.js';
import { openBackend } from '../../sample/demo/redis/open-backend.js';
import { startRedisProcess } from '../../tools/redis-server/redis-process.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';

it('openBackend() throws without the password of REDIS_URL when no Redis replies there', async () => {
  const url = 'redis://user:secret@127.0.0.1:1';
  await expect(openBackend({ REDIS_URL: url })).rejects.toThrow(
    /^REDIS_URL is set, but no Redis answers at 127.0.0.1:1.$/,
  );
});

it('the page shows whether the Redis of REDIS_URL responds', async () => {
  const redis = await startRedisProcess();
  cleanUp(() => redis.stop());
  let state = '';
  const status = { set: (now: string) => (state = now) } as unknown as Status;
  cleanUp(watchRedis(redis.url, status));
  await eventually(() => state === 'up');
  process.kill(redis.pid, 'SIGSTOP');
  await eventually(() => state === 'silent');
  process.kill(redis.pid, 'SIGCONT');
  await eventually(() => state === 'up');
});

it('the mutex demo fails with a line for the step that went wrong', async () => {
  const module = {
    module: class DemoModule {},
    imports: [RedisLockModule.forRoot({ connection: 'memory:' })],
    providers: [MutexDemo],
  };
  const app = await NestFactory.createApplicationContext(module, { logger: false });
  const held = await app.get(RedisLockService).acquire('demo:mutex');
  const lines: string[] = [];
  expect(await app.get(MutexDemo).run((line) => lines.push(line))).toBe(false);
  expect(lines[0]).toBe('FAILED  1. the first acquire: refused, should be acquired');
  await held.release();
  await app.close();
});

const SAMPLE = new URL('../../sample/', import.meta.url);
const PAGE = readFileSync(new URL('demo/public/index.html', SAMPLE), 'utf8');
const BLOCKS = [...PAGE.matchAll(/<pre data-source="([^"]+)"><code>(.*?)<\/code>/gs)].map(
  ([, file = '', html = '']) => ({ file, code: textOf(html) }),
);

describe('the page', () => {
  it.each(BLOCKS)('shows code that is in $file', ({ file, code }) => {
    expect(withoutLayout(readFileSync(new URL(file, SAMPLE), 'utf8'))).toContain(withoutLayout(code));
  });

  it('loads nothing from other sites', () => {
    const addresses = readdirSync(new URL('demo/public', SAMPLE))
      .map((file) => readFileSync(new URL(`demo/public/${file}`, SAMPLE), 'utf8'))
      .flatMap((text) => text.match(/\b(?:https?:)?\/\/[\w.-]+\.\w+/g) ?? []);
    expect(addresses).toEqual(['http://www.w3.org']); // The namespace of SVG, which browsers do not load.
  });
});

function textOf(html: string): string {
  return html
    .replace(/<[^>]+>/g, '')
    .replaceAll('&lt;', '<')
    .replaceAll('&amp;', '&');
}

/** Removes white space and trailing commas, because the demo page wraps its code differently from the source files. */
function withoutLayout(code: string): string {
  return code.replace(/\s+/g, '').replaceAll(',)', ')');
}

describe('choosePort()', () => {
  it('refuses a PORT that is in use', async () => {
    const server = createServer().listen(0, '::1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await expect(choosePort(String(port))).rejects.toThrow(`Port ${port}, which PORT names, is in use.`);
    server.close();
  });

  it.each(['shop', '65536'])('refuses PORT=%s', async (wanted) => {
    await expect(choosePort(wanted)).rejects.toThrow(/which is not a port/);
  });
});
