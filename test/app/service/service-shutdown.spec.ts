import { expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { Checkpoint } from '../../support/checkpoint.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

it('an app that shuts down releases its locks even if it has already closed its own client', async () => {
  const server = await startRedis();
  const connection = new Redis(server.url);
  const { app, locks, log } = await startContext({ lock: { connection, keyPrefix: 'lock:' } });
  const inside = new Checkpoint();
  // The lease outlasts the test, so a key that is not released would still be there.
  const work = locks.withLock('job', { ttl: 60_000 }, () => inside.pass());
  await inside.arrived();
  await connection.quit();
  const closed = app.close();
  inside.open();
  await Promise.all([work, closed]);
  expect(await server.command('KEYS', 'lock:*')).toEqual([]);
  expect(log.at('warn', 'error')).toEqual([]);
});
