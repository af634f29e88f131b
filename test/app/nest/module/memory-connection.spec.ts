import { describe, expect, it } from '@jest/globals';
import { getRedisLockToken, RedisLockModule, type Lock, type RedisLockService } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { eventually } from '../../../support/eventually.js';
import { startContext } from '../../../support/nest-context.js';
import { uniqueKey } from '../../../support/unique-key.js';

const lock = { connection: 'memory:', keyPrefix: `${uniqueKey('app')}:` };

describe("connection: 'memory:'", () => {
  it('locks without Redis, and one warning says that other processes are not excluded', async () => {
    const { locks, log } = await startContext({ lock: { connection: ' MEMORY:\n' } });
    await locks.withLock('a', async () => expect(await locks.tryAcquire('a', { reentry: 'wait' })).toBeNull());
    expect(log.at('warn', 'error')).toEqual([expect.stringMatching(/'memory:'.*NOT exclude other processes/)]);
  });

  it('services of one process exclude each other, and pass their locks on', async () => {
    const [{ locks: one }, { locks: other }] = [await startContext({ lock }), await startContext({ lock })];
    const held = await one.acquire('a');
    expect(await other.tryAcquire('a')).toBeNull();
    const waits = other.acquire('a');
    await eventually(async () => (await one.inspect('a'))?.waitingProcesses === 1);
    expect(await held.release()).toBe('released');
    const next = await waits;
    expect(next.fencingToken).toBeGreaterThan(held.fencingToken);
    await next.release();
  });

  it('services with different prefixes have separate locks', async () => {
    const imports = [RedisLockModule.forRoot({ ...lock, name: 'stock', keyPrefix: 'stock:' })];
    const { app, locks } = await startContext({ lock, imports });
    const stock = app.get<RedisLockService>(getRedisLockToken('stock'));
    const held = [await locks.tryAcquire('a'), await stock.tryAcquire('a')] as Lock[];
    expect(held.map(({ isHeld }) => isHeld)).toEqual([true, true]);
    for (const each of held) await each.release();
  });

  it('RedisLockTestingModule.forRootAsync() is refused, and the error names what to call', () => {
    expect(() => RedisLockTestingModule.forRootAsync({ useFactory: () => ({}) })).toThrow(
      /RedisLockTestingModule has no forRootAsync.*forRoot\(\).*useLocksInMemory/,
    );
  });
});
