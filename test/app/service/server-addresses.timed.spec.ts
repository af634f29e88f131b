// Some frameworks send an error's message to clients. So only the log and `cause` may say where Redis is.
import { once } from 'node:events';
import { inspect } from 'node:util';
import { expect, it } from '@jest/globals';
import type { RedisLockError, RedisLockModuleOptions } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { rejection } from '../../support/watch.js';

const HOST = '127.0.0.1';

function expectOnlyInCause(error: unknown, address: string): void {
  const { message, stack, cause } = error as RedisLockError;
  expect(`${message} ${stack} ${JSON.stringify(error)}`).not.toContain(address);
  expect(inspect(cause)).toContain(address);
}

it.each<[string, (ports: number[]) => NonNullable<RedisLockModuleOptions['connection']>, string]>([
  ['a server', ([port]) => `redis://${HOST}:${port}`, HOST],
  ['a socket', ([port]) => ({ path: `/tmp/no-redis-${port}.sock` }), 'no-redis'],
  ['a Sentinel', ([port = 0]) => ({ sentinels: [{ host: HOST, port }], name: 'mine' }), HOST],
  ['a Cluster', ([port = 0]) => ({ cluster: [{ host: HOST, port }] }), HOST],
  ['a quorum', (ports) => ports.map((port) => `redis://${HOST}:${port}`), HOST],
])('no message has the address of %s that is down', async (_, connectionTo, address) => {
  const connection = connectionTo([await freePort(), await freePort(), await freePort()]);
  const { locks } = await startContext({
    lock: { connection, shutdownGrace: 0, commandTimeout: 1_000, defaults: { backendWait: 0 } },
  });

  const errors = await Promise.all([
    rejection(locks.acquire('a')),
    rejection(locks.acquire(['b', 'c'], { wait: 0 })),
    rejection(locks.inspect('a')),
    rejection(locks.forceRelease('a')),
    rejection(locks.list()[Symbol.asyncIterator]().next()),
    rejection(locks.lastRun('job')),
  ]);
  for (const error of errors) {
    expectOnlyInCause(error, address);
    expect(error.message).toMatch(/ECONNREFUSED|ENOENT/u);
  }
});

it("a holder's errors have no address, but their lines in the log do", async () => {
  const redis = await startRedis();
  const { locks, log } = await startContext({
    lock: { connection: redis.url, shutdownGrace: 0, commandTimeout: 1_000 },
  });
  const [lost, held] = [await locks.acquire('a', { ttl: 3_000 }), await locks.acquire('b', { ttl: 600_000 })];
  await redis.kill();
  if (!lost.signal.aborted) await once(lost.signal, 'abort');

  const errors = [lost.signal.reason, await rejection(held.extend()), await rejection(held.release())];
  for (const error of errors) expectOnlyInCause(error, `:${redis.port}`);
  expect(log.at('warn').find((line) => line.includes('#a-lock-was-lost'))).toContain(`:${redis.port}`);
});
