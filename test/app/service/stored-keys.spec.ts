import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { LockBackendError, type RedisLockService } from 'nestjs-redis-lock';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { sendCommand } from '../../support/send-command.js';
import { uniqueKey } from '../../support/unique-key.js';
import { rejection } from '../../support/watch.js';

describe('RedisLockService on a real server', () => {
  let context: NestContext;
  let locks: RedisLockService;
  let key: string;

  const command = (...args: [string, ...(string | number)[]]): Promise<unknown> =>
    sendCommand(process.env.TEST_REDIS_URL ?? '', ...args);

  beforeAll(async () => {
    context = await startContext({ lock: { keyPrefix: 'my-app/' } });
    ({ locks } = context);
  });
  beforeEach(() => {
    key = uniqueKey();
  });

  it('stores a lock under its prefix and key, and the metadata behind the owner', async () => {
    const lock = await locks.acquire(`${key} with spaces:{and}:ключ`, { metadata: 'nightly import' });
    const value = String(await command('GET', `my-app/${key} with spaces:{and}:ключ`));
    expect(value).toMatch(/^[\w.-]+:\d+:[a-z0-9]+#[a-z0-9]+ nightly import$/);
    await lock.release();
  });

  it('excludes other programs that set the same key, and they exclude it', async () => {
    const set = (): Promise<unknown> => command('SET', `my-app/${key}`, 'theirs', 'NX', 'PX', 60_000);
    const lock = await locks.acquire(key);
    expect(await set()).toBeNull();
    await lock.release();
    expect(await set()).toBe('OK');
    expect(await locks.tryAcquire(key)).toBeNull();
  });

  it.each(['acquire', 'tryAcquire', 'inspect', 'forceRelease'] as const)(
    '%s() leaves data of another type alone, and its error explains the collision',
    async (method) => {
      await command('HSET', `my-app/${key}`, 'field', 'value');
      const error = await rejection(locks[method](key));
      expect(error).toBeInstanceOf(LockBackendError);
      expect(error).toMatchObject({ key, message: expect.stringMatching(/WRONGTYPE.*cannot be a lock.*keyPrefix/) });
      expect(await command('HGET', `my-app/${key}`, 'field')).toBe('value');
    },
  );

  it('if one of several keys has data of another type, the error names it, and the other keys stay free', async () => {
    await command('HSET', `my-app/${key}-2`, 'field', 'value');
    const error = await rejection(locks.tryAcquire([`${key}-1`, `${key}-2`]));
    expect(error).toMatchObject({ code: 'LOCK_BACKEND', key: `${key}-2`, message: expect.stringMatching(/WRONGTYPE/) });
    expect(await command('EXISTS', `my-app/${key}-1`)).toBe(0);
  });
});
