import { describe, expect, it } from '@jest/globals';
import type { DynamicModule } from '@nestjs/common';
import { Cluster, Redis } from 'ioredis';
import { lockKey, RedisLockModule, RedisLockOptionsError, RedisLockService } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { startBareCluster } from '../../../support/bare-cluster.js';
import { cleanUp } from '../../../support/clean-up.js';
import { startFakeSentinel } from '../../../support/fake-sentinel.js';
import { startRedis } from '../../../support/redis-server.js';
import { sendCommand } from '../../../support/send-command.js';
import { startModule } from '../../../support/start-module.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import { rejection } from '../../../support/watch.js';

const url = process.env.TEST_REDIS_URL ?? '';
const { hostname: host, port } = new URL(url);

const forRoot = (options: object): DynamicModule => RedisLockModule.forRoot({ ...LONG_TIMEOUTS, ...options });
const forRootAsync = (beside: object, options: object): DynamicModule =>
  RedisLockModule.forRootAsync({ ...beside, useFactory: () => ({ ...LONG_TIMEOUTS, ...options }) });

async function refusalOf(module: DynamicModule): Promise<string> {
  const error = await rejection(startModule({ imports: [module] }));
  expect(error).toBeInstanceOf(RedisLockOptionsError);
  return error.message;
}

/** Starts the app, and checks that it stores a lock on that server and database, under that prefix. */
async function expectLocks(module: DynamicModule, server: string, prefix = 'lock:'): Promise<void> {
  const locks = (await startModule({ imports: [module] })).get(RedisLockService);
  const key = uniqueKey('order');

  expect(await locks.withLock(key, () => sendCommand(server, 'EXISTS', prefix + key))).toBe(1);
}

describe('an ignored location stops the start, and both remedies work for', () => {
  it('a database', async () => {
    const message = await refusalOf(forRoot({ connection: { host, port, database: 3 } }));
    expect(message).toMatch(/"database".*database 3.*leave it out.*stop all processes.*"db".*URL/u);

    await expectLocks(forRoot({ connection: { host, port } }), url);
    await expectLocks(forRoot({ connection: { host, port, db: 3 } }), `${url}/3`);
    await expectLocks(forRoot({ connection: `${url}/3` }), `${url}/3`);
  });

  it('a database in the URL of a Cluster', async () => {
    const server = await startBareCluster();
    const message = await refusalOf(forRoot({ connection: { cluster: [`${server.url}/3`] } }));
    expect(message).toMatch(/database 3.*in front of "lock:" in the "keyPrefix"/u);

    const connection = { cluster: [server.url] };
    await expectLocks(forRoot({ connection }), server.url);
    await expectLocks(forRoot({ connection, keyPrefix: 'staging:lock:' }), server.url, 'staging:lock:');
  });

  it("a database in the app's Cluster client", async () => {
    const server = await startBareCluster();
    const clientWith = (redisOptions: object) => new Cluster([server.url], { redisOptions, lazyConnect: true });
    expect(await refusalOf(forRoot({ connection: clientWith({ db: 3 }) }))).toMatch(/database 3.*"keyPrefix"/u);

    await expectLocks(forRoot({ connection: clientWith({}) }), server.url);
    await expectLocks(forRoot({ connection: clientWith({}), keyPrefix: 'staging:lock:' }), server.url, 'staging:lock:');
  });

  it('a prefix of a shared configuration', async () => {
    const connection = { host, port, prefix: 'staging:' };
    expect(await refusalOf(forRoot({ connection }))).toMatch(/"prefix".*"staging:".*in front of "lock:"/u);

    await expectLocks(forRoot({ connection: { host, port } }), url);
    await expectLocks(forRoot({ connection, keyPrefix: 'lock:' }), url);
    await expectLocks(forRoot({ connection: { host, port }, keyPrefix: 'staging:lock:' }), url, 'staging:lock:');
  });

  it('a server beside Sentinels', async () => {
    const other = await startRedis();
    const sentinel = await startFakeSentinel(Number(port));
    cleanUp(() => sentinel.close());
    const sentinels = { sentinels: [{ host, port: sentinel.port }], name: 'mymaster' };
    const message = await refusalOf(forRoot({ connection: { ...sentinels, host, port: other.port } }));
    expect(message).toMatch(new RegExp(`"port".*port ${other.port}.*\\{ host, port \\}`, 'u'));

    await expectLocks(forRoot({ connection: { ...sentinels, host } }), url);
    await expectLocks(forRoot({ connection: { host, port: other.port } }), other.url);
  });

  it.each([
    ['connection', `${url}/3`, `${url}/3`, 'lock:'],
    ['keyPrefix', 'staging:', url, 'staging:'],
  ])('%s beside the factory', async (name, value, server, prefix) => {
    const message = await refusalOf(forRootAsync({ [name]: value }, { connection: url }));
    expect(message).toContain(`return it from the factory as "${name}"`);

    await expectLocks(forRootAsync({}, { connection: url }), url);
    await expectLocks(forRootAsync({}, { connection: url, [name]: value }), server, prefix);
  });
});

describe('a prefix from an unset variable', () => {
  it('stops the start, and both remedies work', async () => {
    const message = await refusalOf(forRoot({ connection: url, keyPrefix: 'undefined:lock:' }));
    expect(message).toContain('keyPrefix: lockKey`undefined:lock:`');

    await expectLocks(forRoot({ connection: url, keyPrefix: lockKey`undefined:lock:` }), url, 'undefined:lock:');
    await expectLocks(forRoot({ connection: url, keyPrefix: 'staging:lock:' }), url, 'staging:lock:');
  });

  /* oxlint-disable no-template-curly-in-string -- an env file has left the variable so */
  it('stops the start if nothing has expanded the variable, and the remedy keeps the locks there', async () => {
    expect(await refusalOf(forRoot({ connection: url, keyPrefix: '${STAGE}:' }))).toContain('lockKey`\\${STAGE}:`');

    await expectLocks(forRoot({ connection: url, keyPrefix: lockKey`\${STAGE}:` }), url, '${STAGE}:');
  });
  /* oxlint-enable no-template-curly-in-string */

  it("stops the start in the app's client, and the remedy keeps the locks there", async () => {
    const withClient = (keyPrefix: string): DynamicModule =>
      forRoot({ connection: new Redis(url, { keyPrefix, lazyConnect: true }) });
    expect(await refusalOf(withClient('undefined-{shop}:'))).toContain('keyPrefix: lockKey`undefined-{shop}:`');

    await expectLocks(withClient(lockKey`undefined-{shop}:`), url, 'undefined-{shop}:lock:');
  });

  it('does not stop a test, which uses no Redis', async () => {
    const options: object = { connection: { host, port, database: 3 }, keyPrefix: 'null:' };
    const app = await startModule({ imports: [RedisLockTestingModule.forRoot(options)] });

    expect(await app.get(RedisLockService).withLock('order:1', () => 'ran')).toBe('ran');
  });
});
