import { expect, it } from '@jest/globals';
import type { Connection } from 'nestjs-redis-lock';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

const start = async (): Promise<string> => (await startRedis()).url;

it.each<[string, () => Promise<Connection | Connection[]>]>([
  ['one server', start],
  ['a quorum', () => Promise.all([start(), start(), start()])],
  ['the memory', async () => 'memory:'],
])('on %s, inspect() and list() say whether somebody works under a lock', async (_, connect) => {
  const { locks } = await startContext({ lock: { connection: await connect() } });
  const isReleased = async (key: string): Promise<unknown> => (await locks.inspect(key))?.isReleased;
  for (const ttl of [10_000, 60_000, 300_000]) {
    const key = `job:${ttl}`;
    const lock = await locks.acquire(key, { ttl, minHold: 200_000 });
    expect(await isReleased(key)).toBe(false);
    await lock.extend(90_000);
    expect(await isReleased(key)).toBe(false);
    await lock.release();
    expect(await isReleased(key)).toBe(true);
    for await (const info of locks.list({ prefix: key })) expect(info).toMatchObject({ key, isReleased: true });
    await locks.forceRelease(key);
    const next = await locks.acquire(key);
    expect(await isReleased(key)).toBe(false);
    await next.release();
  }
});
