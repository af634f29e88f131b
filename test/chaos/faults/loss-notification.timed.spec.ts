import { beforeEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import type { Lock, LockLostError } from 'nestjs-redis-lock';
import { blockEventLoop } from '../../support/block-event-loop.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { warmUp } from '../../support/warm-up.js';

/** Extra milliseconds that a time limit allows for the Redis commands. */
const SLACK = 300;

describe('a lock', () => {
  let server: RedisServer;
  let context: NestContext;

  const reasonOf = async ({ signal }: Lock): Promise<string> => {
    if (!signal.aborted) await once(signal, 'abort');
    return (signal.reason as LockLostError).reason;
  };
  const warnings = (key: string): string[] =>
    context.log.at('warn').filter((text) => text.includes(`"${key}" was lost`));

  beforeEach(async () => {
    server = await startRedis();
    context = await startContext({ lock: { connection: server.url, keyPrefix: 'lock:', shutdownGrace: 0 } });
    await warmUp(context.locks);
  });

  it.each<[string, string, (key: string) => [string, ...(string | number)[]]]>([
    ['stolen', 'replaces', (key) => ['SET', key, 'thief', 'PX', 60_000]],
    ['expired', 'deletes', (key) => ['DEL', key]],
  ])(
    'notifies its holder of a loss once, within a third of the ttl, with the reason "%s" if another program %s the key',
    async (reason, _, command) => {
      const [ttl, key] = [1_500, 'a'];
      const lock = await context.locks.acquire(key, { ttl });
      const begin = performance.now();
      await server.command(...command(`lock:${key}`));
      const notified = await reasonOf(lock);
      const took = performance.now() - begin;
      const released = await lock.release();

      expect(warnings(key)).toEqual([expect.stringContaining((lock.signal.reason as Error).message)]);
      if (reason === 'stolen') expect(await server.command('GET', `lock:${key}`)).toBe('thief');
      await server.command('DEL', `lock:${key}`);
      expect(await context.locks.withLock(key, async (next) => next.fencingToken)).toBeGreaterThan(lock.fencingToken);

      expect([notified, released]).toEqual([reason, reason]);
      expect(took).toBeLessThan(ttl / 3 + SLACK);
    },
  );

  it('notifies its holder before any other code runs if the event loop was blocked for longer than the ttl', async () => {
    const lock = await context.locks.acquire('a', { ttl: 500 });
    const { signal } = lock;
    await new Promise<void>((resolve) => {
      setImmediate(() => {
        blockEventLoop(700);
        resolve();
      });
    });
    expect([lock.isHeld, signal.aborted]).toEqual([false, true]);
    // The lock stays lost, whatever Redis replies to the release.
    expect(await lock.release()).toBe('expired');
    expect(warnings('a')).toHaveLength(1);
  });

  it('logs no warning or error when callers find it already held', async () => {
    const lock = await context.locks.acquire('a');
    const refused = [0, 100].map((wait) => context.locks.acquire('a', { wait }).catch((error) => error.code as string));
    expect(await Promise.all(refused)).toEqual(['LOCK_NOT_ACQUIRED', 'LOCK_NOT_ACQUIRED']);
    const next = context.locks.withLock('a', () => undefined);
    await lock.release();
    await next;
    expect(context.log.at('warn', 'error', 'fatal')).toEqual([]);
  });
});
