import { describe, expect, it } from '@jest/globals';
import { Controller, Get, Param } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { Query, ResolveField, Subscription } from '@nestjs/graphql';
import { SubscribeMessage } from '@nestjs/websockets';
import { OnOneReplica, RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { applyDecorators, naive } from '../../../support/apply-decorators.js';
import { startContext } from '../../../support/nest-context.js';
import { rejection } from '../../../support/watch.js';

/** Each kind of handler, and the placeholders that its key template may use. */
const HANDLERS: readonly (readonly [
  handler: string,
  decorators: readonly MethodDecorator[],
  parts: readonly string[],
])[] = [
  ['@Get()', [Get(':id')], ['params.id', 'ip', '0']],
  ['@MessagePattern()', [MessagePattern('it')], ['data.id', '0']],
  ['@SubscribeMessage()', [SubscribeMessage('it')], ['data.id', '0']],
  ['@Query()', [Query(() => String)], ['args.id', '0']],
  ['@ResolveField()', [ResolveField(() => String)], ['args.id', 'data.id', '0']],
  ['no decorator', [], ['args.id', 'data.id', '0']],
];
const PARTS = ['params.id', 'data.id', 'args.id', '0', 'ip'];

function classWith(...decorators: readonly MethodDecorator[]): new () => object {
  class Orders {
    async handle(): Promise<void> {}
  }
  applyDecorators(Orders.prototype, 'handle', decorators);
  return Orders;
}

const lock = (key: string): MethodDecorator => WithLock(key) as MethodDecorator;

describe('the check of all methods at start-up', () => {
  it.each(HANDLERS)('only accepts the parts that a method with %s has', async (_, decorators, parts) => {
    for (const part of PARTS) {
      const started = startContext({ providers: [classWith(...decorators, lock(`orders:{${part}}`))] });
      if (parts.includes(part)) await (await started).app.close();
      else {
        const error = await rejection(started);
        expect(error).toMatchObject({ code: 'LOCK_OPTIONS' });
        expect(error.message).toMatch(new RegExp(`Orders\\.handle.*\\{${part}\\}.*\\. Use an argument`, 'u'));
      }
    }
  });

  it('includes inherited methods, and providers with useValue, but no overridden methods', async () => {
    class Derived extends classWith(lock('orders:{params.id}')) {}
    class Overriding extends Derived {
      async handle(): Promise<void> {}
    }
    const useValue = new Derived();
    for (const provider of [Derived, { provide: 'it', useValue }])
      expect(await rejection(startContext({ providers: [provider] }))).toMatchObject({ code: 'LOCK_OPTIONS' });
    expect((await startContext({ providers: [Overriding] })).log.at('warn')).toEqual([]);
  });

  it.each([
    ['@WithLock()', lock('orders')],
    ['@OnOneReplica()', OnOneReplica('orders') as MethodDecorator],
  ])('stops the app if a subscription has %s', async (name, decorator) => {
    const type = classWith(
      Subscription(() => String),
      decorator,
    );
    const error = await rejection(startContext({ providers: [type] }));
    expect(error.message).toMatch(/Orders\.handle.*subscription.*RedisLockService/);
    expect(error.message).toContain(name);
  });

  it('warns once if a decorator above hides the lock of a handler from Nest, also with two modules', async () => {
    @Controller('orders')
    class Orders {
      constructor(private readonly locks: RedisLockService) {}

      @Get(':id')
      @naive
      @WithLock('orders')
      async read(@Param('id') _id: string): Promise<unknown> {
        return this.locks.current()?.key;
      }
    }
    const second = RedisLockModule.forRoot({ name: 'second', connection: 'memory:' });
    const { app, log } = await startContext({ imports: [second], controllers: [Orders] });
    expect(log.at('warn').filter((text) => !text.includes('memory:'))).toEqual([
      expect.stringMatching(/Orders\.read.*Move @WithLock\(\) above/),
    ]);
    // The wrapper hides the lock from Nest, but the method still acquires it.
    expect(await app.get(Orders).read('7')).toBe('orders');
  });

  it('stops the app if a decorator above hides the lock of a handler whose key needs the request', async () => {
    const error = await rejection(
      startContext({ controllers: [classWith(Get(':id'), naive, lock('orders:{params.id}'))] }),
    );
    expect(error.message).toMatch(/Orders\.handle.*put @WithLock\(\) above/);
  });
});
