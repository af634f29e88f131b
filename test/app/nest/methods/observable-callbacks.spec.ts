// Nest calls a method that declares an Observable, and never subscribes.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BullModule, getQueueToken, OnWorkerEvent, Processor, WorkerHost } from '@nestjs/bullmq';
import { Controller, Get, Inject, type Type } from '@nestjs/common';
import { CqrsModule, EventBus, EventsHandler } from '@nestjs/cqrs';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { WsAdapter } from '@nestjs/platform-ws';
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { WebSocketGateway } from '@nestjs/websockets';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { concat, defer, lastValueFrom, NEVER, Observable, of, range, Subject, take, throwError, toArray } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { wrapping } from '../../../support/neighbours.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';

/** The key under which each run took place. */
let runs: unknown[];
let source: Observable<unknown>;

beforeEach(() => {
  runs = [];
  source = of('first', 'last');
});

const lock = WithLock('outbox') as MethodDecorator;
const inTurns = WithLock('outbox', { onEveryReplica: true }) as MethodDecorator;

function outboxWith(decorators: readonly MethodDecorator[], name = 'flush', Base: Type = class {}): Type {
  class Outbox extends Base {
    @Inject(RedisLockService) locks!: RedisLockService;

    [name](): Observable<unknown> {
      runs.push(this.locks.current()?.key);
      return source;
    }
  }
  applyDecorators(Outbox.prototype, name, [...decorators, Reflect.metadata('design:returntype', Observable)]);
  return Outbox;
}

async function start(type: Type): Promise<NestContext & { events: EventEmitter2; flush(): Observable<unknown> }> {
  const imports = [EventEmitterModule.forRoot(), ScheduleModule.forRoot(), CqrsModule.forRoot()];
  const nest = await startContext({ imports, providers: [type] });
  return { ...nest, events: nest.app.get(EventEmitter2), flush: () => nest.app.get(type).flush() };
}

/** Checks that the method has run `count` times. Acquiring its lock first waits for any run that has started. */
async function expectRuns({ locks }: Pick<NestContext, 'locks'>, count: number): Promise<void> {
  await eventually(() => runs.length >= count);
  await nextTurn();
  await locks.withLock('outbox', () => undefined);
  expect(runs).toEqual(Array(count).fill('outbox'));
}

describe('the method runs once, under its lock', () => {
  it.each<[string, MethodDecorator[]]>([
    ['alone', []],
    ['below another lock', [WithLock('upper') as MethodDecorator]],
    [
      'below a decorator that subscribes, and returns the Observable',
      [
        wrapping((call, args) => {
          const result = (call(args) as Observable<unknown>).pipe(toArray());
          result.subscribe();
          return result;
        }),
      ],
    ],
    [
      'below an async decorator that subscribes, and returns the Observable',
      [
        wrapping(async (call, args) => {
          const result = (await call(args)) as Observable<unknown>;
          result.subscribe();
          return result;
        }),
      ],
    ],
    ['below an async decorator', [wrapping(async (call, args) => call(args))]],
    ['below a decorator that subscribes', [wrapping((call, args) => lastValueFrom(call(args) as Observable<unknown>))]],
    [
      'below a decorator that returns its own Observable',
      [
        wrapping((call, args) => {
          const result = call(args) as Observable<unknown>;
          return defer(() => result);
        }),
      ],
    ],
  ])('for @OnEvent(), %s', async (_, others) => {
    const nest = await start(outboxWith([OnEvent('paid'), ...others, lock]));
    nest.events.emit('paid');
    await expectRuns(nest, 1);
  });

  it('for @Cron()', async () => {
    const nest = await start(outboxWith([inTurns, Cron(DISTANT_PATTERN, { name: 'flush' })]));
    await nest.app.get(SchedulerRegistry).getCronJob('flush').fireOnTick();
    await expectRuns(nest, 1);
  });

  it('for @Timeout()', async () => expectRuns(await start(outboxWith([Timeout(0), inTurns])), 1));

  it('for the schedule of an override', async () => {
    class Heir extends outboxWith([lock]) {
      @Timeout(0)
      flush(): unknown {
        return super.flush();
      }
    }
    await expectRuns(await start(Heir), 1);
  });

  it('for the schedule of a provider from a factory', async () => {
    const Outbox = outboxWith([Timeout(0), inTurns]);
    const useFactory = (locks: RedisLockService): unknown => Object.assign(new Outbox(), { locks });
    const providers = [{ provide: Outbox, inject: [RedisLockService], useFactory }];
    await expectRuns(await startContext({ imports: [ScheduleModule.forRoot()], providers }), 1);
  });

  it('for @Interval()', async () => {
    const nest = await start(outboxWith([Interval('flush', 20), inTurns]));
    await eventually(() => runs.length > 0);
    nest.app.get(SchedulerRegistry).deleteInterval('flush');
    expect(runs[0]).toBe('outbox');
  });

  it.each(['onModuleInit', 'onApplicationBootstrap'])('as %s()', async (hook) => {
    await expectRuns(await start(outboxWith([lock], hook)), 1);
  });

  it('for an event of CQRS', async () => {
    class Paid {}
    const type = outboxWith([lock], 'handle');
    EventsHandler(Paid)(type);

    const nest = await start(type);
    nest.app.get(EventBus).publish(new Paid());
    await expectRuns(nest, 1);
  });

  it('for a job of BullMQ, which fails with it, and for that event of its worker', async () => {
    source = throwError(() => new Error('no broker'));
    const processor = outboxWith([lock], 'process', WorkerHost as unknown as Type);
    const type = outboxWith([OnWorkerEvent('failed'), lock], 'flush', processor);
    Processor('mail')(type);

    const { host, port } = await startRedis();
    const imports = [BullModule.registerQueue({ name: 'mail', connection: { host, port } })];
    const nest = await startContext({ imports, providers: [type] });
    await nest.app.get(getQueueToken('mail')).add('send', {});
    await expectRuns(nest, 2);
  });

  it('as a hook of a gateway', async () => {
    const type = outboxWith([lock], 'afterInit');
    WebSocketGateway()(type);

    const http = await startHttpApp({
      providers: [type],
      configure: (app) => app.useWebSocketAdapter(new WsAdapter(app)),
    });
    await expectRuns(http, 1);
  });
});

it.each(['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'])(
  'the app does not close before %s() has run',
  async (hook) => {
    const { app } = await start(outboxWith([lock], hook));
    await app.close();
    expect(runs).toEqual(['outbox']);
  },
);

it('the operators of a decorator above apply to a call by Nest', async () => {
  source = concat(of('first'), NEVER);
  const firstOnly = wrapping((call, args) => (call(args) as Observable<unknown>).pipe(take(1)));

  const nest = await start(outboxWith([OnEvent('paid'), firstOnly, lock]));
  nest.events.emit('paid');
  await expectRuns(nest, 1);
});

it('a listener that is a route too can be retried by a decorator, in each app', async () => {
  const twice = wrapping(async (call, args) => (await call(args), call(args)));
  const type = outboxWith([Get(), OnEvent('paid'), twice, lock]);
  Controller()(type);

  for (const count of [2, 4]) {
    const http = await startHttpApp({ controllers: [type] });
    expect(await (await fetch(http.url)).text()).toBe('last');
    await expectRuns(http, count);
  }
});

describe.each<[string, MethodDecorator[]]>([
  ['a listener', []],
  ['a listener below another decorator', [wrapping((call, args) => call(args))]],
])('%s', (_, others) => {
  let nest: Awaited<ReturnType<typeof start>>;
  beforeEach(async () => void (nest = await start(outboxWith([OnEvent('paid'), ...others, lock]))));

  it('holds its lock until its Observable ends, and logs its error', async () => {
    const subject = new Subject();
    source = subject;
    nest.events.emit('paid');
    await eventually(() => subject.observed);
    expect(await nest.locks.inspect('outbox')).not.toBeNull();

    subject.error(new Error('no broker'));
    await expectRuns(nest, 1);
    await eventually(() => nest.log.at('error').length > 0);
    expect(nest.log.at('error')).toEqual([expect.stringMatching(/Outbox\.flush.*no broker/u)]);
  });

  it('waits for its subscriber if the app calls it', async () => {
    const values = nest.flush();
    expect(['then' in values, values.constructor]).toEqual([false, Observable]);
    await expectRuns(nest, 0);

    expect(await lastValueFrom(values)).toBe('last');
    await expectRuns(nest, 1);
  });

  it('gives a late subscriber the values of its run, and runs again for the next one', async () => {
    const [values] = await nest.events.emitAsync('paid');
    await expectRuns(nest, 1);

    for (const count of [1, 2]) {
      expect(await lastValueFrom(values.pipe(toArray()))).toEqual(['first', 'last']);
      await expectRuns(nest, count);
    }
  });

  it.each([
    [1_000, 999],
    [1_001, 'LOCK_OPTIONS'],
  ])('after %d values, gives a late subscriber %s', async (count, outcome) => {
    source = range(count);
    const [values] = await nest.events.emitAsync('paid');
    await expectRuns(nest, 1);
    expect(await lastValueFrom(values).catch(({ code }) => code)).toBe(outcome);
  });

  it('releases its lock when a late subscriber leaves', async () => {
    source = NEVER;
    const [values] = await nest.events.emitAsync('paid');
    await eventually(() => runs.length > 0);

    values.subscribe().unsubscribe();
    await expectRuns(nest, 1);
  });
});

it.each(['process', 'handle'])(
  '%s() of any other class waits for its subscriber, even if it is awaited',
  async (name) => {
    const type = outboxWith([lock], name);
    const nest = await start(type);
    const values = await nest.app.get(type)[name]();
    await expectRuns(nest, 0);
    expect(await lastValueFrom(values)).toBe('last');
  },
);
