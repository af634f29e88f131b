import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { WithLock } from 'nestjs-redis-lock';
import { Checkpoint } from '../../support/checkpoint.js';
import { startHybridApp, type HybridApp } from '../../support/hybrid-app.js';
import { withoutLeak } from '../../support/leaks.js';
import { Listening } from '../../support/listen.js';

const TRANSPORTS = ['http', 'graphql', 'grpc', 'microservice', 'socket'] as const;

describe.each([
  { platform: 'Express', driver: 'Apollo', place: 'above' },
  { platform: 'Fastify', driver: 'Mercurius', place: 'below' },
] as const)('a handler with @WithLock() $place the other decorators, on $platform with $driver', (kind) => {
  let hybrid: HybridApp;
  let work: Checkpoint;
  let events: Listening;

  beforeAll(async () => {
    const run = async (text: string): Promise<string> => {
      hybrid.locks.assertLocked('order');
      await work.pass();
      return text;
    };
    const decorator = WithLock('order', { wait: 0, onLost: 'reject' }) as MethodDecorator;
    hybrid = await startHybridApp({ ...kind, run, decorator });
  });
  beforeEach(() => {
    work = new Checkpoint();
    events = new Listening();
  });

  const errorOf = async (response: Promise<unknown>): Promise<string> =>
    JSON.stringify(withoutLeak(await response.catch((error: unknown) => error), 'order'));

  it.each(TRANSPORTS)('takes its lock once, and releases it before the response (%s)', async (transport) => {
    const { response } = hybrid.call[transport]('done');
    await work.arrived();
    expect(await hybrid.locks.inspect('order')).not.toBeNull();
    work.open();
    expect(JSON.stringify(await response)).toContain('done');
    expect(await hybrid.locks.inspect('order')).toBeNull();
    expect([events.on('held').length, events.on('released').length]).toEqual([1, 1]);
  });

  it.each(TRANSPORTS)('does not run if its lock is taken, and the client learns why (%s)', async (by) => {
    const lock = await hybrid.locks.acquire('order');
    expect(await errorOf(hybrid.call[by]('done').response)).toContain('LOCK_NOT_ACQUIRED');
    expect(work.arrivals).toBe(0);
    await lock.release();
  });

  it.each(TRANSPORTS)("returns an error after a loss, with onLost: 'reject' (%s)", async (transport) => {
    const { response } = hybrid.call[transport]('done');
    await work.arrived();
    await hybrid.locks.forceRelease('order');
    work.open();
    expect(await errorOf(response)).toContain('LOCK_LOST');
  });
});
