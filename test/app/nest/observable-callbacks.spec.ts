// Nest calls a method that declares an Observable, and never subscribes.
import { beforeEach, describe, expect, it } from '@jest/globals';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BullModule, getQueueToken, OnWorkerEvent, Processor, WorkerHost } from '@nestjs/bullmq';
import { Inject, type Type } from '@nestjs/common';
import { CqrsModule, EventBus, EventsHandler } from '@nestjs/cqrs';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { WsAdapter } from '@nestjs/platform-ws';
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { WebSocketGateway } from '@nestjs/websockets';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { defer, lastValueFrom, NEVER, Observable, of, Subject, toArray } from 'rxjs';
import { applyDecorators } from '../../support/apply-decorators.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { eventually } from '../../support/eventually.js';
import { startHttpApp } from '../../support/http-app.js';
import { wrapping } from '../../support/neighbours.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

/** The key under which each run took place. */
let runs: unknown[];
let source: Observable<unknown>;

beforeEach(() => {
  runs = [];
  source = of('first', 'last');
});

const lock = WithLock('outbox') as MethodDecorator;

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

/** Callers take turns, so each run that has started is over when this one gets the lock. */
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
    const nest = await start(outboxWith([lock, Cron(DISTANT_PATTERN, { name: 'flush' })]));
    await nest.app.get(SchedulerRegistry).getCronJob('flush').fireOnTick();
    await expectRuns(nest, 1);
  });

  it('for @Timeout()', async () => expectRuns(await start(outboxWith([Timeout(0), lock])), 1));

  it('for @Interval()', async () => {
    const nest = await start(outboxWith([Interval('flush', 20), lock]));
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

  it('for a job of BullMQ, and for the event of its worker', async () => {
    const processor = outboxWith([lock], 'process', WorkerHost as unknown as Type);
    const type = outboxWith([OnWorkerEvent('completed'), lock], 'flush', processor);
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
  'the log names %s() if the app closes before that hook has its lock',
  async (hook) => {
    const { app, log } = await start(outboxWith([lock], hook));
    await app.close();
    expect(log.at('error')).toEqual([expect.stringContaining(`Outbox.${hook}`)]);
  },
);

describe('a listener', () => {
  let nest: Awaited<ReturnType<typeof start>>;
  beforeEach(async () => void (nest = await start(outboxWith([OnEvent('paid'), lock]))));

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
    expect('then' in values).toBe(false);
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
