import { describe, expect, it } from '@jest/globals';
import { Controller, Injectable, UseFilters, UseGuards, UseInterceptors, type NestInterceptor } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { catchError, map, of, retry, timeout } from 'rxjs';
import { DropWithoutKeyFilter, Meters, Readings } from '../../docs/examples/meters.controller.js';
import { applyDecorators, naive } from '../../support/apply-decorators.js';
import { eventually } from '../../support/eventually.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { watch } from '../../support/watch.js';
import { startConsumer } from './in-process-server.js';

const intercepting = (operator: any) =>
  UseInterceptors({ intercept: (_, next) => next.handle().pipe(operator) } satisfies NestInterceptor);

@Injectable()
class LockedGuard {
  @WithLock('order', { wait: 0 })
  async canActivate(): Promise<boolean> {
    return true;
  }
}

/** The number of refused messages that these log lines report. A summary line begins with its count. */
const totalOf = (lines: string[]): number => lines.reduce((sum, line) => sum + Number(/^\d+/u.exec(line) ?? 1), 0);

describe.each([
  { kind: 'an event', Pattern: EventPattern },
  { kind: 'a message', Pattern: MessagePattern },
])('$kind whose lock is taken', ({ Pattern }) => {
  async function start(onHandler: any[], onCallee: any[] = []) {
    @Controller()
    class Orders {
      async handle(): Promise<string> {
        return this.save();
      }

      async save(): Promise<string> {
        return 'saved';
      }
    }
    applyDecorators(Orders.prototype, 'handle', [Pattern('paid'), ...onHandler]);
    applyDecorators(Orders.prototype, 'save', onCallee);
    const consumer = await startConsumer({ controllers: [Orders] });
    const before = consumer.linesAbout('Orders.handle').length;
    const lines = (): string[] => consumer.linesAbout('Orders.handle').slice(before);
    return { ...consumer, lines, lock: await consumer.locks.acquire('order') };
  }

  const refusing = () => WithLock('order', { wait: 0 });

  it.each<[string, any[], any[]]>([
    ['the lock is on the handler', [refusing()], []],
    ['the lock is on a method that it calls', [], [refusing()]],
    ['a decorator hides the lock', [naive, refusing()], []],
    ['the key needs the arguments', [WithLock(({ args }) => (args.length > 0 ? 'order' : ''), { wait: 0 })], []],
    ['a filter swallows the error', [UseFilters({ catch: () => of(0) }), refusing()], []],
    ['an interceptor swallows the error', [refusing(), intercepting(catchError(() => of(0)))], []],
    ['an interceptor hides the error of a method that it calls', [intercepting(catchError(() => of(0)))], [refusing()]],
    ['a guard needs the lock', [UseGuards(LockedGuard)], []],
    ['an interceptor times out', [WithLock('order'), intercepting(timeout(1))], []],
  ])('is logged once if %s', async (_, onHandler, onCallee) => {
    const { app, server, lines } = await start(onHandler, onCallee);
    await Promise.allSettled([server.deliver('paid')]);
    await app.close();
    expect(lines()).toHaveLength(1);
  });

  it('is logged once if a promise that an interceptor has emitted needs the lock', async () => {
    const audit = (): Promise<void> => locks.withLock('order', { wait: 0 }, () => undefined);
    const { server, locks, linesAbout } = await start([intercepting(map(audit))]);
    await expect(server.deliver('paid')).rejects.toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
    expect(linesAbout('"order"')).toHaveLength(1);
  });

  it('is logged without the text of an error that its key function throws', async () => {
    const { server, lines } = await start([WithLock(({ data }) => JSON.parse(data as string))]);
    await Promise.allSettled([server.deliver('paid', 'secret')]);
    expect(lines().join()).toMatch(/^(?!.*secret).+/u);
  });

  it('is not logged if a retry gets the lock', async () => {
    const delay = (): Promise<unknown> => lock.release();
    const { server, lines, lock } = await start([refusing(), intercepting(retry({ count: 1, delay }))]);
    expect([await server.deliver('paid'), lines()]).toEqual(['saved', []]);
  });

  it('is not logged if the app has asked to skip it', async () => {
    const { server, lines } = await start([WithLock('order', { wait: 0, onBusy: 'skip' })]);
    expect([await server.deliver('paid'), lines()]).toEqual([undefined, []]);
  });

  it('is counted in a few summary lines during a flood, and still fails', async () => {
    const { server, lines } = await start([refusing()]);
    const results = await Promise.allSettled(Array.from({ length: 500 }, () => server.deliver('paid')));
    expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(500);
    await eventually(() => totalOf(lines()) === 500);
    expect(lines().length).toBeLessThan(8);
  });

  it('is counted before a shutdown ends', async () => {
    const { app, server, locks, lines, lock } = await start([WithLock('order', { wait: '1m' })]);
    await lock.release();
    await locks.withLock('order', { minHold: '1m' }, () => undefined);
    for (let sent = 0; sent < 20; sent += 1) watch(server.deliver('paid'));
    await untilWaiting(locks, 'order', 20);
    await app.close();
    expect(totalOf(lines())).toBe(20);
  });
});

it("drops an event without its key under the manual's filter, and logs it", async () => {
  const stored: object[] = [];
  const providers = [
    { provide: Readings, useValue: { add: (reading: object) => stored.push(reading) } },
    { provide: APP_FILTER, useClass: DropWithoutKeyFilter },
  ];
  const { server, linesAbout } = await startConsumer({ controllers: [Meters], providers });
  await server.deliver('reading', { meter: '7' });
  await server.deliver('reading', {});
  expect(stored).toEqual([{ meter: '7' }]);
  expect(linesAbout('Meters.store')).toHaveLength(1);
});
