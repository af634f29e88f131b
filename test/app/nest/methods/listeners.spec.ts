// Nobody can retry the event of a listener, so it waits for its lock, and a refusal is logged.
import { describe, expect, it, jest } from '@jest/globals';
import { OnQueueEvent, OnWorkerEvent } from '@nestjs/bullmq';
import { Controller, SetMetadata, type Type } from '@nestjs/common';
import { EventsHandler } from '@nestjs/cqrs';
import { OnEvent } from '@nestjs/event-emitter';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { WebSocketGateway } from '@nestjs/websockets';
import { WithLock, type WithLockOptions } from 'nestjs-redis-lock';
import { BULL_LISTENER, BULL_PROCESSOR } from '../../../../lib/nest/framework/reflection/callbacks.js';
import { applyDecorators, naive } from '../../../support/apply-decorators.js';
import { wrapping } from '../../../support/neighbours.js';
import { startContext } from '../../../support/nest-context.js';
import { startRedis } from '../../../support/redis-server.js';
import { untilWaiting } from '../../../support/until-waiting.js';
import { rejection, watch } from '../../../support/watch.js';
import { startConsumer } from '../../transports/in-process-server.js';

/** With these defaults, any call that is not a listener's is refused at once. */
const IMPATIENT = { defaults: { wait: 0, backendWait: 0 }, shutdownGrace: 0 };

const asyncDecorator = wrapping(async (call, args) => await call(args));

function ordersWith(decorators: readonly any[], name = 'handle'): Type {
  class Orders {
    async [name](_event: unknown, _done?: unknown): Promise<string> {
      return 'ran';
    }
  }
  applyDecorators(Orders.prototype, name, [...decorators]);
  return Orders;
}

function withClassDecorator(decorator: ClassDecorator, type: Type): Type {
  decorator(type);
  return type;
}

async function start(type: Type, name = 'handle') {
  const nest = await startContext({ providers: [type], lock: IMPATIENT });
  const call = (...args: unknown[]): Promise<unknown> => nest.app.get(type)[name](...args);
  return { ...nest, call, held: await nest.locks.acquire('order') };
}

const gateway = (hook: string) => (locks: unknown[]) => withClassDecorator(WebSocketGateway(), ordersWith(locks, hook));

describe.each<[string, (locks: unknown[]) => Type, string?]>([
  ['@OnEvent() above the lock', (locks) => ordersWith([OnEvent('paid'), ...locks]), 'handle'],
  ['@OnEvent() below the lock', (locks) => ordersWith([...locks, OnEvent('paid')]), 'handle'],
  ['@OnWorkerEvent()', (locks) => ordersWith([OnWorkerEvent('completed'), ...locks]), 'handle'],
  ['@OnQueueEvent()', (locks) => ordersWith([OnQueueEvent('completed'), ...locks]), 'handle'],
  ['a Bull listener', (locks) => ordersWith([SetMetadata(BULL_LISTENER, {}), ...locks]), 'handle'],
  ['a CQRS handler', (locks) => withClassDecorator(EventsHandler(class {}), ordersWith(locks)), 'handle'],
  ['afterInit()', gateway('afterInit'), 'afterInit'],
  ['handleConnection()', gateway('handleConnection'), 'handleConnection'],
  ['handleDisconnect()', gateway('handleDisconnect'), 'handleDisconnect'],
  [
    'a hook that a gateway inherits',
    (locks) => withClassDecorator(WebSocketGateway(), class extends ordersWith(locks, 'handleDisconnect') {}),
    'handleDisconnect',
  ],
  ['a listener with two locks', (locks) => ordersWith([OnEvent('paid'), WithLock('outer'), ...locks]), 'handle'],
  ['a listener with an async decorator', (locks) => ordersWith([OnEvent('paid'), asyncDecorator, ...locks]), 'handle'],
])('%s', (_, typeWith, name) => {
  it("waits for its lock, whatever the module's defaults say", async () => {
    const { locks, call, held } = await start(typeWith([WithLock('order')]), name);
    const result = call();
    await untilWaiting(locks, 'order');
    await held.release();
    expect(await result).toBe('ran');
  });

  it('is named in the log if it is refused, without an unhandled rejection', async () => {
    const { app, log, locks, call, held } = await start(typeWith([WithLock('order')]), name);
    await held.release();
    await locks.withLock('order', { minHold: '1m' }, () => undefined);
    for (let count = 0; count < 20; count += 1) void call();
    const awaited = watch(call());
    await app.close();

    const lines = log.at('error').filter((line) => line.includes(`Orders.${name}`));
    expect(lines.reduce((sum, line) => sum + Number(/^\d+/u.exec(line) ?? 1), 0)).toBe(21);
    expect([lines.length < 8, awaited.error?.code]).toEqual([true, 'LOCK_CLOSED']);
  });
});

it.each<[WithLockOptions, string | undefined]>([
  [{ wait: 0 }, 'LOCK_NOT_ACQUIRED'],
  [{ onBusy: 'skip' }, undefined],
  [{ onBusy: () => 'fallback' }, 'fallback'],
])('a listener with %j does not wait', async (options, outcome) => {
  const { call } = await start(ordersWith([OnEvent('paid'), WithLock('order', options)]));
  expect(await call().catch(({ code }) => code)).toBe(outcome);
});

it.each<WithLockOptions>([{ backendWait: 0 }, { onBackendError: 'skip' }])(
  'a listener with %j still waits for a holder',
  async (options) => {
    const { locks, call, held } = await start(ordersWith([OnEvent('paid'), WithLock('order', options)]));
    const result = call();
    await untilWaiting(locks, 'order');
    await held.release();
    expect(await result).toBe('ran');
  },
);

it('a listener outlasts an outage, unless its decorator says what to do in one', async () => {
  const redis = await startRedis();
  const patient = ordersWith([OnEvent('paid'), WithLock('order')]);
  const skipping = ordersWith([OnEvent('paid'), WithLock('order', { onBackendError: 'skip' })]);
  const { app } = await startContext({ providers: [patient, skipping], lock: { ...IMPATIENT, connection: redis.url } });

  await redis.kill();
  const result = app.get(patient).handle();
  expect(await app.get(skipping).handle()).toBeUndefined();
  await redis.restart();
  expect(await result).toBe('ran');
});

it("a listener's own error is passed on, and is not logged", async () => {
  const failing = wrapping(() => Promise.reject(new Error('own')));
  const { log, call, held } = await start(ordersWith([OnEvent('paid'), WithLock('order'), failing]));
  await held.release();
  expect([(await rejection(call())).message, log.at('error')]).toEqual(['own', []]);
});

it('a method is not a listener in a sibling of the class that listens', async () => {
  const base = ordersWith([WithLock('order')]);
  const [plain, listener] = [class extends base {}, withClassDecorator(EventsHandler(class {}), class extends base {})];
  const { app, locks, log } = await startContext({ providers: [plain, listener], lock: IMPATIENT });
  await locks.acquire('order');
  expect([(await rejection(app.get(plain).handle())).code, log.at('error')]).toEqual(['LOCK_NOT_ACQUIRED', []]);
});

it('a Bull processor waits for its lock', async () => {
  const { locks, call, held } = await start(ordersWith([SetMetadata(BULL_PROCESSOR, {}), WithLock('order')]));
  const result = call({});
  await untilWaiting(locks, 'order');
  await held.release();
  expect(await result).toBe('ran');
});

it('a Bull job that a shutdown refuses is retried first, without using up an attempt', async () => {
  const { app, locks, call, held } = await start(ordersWith([SetMetadata(BULL_PROCESSOR, {}), WithLock('order')]));
  await held.release();
  await locks.withLock('order', { minHold: '1m' }, () => undefined);
  const job = { attemptsMade: 0, opts: { attempts: 1, backoff: 5_000 }, takeLock: () => undefined };
  const done = new Promise((resolve) => void call(job, resolve));

  await app.close();

  expect(await done).toMatchObject({ code: 'LOCK_CLOSED' });
  // Bull adds one attempt before it compares the two numbers.
  expect([job.attemptsMade, job.opts]).toEqual([-1, { attempts: 1, lifo: true }]);
});

it('a Bull processor that takes done gets its refusal there', async () => {
  const { call } = await start(ordersWith([SetMetadata(BULL_PROCESSOR, {}), WithLock('order', { wait: 0 })]));
  const error = await new Promise((done) => void call({}, done));
  expect(error).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
});

describe.each([
  ['a lock', []],
  ['a lock that another decorator hides', [naive]],
])('a microservice handler with %s', (_, others) => {
  it.each([
    ['an event', EventPattern, {}, Infinity],
    ['an event from Kafka', EventPattern, { getHeartbeat: () => () => undefined }, undefined],
    ['a message', MessagePattern, {}, undefined],
  ])('has the right wait for %s', async (_kind, Pattern: any, context, wait) => {
    const type = withClassDecorator(Controller(), ordersWith([Pattern('paid'), ...others, WithLock('order')]));
    const { server, locks } = await startConsumer({ controllers: [type] });
    const acquire = jest.spyOn(locks, 'acquire');
    await server.deliver('paid', {}, context);
    expect(acquire.mock.calls.map(([, options]) => options.wait)).toEqual([wait]);
  });
});
