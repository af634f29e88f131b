import { AsyncResource } from 'node:async_hooks';
import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Lock } from 'nestjs-redis-lock';
import { commandCounts, resetCommandCounts } from '../../support/command-stats.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../../support/redis-server.js';

/** On a busy machine, it takes long until every caller of a crowd has had its turn. */
const LONG_TIMEOUTS = { wait: HANG_TIMEOUT_MS, backendWait: HANG_TIMEOUT_MS };
const HAND_OVERS = 50;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

describe('mutual exclusion', () => {
  let server: RedisServer;
  let one: NestContext;
  let two: NestContext;
  /** The fencing tokens of all callers of `enter()`, in their order. */
  let tokens: number[];
  let inside: number;

  const enter = async ({ fencingToken }: Lock): Promise<void> => {
    tokens.push(fencingToken);
    expect((inside += 1)).toBe(1);
    await new Promise((resolve) => setImmediate(resolve));
    inside -= 1;
  };
  const expectIncreasing = (): void => expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));

  beforeAll(async () => {
    server = await startRedis();
    const quantum = { handOvers: HAND_OVERS, ms: 60_000 };
    const lock = { connection: server.url, keyPrefix: 'lock:', quantum, defaults: LONG_TIMEOUTS };
    [one, two] = await Promise.all([startContext({ lock }), startContext({ lock })]);
    // Loads the scripts, and opens the inbox.
    await Promise.all(Array.from({ length: 200 }, () => one.locks.withLock('warm-up', () => undefined)));
  });
  beforeEach(() => {
    [tokens, inside] = [[], 0];
  });

  it('callers in two processes never overlap, and all get in, under tokens that increase', async () => {
    const caller = (_: unknown, index: number): Promise<void> =>
      (index % 2 === 0 ? one : two).locks.withLock('a', enter);
    await Promise.all(Array.from({ length: 100 }, caller));
    expect(tokens).toHaveLength(100);
    expectIncreasing();
  });

  it('callers exclude each other without an async context', async () => {
    const outside = new AsyncResource('outside', { triggerAsyncId: 0 });
    const caller = () => outside.runInAsyncScope(() => one.locks.withLock('a', enter));
    await Promise.all(Array.from({ length: 50 }, caller));
  });

  it('an uncontended lock costs two commands: no PING, no EVAL, nothing while it is held', async () => {
    // Uses a new server and app. The older apps may run their periodic address check by now, which would add commands.
    const { url } = await startRedis();
    const { locks } = await startContext({ lock: { connection: url, keyPrefix: 'lock:', defaults: LONG_TIMEOUTS } });
    await locks.withLock('warm-up', () => undefined);

    await resetCommandCounts(url);
    for (let turn = 0; turn < 10; turn += 1) await locks.withLock('a', enter);
    const counts = await commandCounts(url);
    expect(counts.evalsha).toBe(20);
    for (const name of ['eval', 'ping', 'subscribe', 'publish', 'client|setname', 'script|load', 'scan', 'exists'])
      expect(counts[name]).toBeUndefined();
  });

  it('a hand-over costs three commands if two processes alternate', async () => {
    const turns = async ({ locks }: NestContext, count: number): Promise<void> => {
      for (let turn = 0; turn < count; turn += 1) await locks.withLock('turns', { ttl: 60_000 }, enter);
    };
    // Opens the inbox of the second process.
    await eventually(async () => {
      await Promise.all([turns(one, 5), turns(two, 5)]);
      return two.locks.internals.engine.health.wakeUps === 'open';
    });
    await resetCommandCounts(server.url);
    await Promise.all([turns(one, 100), turns(two, 100)]);
    expect((await commandCounts(server.url)).evalsha).toBeLessThanOrEqual(3.05 * 200);
  });

  it('callers of one process hand the lock over without a command', async () => {
    await resetCommandCounts(server.url);
    await Promise.all(Array.from({ length: 1_000 }, () => one.locks.withLock('crowd', enter)));
    expectIncreasing();
    // One acquisition, one release, and at most two more scripts for each batch of hand-overs.
    expect((await commandCounts(server.url)).evalsha).toBeLessThanOrEqual(2 + 2 * (1_000 / HAND_OVERS));
    // Only the key with the last fencing token remains, and it expires.
    const [fence = '', ...others] = (await server.command('KEYS', '*lock:crowd*')) as string[];
    expect([fence, others]).toEqual([expect.stringContaining('\x1ffence'), []]);
    expect(await server.command('PTTL', fence)).toBeGreaterThan(0);
  });

  it.each([
    ['acquired', HOUR, undefined],
    ['extended', MINUTE, HOUR],
    ['shortened', HOUR, MINUTE],
  ])(
    'a released lock leaves its fencing token for at most a minute after a long lease: %s',
    async (key, ttl, newTtl) => {
      const lock = await one.locks.acquire(key, { ttl });
      if (newTtl !== undefined) await lock.extend(newTtl);
      await lock.release();

      const [fence = ''] = (await server.command('KEYS', `*lock:${key}\x1ffence`)) as string[];
      const left = await server.command('PTTL', fence);
      expect(left).toBeGreaterThan(0);
      expect(left).toBeLessThanOrEqual(MINUTE);
    },
  );

  it('the event loop and other keys make progress while a crowd hands one lock over', async () => {
    const over = new AbortController();
    let [turns, others] = [0, 0];
    const crowd = Promise.all(Array.from({ length: 5_000 }, () => one.locks.withLock('c', () => undefined))).then(() =>
      over.abort(),
    );
    const loop = (async () => {
      for (; !over.signal.aborted; turns += 1) await new Promise((resolve) => setImmediate(resolve));
    })();
    const other = (async () => {
      for (; !over.signal.aborted; others += 1) await one.locks.withLock('d', () => undefined);
    })();
    await Promise.all([crowd, loop, other]);
    expect(turns).toBeGreaterThan(20);
    expect(others).toBeGreaterThan(5);
  });
});
