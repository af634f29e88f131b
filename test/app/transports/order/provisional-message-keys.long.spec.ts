// The key function of a message reads `args` before the pipes, catches the exception, and returns a key.
import { describe, expect, it } from '@jest/globals';
import { Controller, createParamDecorator, Scope, UseInterceptors, UsePipes } from '@nestjs/common';
import type { NestInterceptor, Provider } from '@nestjs/common';
import { APP_INTERCEPTOR, APP_PIPE } from '@nestjs/core';
import { EventPattern, Payload } from '@nestjs/microservices';
import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import {
  CurrentLock,
  WithLock,
  WithLockInterceptor,
  type LockKeyContext,
  type RedisLockService,
} from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp } from '../../../support/http-app.js';
import { wrapping } from '../../../support/neighbours.js';
import { SOCKET_PLATFORMS } from '../../../support/transport-sockets.js';
import { startConsumer } from '../in-process-server.js';

describe('with a fallback, the first messages after a start keep their order', () => {
  const IDS = ['1', '2', '3', '4', '5'];
  const BACKLOG = ['paid 0', ...IDS.flatMap((id) => [`created ${id}`, `paid ${id}`])].map(
    (each) => each.split(' ') as [string, string],
  );

  function keyOrFallback({ args }: LockKeyContext): string {
    try {
      return `order:${BigInt(args[0] as string)}`;
    } catch {
      return 'order:invalid';
    }
  }

  function defineOrders(on: (event: string) => MethodDecorator, payload: () => ParameterDecorator) {
    const begun: string[] = [];

    @UseInterceptors({ intercept: (_execution, next) => next.handle() })
    class Orders {
      @on('created')
      @WithLock(keyOrFallback)
      async create(@payload() id: string, @CurrentLock() _lock: unknown): Promise<void> {
        begun.push(`created ${id}`);
      }

      @on('paid')
      @WithLock(keyOrFallback)
      async pay(@payload() id: string): Promise<void> {
        begun.push(`paid ${id}`);
      }
    }
    const paidEarly = async (): Promise<string[]> => {
      await eventually(() => begun.length === BACKLOG.length);
      return IDS.filter((id) => begun.indexOf(`paid ${id}`) < begun.indexOf(`created ${id}`));
    };
    return { Orders, begun, paidEarly };
  }

  it.each<[string, Provider[]]>([
    ['without pipes', []],
    ['with a global pipe', [{ provide: APP_PIPE, useValue: { transform: String } }]],
  ])('in a microservice %s', async (_, providers) => {
    const { Orders, paidEarly } = defineOrders(EventPattern, Payload);
    Controller()(Orders);
    const { server } = await startConsumer({ controllers: [Orders], providers });

    await Promise.all(BACKLOG.map(([event, id]) => server.deliver(event, id)));
    expect(await paidEarly()).toEqual([]);
  });

  it('also those whose real key is the fallback', async () => {
    const { Orders, begun } = defineOrders(EventPattern, Payload);
    Controller()(Orders);
    const { server } = await startConsumer({ controllers: [Orders] });

    await Promise.all(['a', 'b', '1', 'c'].map((id) => server.deliver('paid', id)));
    await eventually(() => begun.length === 4);
    expect(begun.filter((each) => each !== 'paid 1')).toEqual(['paid a', 'paid b', 'paid c']);
  });

  it.each(SOCKET_PLATFORMS)('in a gateway on platform %#', async ({ adapter, connect }) => {
    const { Orders, paidEarly } = defineOrders(SubscribeMessage, MessageBody);
    WebSocketGateway()(Orders);
    const { url } = await startHttpApp({
      providers: [Orders],
      configure: (created) => void created.useWebSocketAdapter(adapter(created)),
    });
    const client = await connect(url);
    cleanUp(() => client.close());

    for (const [event, id] of BACKLOG) client.send(event, id);
    expect(await paidEarly()).toEqual([]);
  });
});

describe('if the key function only logs `args`, the lock covers', () => {
  interface Neighbour {
    readonly parameter?: ParameterDecorator;
    readonly above?: MethodDecorator;
    readonly below?: MethodDecorator;
    readonly onClass?: ClassDecorator;
    readonly providers?: Provider[];
  }

  function keyThatLogs({ args, data }: LockKeyContext): string {
    try {
      JSON.stringify(args);
    } catch {
      // A logger such as pino never throws.
    }
    return `order:${String(data)}`;
  }

  let locks: RedisLockService;
  let heldKey: string | undefined;
  const load = (): string => (heldKey = locks.current()?.key ?? 'none');
  const pipe = { transform: load };
  const interceptor: NestInterceptor = { intercept: (_execution, next) => (load(), next.handle()) };

  it.each<[string, Neighbour]>([
    ['a pipe of a parameter', { parameter: Payload(pipe) }],
    ['a pipe of the method', { above: UsePipes(pipe) }],
    ['a pipe of the class', { onClass: UsePipes(pipe) }],
    ['a global pipe', { providers: [{ provide: APP_PIPE, useValue: pipe }] }],
    [
      'a request-scoped global pipe',
      { providers: [{ provide: APP_PIPE, scope: Scope.REQUEST, useFactory: () => pipe }] },
    ],
    ['a custom parameter decorator', { parameter: createParamDecorator(load)() }],
    ['an inner interceptor', { above: UseInterceptors(interceptor) }],
    [
      'an interceptor inside a global WithLockInterceptor',
      {
        onClass: UseInterceptors(interceptor),
        providers: [{ provide: APP_INTERCEPTOR, useClass: WithLockInterceptor }],
      },
    ],
    ['a decorator that wraps the method', { above: wrapping((call, args) => (load(), call(args))) }],
    ['the acquisition of a lower lock', { below: WithLock(() => `below:${load()}`) as MethodDecorator }],
  ])('%s', async (_, { parameter, above = [], below = [], onClass, providers = [] }) => {
    @Controller()
    class Orders {
      async pay(_id: string): Promise<void> {}
    }
    parameter?.(Orders.prototype, 'pay', 0);
    applyDecorators(Orders.prototype, 'pay', [EventPattern('paid'), above, WithLock(keyThatLogs), below].flat());
    onClass?.(Orders);
    const consumer = await startConsumer({ controllers: [Orders], providers });
    ({ locks } = consumer);
    heldKey = undefined;

    await consumer.server.deliver('paid', '7');
    expect(heldKey).toBe('order:7');
  });
});
