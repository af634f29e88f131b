import { describe, expect, it, beforeAll } from '@jest/globals';
import { Redis } from 'ioredis';
import Redlock from 'redlock';
import { countOverlaps } from '../../sample/recipes/count-overlaps.js';
import { startIndependentServers } from '../chaos/harness/servers/independent-servers.js';
import { useAppClient } from '../support/use-app-client.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { uniqueKey } from '../support/unique-key.js';
import { runProgram } from '../support/run-program.js';

const url = process.env.TEST_REDIS_URL ?? '';

describe('the move from redlock', () => {
  const startBoth = async (urls: readonly string[]): Promise<[Redlock, NestContext]> => {
    const clients = urls.map((each) => useAppClient(new Redis(each)));
    const context = await startContext({ lock: { connection: urls.length > 1 ? urls : url, keyPrefix: '' } });
    return [new Redlock(clients, { retryCount: -1, retryDelay: 5, retryJitter: 5 }), context];
  };

  it('has mutual exclusion between both packages, also by one of several keys', async () => {
    const [redlock, { locks }] = await startBoth([url]);
    const [a, b, c] = [uniqueKey(), uniqueKey(), uniqueKey()];
    const old = await redlock.acquire([a, b], 30_000);
    expect(await locks.tryAcquire([b, c])).toBeNull();
    await old.release();
    const current = await locks.acquire([b, c]);
    await expect(redlock.acquire([a, b], 30_000, { retryCount: 0 })).rejects.toThrow();
    expect(await current.release()).toBe('released');
    await (await redlock.acquire([a, b], 30_000, { retryCount: 0 })).release();
  });

  it('has mutual exclusion on three servers', async () => {
    const servers = await startIndependentServers();
    const [redlock, { locks }] = await startBoth(servers.connection);
    const overlaps = await countOverlaps(
      20,
      (work) => redlock.using(['a'], 30_000, work),
      (work) => locks.withLock('a', { wait: Infinity }, work),
    );
    expect(overlaps).toBe(0);
  });
});

describe('the move from other decorators', () => {
  let lines: string[];

  // murlock loads Nest by require(). Before Node 24, this does not work in jest.
  beforeAll(async () => {
    const RECIPE = 'sample/recipes/from-other-decorators/main.js';
    const { exited, output } = runProgram('recipes/programs/other-decorators.ts', { REDIS_URL: url, RECIPE });
    await exited;
    lines = output().trim().split('\n');
  });

  it('has mutual exclusion between old and new calls, as the recipe says', () => {
    expect(lines.slice(0, 2)).toEqual([
      'pay(): 20 calls under @MurLock() and 20 under @WithLock(), one at a time',
      'ship(): 20 calls under @Redlock() and 20 under @WithLock(), one at a time',
    ]);
  });

  it('can use a key function where a template would escape a value', () => {
    expect(lines[2]).toBe('key function: true');
  });

  it('can take two steps, with both decorators after the first one', () => {
    expect(lines.slice(3)).toEqual(['both decorators: true, true', 'without them: false']);
  });
});
