import { beforeEach, describe, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';

interface Job {
  readonly id: string;
  readonly ticket?: string;
}

@Injectable()
class Shipping {
  readonly shipped: { readonly isContinued: boolean; readonly fencingToken: number }[] = [];

  @WithLock('order:{0.id}', { ticket: ({ args: [job] }) => job.ticket, wait: 0 })
  async ship(_: Job, @CurrentLock() lock?: Lock): Promise<void> {
    if (lock !== undefined) this.shipped.push({ isContinued: lock.isContinued, fencingToken: lock.fencingToken });
    await Promise.resolve();
  }
}

describe('a lock that is handed off to another process', () => {
  let server: RedisServer;
  let shop: NestContext;
  let worker: NestContext;
  let shipping: Shipping;

  beforeEach(async () => {
    server = await startRedis();
    shop = await startContext({ lock: { connection: server.url, keyPrefix: 'lock:' } });
    worker = await startContext({ lock: { connection: server.url, keyPrefix: 'lock:' }, providers: [Shipping] });
    shipping = worker.app.get(Shipping);
  });

  it('is continued by the method that gets its ticket, once, and is free afterwards', async () => {
    const lock = await shop.locks.acquire('order:7');
    const ticket = await lock.handOff(60_000);
    const other = shop.locks.acquire('order:7', { wait: Infinity });
    await shipping.ship({ id: '7', ticket });
    expect(shipping.shipped).toMatchObject([{ isContinued: true }]);
    expect(shipping.shipped[0]?.fencingToken).toBeGreaterThan(lock.fencingToken);
    const next = await other;
    expect(next.isContinued).toBe(false);
    // The queue delivers the job a second time.
    await expect(shipping.ship({ id: '7', ticket })).rejects.toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
    await next.release();
    await eventually(async () => (await server.command('EXISTS', 'lock:order:7')) === 0);
  });

  it('stays taken when the process that handed it off ends', async () => {
    const ticket = await (await shop.locks.acquire('order:7')).handOff(60_000);
    await shop.app.close();
    await expect(shipping.ship({ id: '7' })).rejects.toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
    await shipping.ship({ id: '7', ticket });
    expect(shipping.shipped).toMatchObject([{ isContinued: true }]);
  });

  it.each([7, {}])(
    'refuses the ticket %j; with an invalid text, a caller waits as without a ticket',
    async (ticket) => {
      const job = { id: '7', ticket: ticket as unknown as string };
      await expect(shipping.ship(job)).rejects.toMatchObject({ code: 'LOCK_OPTIONS' });
      await shipping.ship({ id: '7', ticket: 'no ticket' });
      expect(shipping.shipped).toMatchObject([{ isContinued: false }]);
    },
  );
});
