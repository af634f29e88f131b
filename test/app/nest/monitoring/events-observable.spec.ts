import { describe, expect, it, jest } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import {
  getRedisLockToken,
  RedisLockModule,
  WithLock,
  type LockEvent,
  type LockEventType,
  type RedisLockService,
} from 'nestjs-redis-lock';
import { filter, firstValueFrom, lastValueFrom, mergeMap, toArray } from 'rxjs';
import { JobAlarms } from '../../../docs/examples/job-alarms.js';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import { grant, LEAST_ACL, urlFor } from '../../../support/least-acl.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { untilWaiting } from '../../../support/until-waiting.js';
import { rejection } from '../../../support/watch.js';

@Injectable()
class Reports {
  @WithLock('report', { wait: 0, onBusy: 'skip', onBackendError: 'run' })
  async build(): Promise<void> {}
}

/** Resolves with all events from now until the app has shut down. */
const allEventsOf = (locks: RedisLockService): Promise<LockEvent[]> => lastValueFrom(locks.events$.pipe(toArray()));

const nextEvent = (locks: RedisLockService, type: LockEventType): Promise<LockEvent> =>
  firstValueFrom(locks.events$.pipe(filter((event) => event.type === type)));

describe('events$', () => {
  it('emits each type of event, with the fields of its message', async () => {
    const redis = await startRedis();
    const lock = { connection: redis.url, keyPrefix: 'lock:', quantum: { handOvers: 0 } };
    const { app, locks } = await startContext({ lock, providers: [Reports] });
    const other = await startContext({ lock });
    const all = allEventsOf(locks);

    const first = await locks.acquire('hot');
    const elsewhere = other.locks.acquire('hot', { wait: Infinity });
    await eventually(async () => (await locks.inspect('hot'))?.waitingProcesses === 1);
    // A release passes over a process that has not subscribed to its wake-ups yet.
    const [queue] = (await redis.command('KEYS', '*hot*queue')) as [string];
    await eventually(async () => {
      const [inbox = ''] = (await redis.command('ZRANGE', queue, 0, 0)) as string[];
      return ((await redis.command('PUBSUB', 'NUMSUB', inbox)) as [string, number])[1] > 0;
    });
    const neighbour = locks.acquire('hot');
    await untilWaiting(locks, 'hot');
    await first.release();
    await (await elsewhere).release();
    await (await neighbour).release();

    await other.locks.withLock('report', () => app.get(Reports).build());
    await locks.withLock('order', async () => {
      await rejection(locks.acquire('order'));
      await locks.forceRelease('order');
    });
    const due = new Date();
    await locks.runOnce('export', { due }, () => undefined);

    await Promise.all([nextEvent(locks, 'backend-down'), redis.stop('SIGKILL')]);
    await app.get(Reports).build();
    await Promise.all([nextEvent(locks, 'backend-up'), startRedis({ port: redis.port })]);
    await app.close();

    const firstOfEachType = Object.fromEntries((await all).reverse().map((event) => [event.type, event]));
    expect(firstOfEachType).toMatchObject({
      held: { keys: ['hot'], fencingToken: first.fencingToken },
      released: { keys: ['hot'], heldMs: expect.any(Number) },
      relayed: { keys: ['hot'] },
      busy: { keys: ['report'], error: { code: 'LOCK_NOT_ACQUIRED' } },
      skipped: { target: 'Reports.build', reason: 'busy' },
      refused: { keys: ['order'], reason: 'reentry' },
      lost: { keys: ['order'], reason: 'forced' },
      job: { job: 'export', outcome: 'succeeded', due: due.getTime() },
      'backend-down': { error: expect.anything() },
      unprotected: { target: 'Reports.build' },
      'backend-up': { error: undefined },
    } satisfies Record<Exclude<LockEventType, 'wake-ups-refused'>, object>);
  });

  it('emits that the server refuses wake-ups', async () => {
    const redis = await startRedis();
    await grant(redis, [...LEAST_ACL.server.filter((rule) => rule !== '+subscribe'), '+info']);
    const { locks } = await startContext({ lock: { connection: urlFor(redis), keyPrefix: 'lock:' } });
    const refusal = nextEvent(locks, 'wake-ups-refused');

    await redis.command('SET', 'lock:a', 'a stranger');
    const acquired = locks.acquire('a', { wait: Infinity });
    expect(await refusal).toMatchObject({ error: { message: expect.stringContaining('NOPERM') } });

    await redis.command('DEL', 'lock:a');
    await (await acquired).release();
  });

  it('has only the events of its own service, beside another app and named services', async () => {
    const connection = process.env.TEST_REDIS_URL ?? '';
    const lock = { connection, keyPrefix: `${uniqueKey('app')}:` };
    const names = ['stock', 'billing'];
    const one = await startContext({ lock, imports: names.map((name) => RedisLockModule.forRoot({ ...lock, name })) });
    const two = await startContext({ lock });
    const named = names.map((name) => one.app.get<RedisLockService>(getRedisLockToken(name)));
    const services = [one.locks, two.locks, ...named];
    const all = Promise.all(services.map(allEventsOf));

    for (const [index, locks] of services.entries()) await locks.withLock(`key:${index}`, () => undefined);
    await Promise.all([one.app.close(), two.app.close()]);

    expect(await all).toMatchObject(
      [undefined, undefined, ...names].map((service, index) =>
        ['held', 'released'].map((type) => ({ type, service, keys: [`key:${index}`] })),
      ),
    );
  });

  it('makes the engine report events only while it has subscribers', async () => {
    const { locks } = await startContext({});
    const other = await startContext({});
    const spies = (['acquiring', 'held', 'released'] as const).map((method) =>
      jest.spyOn(locks.internals.events, method),
    );
    const reportsOfOneLock = async (): Promise<number[]> => {
      for (const spy of spies) spy.mockClear();
      await locks.withLock('a', () => undefined);
      return spies.map(({ mock }) => mock.calls.length);
    };

    const { events$ } = locks;
    other.locks.events$.subscribe();
    expect(await reportsOfOneLock()).toEqual([0, 0, 0]);

    const [first, last] = [events$.subscribe(), events$.subscribe()];
    first.unsubscribe();
    expect(await reportsOfOneLock()).toEqual([1, 1, 1]);

    last.unsubscribe();
    expect(await reportsOfOneLock()).toEqual([0, 0, 0]);
  });

  it('lets a subscriber acquire the lock whose release it receives', async () => {
    const { locks } = await startContext({});
    const again = firstValueFrom(
      locks.events$.pipe(
        filter(({ type }) => type === 'released'),
        mergeMap(() => locks.withLock('a', ({ fencingToken }) => fencingToken)),
      ),
    );

    const first = await locks.withLock('a', ({ fencingToken }) => fencingToken);
    expect(await again).toBeGreaterThan(first);
  });

  it('does not count a subscriber as a holder of the locks of the code that caused the event', async () => {
    const { locks } = await startContext({});
    const subscriberHasCalled = deferred();
    const order: string[] = [];
    const subscriber = firstValueFrom(
      locks.events$.pipe(
        filter((event) => event.type === 'released' && event.keys[0] === 'inner'),
        mergeMap(() => {
          subscriberHasCalled.resolve();
          return locks.withLock('outer', () => order.push('subscriber'));
        }),
      ),
    ).catch((error: Error) => order.push(error.name));

    await locks.withLock('outer', async () => {
      await locks.withLock('inner', () => undefined);
      await subscriberHasCalled.promise;
      order.push('holder');
    });

    await subscriber;
    expect(order).toEqual(['holder', 'subscriber']);
  });

  it('completes at shutdown, after the events of the locks and jobs that the shutdown ends', async () => {
    const { app, locks } = await startContext({ lock: { shutdownGrace: 0 } });
    const [started, closed] = [deferred(), deferred()];
    await locks.acquire('forgotten');
    const run = locks.runOnce('export', { due: new Date() }, () => {
      started.resolve();
      return closed.promise;
    });
    await started.promise;
    const all = allEventsOf(locks);

    await app.close();
    expect(await all).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ type: 'lost', keys: ['forgotten'], reason: 'shutdown' }),
        expect.objectContaining({ type: 'job', job: 'export', outcome: 'interrupted' }),
      ]),
    );
    expect(await allEventsOf(locks)).toEqual([]);

    closed.resolve();
    await run;
  });

  it('reports a failed job in the example of the documentation', async () => {
    const { locks, log } = await startContext({ providers: [JobAlarms] });

    await rejection(locks.runOnce('export', { due: new Date() }, () => Promise.reject(new Error('disk full'))));
    expect(log.at('error')).toEqual([expect.stringContaining('export failed')]);
  });
});
