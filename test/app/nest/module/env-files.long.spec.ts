import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { Controller, Get, type INestApplication } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { Redis } from 'ioredis';
import { cleanUp } from '../../../support/clean-up.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startRedis } from '../../../support/redis-server.js';
import { closeLater, RootModule } from '../../../support/root-module.js';
import { rejection } from '../../../support/watch.js';

type Variables = (name: string) => string | undefined;

/** The ways in which a file reaches an app. */
const LOADERS: Record<string, (path: string) => Promise<Variables>> = {
  '@nestjs/config': async (path) => {
    const before = new Set(Object.keys(process.env));
    cleanUp(() => {
      for (const name of Object.keys(process.env)) {
        if (!before.has(name)) Reflect.deleteProperty(process.env, name);
      }
    });
    const root = { module: RootModule, imports: [ConfigModule.forRoot({ envFilePath: path })] };
    const context = await NestFactory.createApplicationContext(root, { logger: false });
    const config = context.get(ConfigService);
    await context.close();
    return (name) => config.getOrThrow<string>(name);
  },
  'node --env-file': async (path) => {
    const args = [`--env-file=${path}`, '--print', 'JSON.stringify(process.env)'];
    const env = JSON.parse(execFileSync(process.execPath, args, { env: {}, encoding: 'utf8' }));
    return (name) => env[name];
  },
  'raw text, with its quotes': async (path) => {
    const lines = readFileSync(path, 'utf8').split('\n');
    return (name) => lines.find((line) => line.startsWith(`${name}=`))?.slice(name.length + 1);
  },
};

const STYLES: Record<string, (value: string) => string> = {
  plain: (value) => `${value}\n`,
  'double quotes and Windows line ends': (value) => `"${value}"\r\n`,
  'single quotes and upper case': (value) => `'${value.toUpperCase()}'\n`,
  'spaces and Windows line ends': (value) => ` ${value}  \r\n`,
};

const SETTINGS = { HOST: '127.0.0.1', DB: '2', TLS: 'false', TTL: '90s', TIMEOUT: '60000', OFF: 'false' };

function writeFile(settings: Record<string, string>, style: (value: string) => string): string {
  const folder = mkdtempSync(join(tmpdir(), 'env-'));
  cleanUp(() => rmSync(folder, { recursive: true }));
  const lines = Object.entries(settings).map(([name, value]) => `LOCK_${name}=${style(value)}`);
  writeFileSync(join(folder, '.env'), lines.join(''));
  return join(folder, '.env');
}

@Controller()
class Orders {
  constructor(private readonly locks: RedisLockService) {}

  @Get('order')
  order(): Promise<void> {
    return this.locks.withLock('order', { wait: '0s' }, () => undefined);
  }
}

async function start(env: Variables): Promise<INestApplication> {
  const locks = RedisLockModule.forRootAsync({
    useFactory: () => ({
      connection: { host: env('LOCK_HOST'), port: env('LOCK_PORT'), db: env('LOCK_DB'), tls: env('LOCK_TLS') },
      defaults: { ttl: env('LOCK_TTL') },
      commandTimeout: env('LOCK_TIMEOUT'),
      exceptionFilter: env('LOCK_OFF'),
    }),
  });
  const guards = [{ canActivate: () => true }];
  const dashboard = RedisLockDashboardModule.forRoot({ guards, allowForceRelease: env('LOCK_OFF') });
  const root = { module: RootModule, imports: [locks, dashboard], controllers: [Orders] };
  const app = await NestFactory.create(root, { logger: new RecordingLogger(), abortOnError: false });
  closeLater(app);
  await app.listen(0, '127.0.0.1');
  return app;
}

describe.each(Object.entries(LOADERS))('a .env file that is read by %s', (_loader, load) => {
  it.each(Object.entries(STYLES))('configures the module (values: %s)', async (_style, style) => {
    const { port } = await startRedis();
    const app = await start(await load(writeFile({ ...SETTINGS, PORT: String(port) }, style)));
    const client = new Redis({ host: '127.0.0.1', port, db: 2 });
    cleanUp(() => client.disconnect());
    const url = await app.getUrl();

    await using _lock = await app.get(RedisLockService).acquire('order');
    const ttl = await client.pttl('lock:order');
    expect(ttl).toBeGreaterThan(30_000);
    expect(ttl).toBeLessThanOrEqual(90_000);
    // The file turns `exceptionFilter` off. Otherwise the status would be 409.
    expect((await fetch(`${url}/order`)).status).toBe(500);
    expect(await (await fetch(`${url}/locks/data`)).json()).toMatchObject({ allowForceRelease: false });
  });

  it.each([
    ['TTL', '', 'Option "defaults.ttl" is "": pass'],
    ['TTL', '1M', 'Option "defaults.ttl" is "1M": pass'],
    ['TLS', 'maybe', 'Option "connection.tls" is "maybe": pass'],
    ['OFF', 'maybe', 'Option "allowForceRelease" is "maybe": pass true or false'],
  ])('stops the start if %s is %j', async (name, value, message) => {
    const { port } = await startRedis();
    const env = await load(writeFile({ ...SETTINGS, PORT: String(port), [name]: value }, (text) => `${text}\n`));
    expect((await rejection(start(env))).message).toContain(message);
  });
});
