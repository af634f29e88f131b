import { describe, expect, it } from '@jest/globals';
import { Module, type DynamicModule } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { getRedisLockToken, RedisLockModule, type RedisLockService } from 'nestjs-redis-lock';
import { useLocksInMemory } from 'nestjs-redis-lock/testing';
import { startBareCluster } from '../../../support/bare-cluster.js';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { sendCommand } from '../../../support/send-command.js';
import { startModule } from '../../../support/start-module.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import { rejection } from '../../../support/watch.js';

const SECRET = 'pa55word';
const url = process.env.TEST_REDIS_URL ?? '';
const { hostname: host, port } = new URL(url);
const OPTIONS = { ...LONG_TIMEOUTS, connection: url };

/** Starts an app, and asks a server whether it has a lock of that app in database 0, under the default prefix. */
async function lockIn(module: DynamicModule, name?: string, server = url) {
  const log = new RecordingLogger();
  const app = await startModule({ imports: [module] }, log);
  const key = uniqueKey('order');

  const locks = app.get<RedisLockService>(getRedisLockToken(name));
  const found = await locks.withLock(key, () => sendCommand(server, 'EXISTS', `lock:${key}`));
  return { isOnServer: Number(found) === 1, warnings: log.at('warn') };
}

function sourcesOf(options: object): [string, object][] {
  class Factory {
    createRedisLockOptions(): object {
      return options;
    }
  }
  @Module({ providers: [Factory], exports: [Factory] })
  class Settings {}

  return [
    ['useFactory', { useFactory: () => options }],
    ['useClass', { useClass: Factory }],
    ['useExisting', { useExisting: Factory, imports: [Settings] }],
  ];
}

describe('an option beside the factory of forRootAsync()', () => {
  it.each(sourcesOf(OPTIONS))('causes a warning with %s', async (_, source) => {
    const options: object = { ...source, password: SECRET, connection: `redis://:${SECRET}@${host}:${port}` };
    const { isOnServer, warnings } = await lockIn(RedisLockModule.forRootAsync(options));

    expect(isOnServer).toBe(true);
    expect(warnings).toEqual([
      expect.stringMatching(/"password".*forRootAsync/u),
      expect.stringMatching(/"connection".*forRootAsync/u),
    ]);
    expect(warnings.join()).not.toContain(SECRET);
  });

  it('causes a warning that names the service', async () => {
    const options = { name: 'stock', useFactory: () => OPTIONS, maxWaiters: 1 };
    const { warnings } = await lockIn(RedisLockModule.forRootAsync(options), 'stock');

    expect(warnings).toEqual([expect.stringMatching(/"maxWaiters".*"stock"/u)]);
  });

  it('causes no warning if it belongs there, or is undefined', async () => {
    const options = {
      name: 'stock',
      isGlobal: false,
      imports: [],
      inject: ['OPTIONS'],
      provideInjectionTokensFrom: [{ provide: 'OPTIONS', useValue: OPTIONS }],
      useFactory: (given: object) => given,
      keyPrefix: undefined,
    };

    expect(await lockIn(RedisLockModule.forRootAsync(options), 'stock')).toEqual({ isOnServer: true, warnings: [] });
  });
});

describe('an unknown option in the connection', () => {
  const options = { ...OPTIONS, connection: { host, port, database: 0 } };

  it.each([
    ['forRoot()', () => RedisLockModule.forRoot(options)],
    ['a factory', () => RedisLockModule.forRootAsync({ useFactory: () => options })],
    ['a URL', () => RedisLockModule.forRoot({ ...OPTIONS, connection: `${url}?database=0` })],
  ])('causes a warning in %s, if it agrees with where the locks are', async (_, module) => {
    expect(await lockIn(module())).toEqual({
      isOnServer: true,
      warnings: [expect.stringMatching(/"database".*"db"/u)],
    });
  });

  it('causes a warning in a Cluster, which still locks', async () => {
    const server = await startBareCluster();
    const connection = { cluster: [server.url], options: { redisOptions: { connectionName: 'locks', pass: SECRET } } };
    const result = await lockIn(RedisLockModule.forRoot({ ...OPTIONS, connection }), undefined, server.url);

    expect(result).toEqual({ isOnServer: true, warnings: [expect.stringMatching(/"pass".*"password"/u)] });
    expect(result.warnings.join()).not.toContain(SECRET);
  });
});

describe('the error for a wrong option', () => {
  const wrong = { ...OPTIONS, defaults: { ttl: -1 } };
  const messageOf = async (start: Promise<unknown>): Promise<string> => ((await rejection(start)) as Error).message;

  it('names forRoot() if the option was passed to it', async () => {
    expect(await messageOf(startModule({ imports: [RedisLockModule.forRoot(wrong)] }))).toContain('forRoot()');
  });

  it.each(sourcesOf(wrong))('names forRootAsync() if the option comes from %s', async (_, source) => {
    const message = await messageOf(startModule({ imports: [RedisLockModule.forRootAsync(source)] }));

    expect(message).toContain('forRootAsync()');
    expect(message).not.toContain('forRoot()');
  });

  it('does not name forRoot() if a test has replaced the service of a factory', async () => {
    const builder = Test.createTestingModule({ imports: [RedisLockModule.forRootAsync({ useFactory: () => wrong })] });
    useLocksInMemory(builder);

    expect(await messageOf(builder.compile())).not.toContain('forRoot()');
  });
});
