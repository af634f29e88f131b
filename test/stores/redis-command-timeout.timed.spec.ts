import { beforeEach, describe, expect, it } from '@jest/globals';
import { MAX_TIMER_MS } from '../../lib/api/constants.js';
import { blockEventLoop } from '../support/block-event-loop.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { openRedisStore, type ClientSettings, type TestRedisStore } from '../support/redis-store.js';

describe('RedisStore.commandTimeout', () => {
  let server: RedisServer;
  let proxy: FaultProxy;
  let subject: TestRedisStore;

  const open = async (commandTimeout?: number, options: ClientSettings = {}): Promise<void> => {
    subject = await openRedisStore(proxy.url, { disconnectTimeout: 100, ...options }, { commandTimeout });
  };
  const inspect = () => subject.store.inspect('a');

  beforeEach(async () => {
    server = await startRedis();
    proxy = await startFaultProxy(server.port);
  });

  it('is three round trips if these take longer than usual, and shrinks with them', async () => {
    proxy.delay(200);
    await open();
    expect(subject.store.commandTimeout).toBeGreaterThanOrEqual(3 * 398);
    proxy.delay(0);
    await eventually(async () => {
      await inspect();
      return subject.store.commandTimeout === 1_000;
    });
  });

  it('does not count a command that was sent again after the connection broke as a round trip', async () => {
    await open(undefined, { retryStrategy: () => 1_000 });
    proxy.set('black-hole');
    const pending = inspect();
    await proxy.passed('eval');
    proxy.set('forward');
    proxy.cut();
    await pending;
    expect(subject.store.commandTimeout).toBeLessThan(3_000);
  });

  it('does not count a stall of this process as a round trip', async () => {
    await open();
    const pending = Promise.all(Array.from({ length: 20 }, inspect));
    blockEventLoop(2_000);
    await pending;
    expect(subject.store.commandTimeout).toBeLessThan(3_000);
  });

  it('does not take a pause of the server for a long round trip', async () => {
    await open();
    server.freeze();
    await Promise.allSettled(Array.from({ length: 100 }, inspect));
    server.resume();
    await eventually(() => inspect().then(() => true));
    expect(subject.store.commandTimeout).toBeLessThan(2_500);
  });

  it('equals the commandTimeout option if that is set', async () => {
    await open(70);
    proxy.delay(200);
    await expect(inspect()).rejects.toMatchObject({ message: 'Redis timed out after 70 ms' });
    expect(subject.store.commandTimeout).toBe(70);
  });

  it.each([
    [undefined, 2_000],
    [70, 140],
    [MAX_TIMER_MS, MAX_TIMER_MS],
  ])('is longer while the store reconnects: with the option %s, it is %d', async (option, expected) => {
    await open(option);
    proxy.set('black-hole');
    proxy.cut();
    await eventually(() => subject.store.commandTimeout === expected);
  });
});
