import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { AcquireOutcome } from '../../lib/locks/engine/store/lock-store.interface.js';
import type { RedisStore } from '../../lib/locks/stores/redis/redis-store.js';
import { blockEventLoop } from '../support/block-event-loop.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { makeRedisStore } from '../support/redis-store.js';
import { runProgram } from '../support/run-program.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { watch, type Watched } from '../support/watch.js';

const TTL = 60_000;

describe('the connection of a RedisStore', () => {
  let server: RedisServer;
  let proxy: FaultProxy;
  let store: RedisStore;
  let outages: (string | undefined)[];

  const acquire = (key: string): Promise<AcquireOutcome> => store.acquire({ key, value: 'mine', ttl: TTL, tokens: 1 });
  const open = async (commandTimeout?: number): Promise<void> => {
    const onOutage = (reason: Error | undefined): void => void outages.push(reason?.message);
    store = makeRedisStore({ clients: clientsLike(proxy.url), commandTimeout, onOutage });
  };

  beforeEach(async () => {
    outages = [];
    server = await startRedis();
    proxy = await startFaultProxy(server.port);
  });

  it('limits the number of commands without a reply, and sends the others later', async () => {
    await open(20_000);
    await acquire('warm');
    let sent = 0;
    const stop = proxy.onCommand('evalsha', () => (sent += 1));
    server.freeze();
    const all = watch(Promise.all(Array.from({ length: 5_000 }, (_, index) => acquire(`key-${index}`))));
    await eventually(() => sent > 1);
    for (let round = 0; round < 100; round += 1) await new Promise((resolve) => setImmediate(resolve));
    stop();
    expect(sent).toBeLessThanOrEqual(1_024);
    expect(all.state).toBe('pending');
    server.resume();
    await eventually(() => all.state === 'fulfilled', 20_000);
  });

  it('runs no command in the async context of its caller, whose tracer would note the key', async () => {
    await open();
    const request = new AsyncLocalStorage<string>();
    const contexts: unknown[] = [];
    const { sendCommand } = Redis.prototype;
    Redis.prototype.sendCommand = function (...args): unknown {
      contexts.push(request.getStore());
      return sendCommand.apply(this, args);
    };
    await request.run('request', () => acquire('a').then(() => acquire('b')));
    Redis.prototype.sendCommand = sendCommand;
    expect(contexts.length).toBeGreaterThan(2);
    expect(new Set(contexts)).toEqual(new Set([undefined]));
  });

  it('does not keep the process alive after it was abandoned', async () => {
    await open();
    const program = runProgram('app/service/programs/cut-connection.ts', { REDIS_URL: server.url });
    await program.printed(/has given it up/u);
    // A socket that is not closed properly would keep the process busy forever.
    const outcome = await Promise.race([program.exited, sleep(HANG_TIMEOUT_MS, 'still runs', { ref: false })]);
    program.kill('SIGKILL');
    expect(outcome).toEqual({ code: 0, signal: null });
  });

  it('resends unanswered commands after it broke, and each caller gets its reply', async () => {
    await open();
    await acquire('a');
    await acquire('b');
    proxy.set('drop-replies');
    const pending = [acquire('c'), store.release('a', 'mine', 0), store.renew('b', 'mine', TTL), store.inspect('b')];
    await eventually(async () => (await server.command('EXISTS', 'lock:c')) === 1);
    proxy.set('forward');
    proxy.cut();
    expect(await Promise.all(pending)).toMatchObject([
      { status: 'acquired' },
      'released',
      expect.stringMatching(/^re(?:newed|sent)$/u),
      { value: 'mine' },
    ]);
    expect(await server.command('EXISTS', 'lock:a')).toBe(0);
    expect(outages).toEqual([]);
  });

  it('rejects callers at once while the server is down, and reports the outage once', async () => {
    await open();
    await acquire('a');
    await server.stop('SIGKILL');
    await eventually(async () => (await acquire('b').catch((failure) => failure.applied as string)) === 'no');
    expect(outages).toHaveLength(1);
    server = await startRedis({ port: server.port });
    await eventually(() => acquire('b').then(() => true));
    expect(outages).toEqual([expect.any(String), undefined]);
  });

  describe('if it gets no replies,', () => {
    const COMMAND_TIMEOUT = 500;

    beforeEach(async () => {
      await open(COMMAND_TIMEOUT);
      await acquire('a');
    });

    it('is replaced, and no caller notices', async () => {
      proxy.halfOpen();
      expect(await Promise.all([acquire('b'), store.renew('a', 'mine', TTL), acquire('c')])).toMatchObject([
        { status: 'acquired' },
        expect.stringMatching(/^re/u),
        { status: 'acquired' },
      ]);
    });

    it('rejects callers at once while the server is frozen, and serves them when it responds again', async () => {
      server.freeze();
      const pending: Watched<unknown>[] = [];
      await eventually(() => {
        pending.push(watch(acquire('b')));
        return pending.some(({ error }) => error?.applied === 'no');
      });
      server.resume();
      await eventually(() => acquire('b').then(() => true));
      expect(await Promise.all([acquire('c'), store.release('c', 'mine', 0)])).toMatchObject([
        { status: 'acquired' },
        'released',
      ]);
    });

    it('is kept if a reply has arrived while the event loop was blocked', async () => {
      await new Promise((resolve) => setImmediate(resolve));
      const first = acquire('b');
      blockEventLoop(3 * COMMAND_TIMEOUT);
      expect(await Promise.all([first, acquire('c'), store.renew('a', 'mine', TTL)])).toMatchObject([
        { status: 'acquired' },
        { status: 'acquired' },
        'renewed',
      ]);
    });
  });
});
