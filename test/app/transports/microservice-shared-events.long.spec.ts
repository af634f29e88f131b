import { describe, expect, it } from '@jest/globals';
import { Controller, type NestInterceptor, type Provider } from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { Subject, takeUntil, type Observable } from 'rxjs';
import { eventually } from '../../support/eventually.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { startConsumer } from './in-process-server.js';

@Controller()
class Orders {
  shipped = 0;

  @EventPattern({ order: 'paid', version: 1 })
  async mail(_order: object): Promise<void> {}

  @EventPattern({ version: 1, order: 'paid' })
  @WithLock('order')
  async ship({ fails }: { fails?: boolean }): Promise<void> {
    if (fails) throw new Error('There is no parcel.');
    this.shipped += 1;
  }
}

/**
 * Delivers an event whose handler has to wait for its lock, and returns the result without subscribing to it. Nest 10,
 * which `test/package` runs, never subscribes to that result if one of the handlers fails.
 */
async function startWaiting(data: object, providers: Provider[] = []) {
  const consumer = await startConsumer({ controllers: [Orders], providers });
  const lock = await consumer.locks.acquire('order');
  const [handler] = consumer.server.getHandlers().values();
  const result = (await handler?.(data, {})) as Observable<unknown>;
  await untilWaiting(consumer.locks, 'order');
  return { ...consumer, lock, result, orders: consumer.app.get(Orders) };
}

describe('a locked handler that shares its event', () => {
  it.each([
    ['never subscribes', () => undefined],
    ['unsubscribes', (result: Observable<unknown>) => result.subscribe().unsubscribe()],
  ])('runs once if Nest %s', async (_, drop) => {
    const { locks, lock, result, orders } = await startWaiting({});
    drop(result);
    await lock.release();
    expect(await locks.withLock('order', () => orders.shipped)).toBe(1);
  });

  it('has its error logged if Nest no longer listens', async () => {
    const { lock, linesAbout } = await startWaiting({ fails: true });
    await lock.release();
    expect(await eventually(() => linesAbout('Orders.ship')[0])).toContain('There is no parcel.');
  });

  it('leaves the queue if a global interceptor gives up', async () => {
    const timeout = new Subject<void>();
    const useValue: NestInterceptor = { intercept: (_, next) => next.handle().pipe(takeUntil(timeout)) };
    const { locks, lock, orders, linesAbout } = await startWaiting({}, [{ provide: APP_INTERCEPTOR, useValue }]);
    timeout.next();
    await lock.release();
    expect(await locks.withLock('order', () => orders.shipped)).toBe(0);
    expect(linesAbout('Orders.ship')).toHaveLength(1);
  });
});

describe('a handler without a lock that shares its event', () => {
  @Controller()
  class Mails {
    @EventPattern('paid')
    send(work: () => unknown): unknown {
      return work();
    }

    @EventPattern('paid')
    async count(_work: unknown): Promise<void> {}
  }

  it('has its Observable cancelled if Nest unsubscribes', async () => {
    const { server } = await startConsumer({ controllers: [Mails] });
    const request = new Subject<void>();
    const result = (await server.getHandlerByPattern('paid')?.(() => request, {})) as Observable<unknown>;
    const subscription = result.subscribe();
    await eventually(() => request.observed);
    subscription.unsubscribe();
    expect(request.observed).toBe(false);
  });

  it('is logged if a lock that it uses is refused afterwards', async () => {
    const { app, server, locks, linesAbout } = await startConsumer({ controllers: [Mails] });
    await locks.withLock('order', { minHold: '1m' }, () => undefined);
    const work = () => locks.acquire('order', { wait: '1m' });
    const result = (await server.getHandlerByPattern('paid')?.(work, {})) as Observable<unknown>;
    const subscription = result.subscribe();
    await untilWaiting(locks, 'order');
    subscription.unsubscribe();
    await app.close();
    expect(linesAbout('Mails.send')).toHaveLength(1);
  });
});
