// The undocumented names of Nest's optional packages that lib copies, compared with what the real decorators write.
// `.ci/full newest` runs this on the newest Nest. docs/design.md lists all internals.
import { describe, expect, it } from '@jest/globals';
import { OnQueueEvent, OnWorkerEvent, Processor } from '@nestjs/bullmq';
import { Controller, Get, Scope, type ModuleMetadata } from '@nestjs/common';
import { ApplicationConfig, ModulesContainer } from '@nestjs/core';
import { GuardsConsumer, InterceptorsConsumer } from '@nestjs/core/internal';
import { EventsHandler } from '@nestjs/cqrs';
import { OnEvent } from '@nestjs/event-emitter';
import { Args, Query, ResolveField, ResolveReference } from '@nestjs/graphql';
import { EventPattern, MessagePattern, Payload } from '@nestjs/microservices';
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { OnOneReplica, RedisLockOptionsError, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import * as callbacks from '../../../lib/nest/framework/reflection/callbacks.js';
import { controllersAndProvidersOf } from '../../../lib/nest/framework/reflection/discovery.js';
import * as keys from '../../../lib/nest/framework/reflection/nest-metadata.js';
import { isSwitchedOff, scheduleOf } from '../../../lib/nest/framework/reflection/schedule-metadata.js';
import { applyDecorators } from '../../support/apply-decorators.js';
import { cleanUp } from '../../support/clean-up.js';
import { DISTANT_PATTERN } from '../../support/distant-tick.js';
import { RecordingLogger } from '../../support/recording-logger.js';
import { startModule } from '../../support/start-module.js';

function methodWith(decorator: MethodDecorator): object {
  const owner = new (class {
    handle = (): void => undefined;
  })();
  applyDecorators(owner, 'handle', [decorator]);
  return owner.handle;
}

describe('the metadata of the optional packages', () => {
  it.each<[string, MethodDecorator, unknown]>([
    [keys.MESSAGE_PATTERN, MessagePattern('pay'), ['pay']],
    [keys.MESSAGE_KIND, EventPattern('paid'), keys.EVENT_HANDLER],
    [keys.SOCKET_MESSAGE, SubscribeMessage('pay'), true],
    [keys.RESOLVER_TYPE, Query('order'), 'Query'],
    [keys.FIELD_RESOLVER, ResolveField('total'), true],
    [keys.REFERENCE_RESOLVER, ResolveReference(), true],
    [callbacks.EVENT_LISTENER, OnEvent('paid'), expect.anything()],
    [callbacks.BULLMQ_WORKER_LISTENER, OnWorkerEvent('failed'), expect.anything()],
    [callbacks.BULLMQ_QUEUE_LISTENER, OnQueueEvent('failed'), expect.anything()],
  ])('has %s on a method', (key, decorator, value) => {
    expect(Reflect.getMetadata(key, methodWith(decorator))).toEqual(value);
  });

  it.each<[string, ClassDecorator]>([
    [keys.GATEWAY, WebSocketGateway()],
    [callbacks.EVENTS_HANDLER, EventsHandler(class Paid {})],
    [callbacks.BULLMQ_PROCESSOR, Processor('orders')],
  ])('has %s on a class', (key, decorator) => {
    class Decorated {}
    decorator(Decorated);
    expect(Reflect.hasMetadata(key, Decorated)).toBe(true);
  });

  it('marks the payload of each transport as it marks an HTTP body', () => {
    class Handlers {
      handle(@Payload() _rpc: unknown, @MessageBody() _ws: unknown, @Args() _graphql: unknown): void {}
    }
    const kinds = keys.parametersOf(Handlers, 'handle').map(([kind]) => kind);
    expect(kinds).toEqual([keys.PAYLOAD, keys.PAYLOAD, keys.PAYLOAD]);
  });

  it.each([
    [{ decorator: '@Cron()', options: { cronTime: DISTANT_PATTERN } }, Cron(DISTANT_PATTERN)],
    [{ decorator: '@Interval()', options: { timeout: 5 }, name: 'poll' }, Interval('poll', 5)],
    [{ decorator: '@Timeout()', options: { timeout: 5 } }, Timeout(5)],
  ])('has the schedule %j', (schedule, decorator) => {
    expect(scheduleOf(methodWith(decorator))).toMatchObject(schedule);
  });

  it("has the scheduler's options", async () => {
    const module = await startModule({ imports: [ScheduleModule.forRoot({ cronJobs: false })] });
    expect(isSwitchedOff(module.get(ModulesContainer), '@Cron()')).toBe(true);
  });
});

describe('an app that would give wrong results without an internal', () => {
  class Reports {
    @Interval(3_600_000)
    @OnOneReplica('report')
    async send(): Promise<void> {}
  }
  const JOB = { imports: [ScheduleModule.forRoot()], providers: [Reports] };

  @Controller()
  class Messages {
    @MessagePattern('pay')
    pay(): void {}
  }

  @Controller({ scope: Scope.REQUEST })
  class Scoped {
    @Get()
    @WithLock('order')
    async pay(): Promise<void> {}
  }

  const start = ({ imports = [], ...metadata }: ModuleMetadata): Promise<unknown> =>
    startModule({ imports: [RedisLockTestingModule.forRoot(), ...imports], ...metadata });

  function remove(owner: object, member: string): void {
    const descriptor = Reflect.getOwnPropertyDescriptor(owner, member)!;
    Reflect.deleteProperty(owner, member);
    cleanUp(() => void Reflect.defineProperty(owner, member, descriptor));
  }

  // Nest is patched once for each process, so no app with messages may start in this file.
  it.each<[string, { prototype: object }, ModuleMetadata]>([
    ['getIntervals', SchedulerRegistry, JOB],
    ['tryActivate', GuardsConsumer, { controllers: [Messages] }],
    ['intercept', InterceptorsConsumer, { controllers: [Messages] }],
    ['getGlobalPreRequestHooks', ApplicationConfig, { controllers: [Messages] }],
  ])('does not start without %s()', async (member, { prototype }, metadata) => {
    remove(prototype, member);
    await expect(start(metadata)).rejects.toMatchObject({ option: expect.stringMatching(/^@nestjs\//u) });
  });

  it('does not start without getInstanceByContextId()', async () => {
    const imports = [RedisLockTestingModule.forRoot()];
    const module = await Test.createTestingModule({ imports, controllers: [Scoped] }).compile();
    const wrapper = controllersAndProvidersOf(module.get(ModulesContainer)).find(({ token }) => token === Scoped)!;
    // Nest's own getter calls the method too.
    Object.defineProperties(wrapper, { instance: { value: {} }, getInstanceByContextId: { value: undefined } });
    await expect(module.init()).rejects.toThrow(RedisLockOptionsError);
  });

  it('starts if a test has replaced the registry of the scheduler', async () => {
    const imports = [RedisLockTestingModule.forRoot(), ...JOB.imports];
    const builder = Test.createTestingModule({ ...JOB, imports }).overrideProvider(SchedulerRegistry);
    const module = await builder.useValue(new SchedulerRegistry()).setLogger(new RecordingLogger()).compile();
    cleanUp(() => module.close());
    await expect(module.init()).resolves.toBe(module);
  });
});
