import { beforeAll, describe, expect, it } from '@jest/globals';
import { Readable } from 'node:stream';
import { createParamDecorator, Injectable, ParseIntPipe, type ExecutionContext } from '@nestjs/common';
import { ExternalContextCreator } from '@nestjs/core';
import { CurrentLock, RedisLockService, WithLock, type Lock } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { withoutLeak } from '../../../support/leaks.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { rejection } from '../../../support/watch.js';

interface Message {
  readonly id: string;
}

/** Packages for queues and bots have their own parameter decorators, and store the parameters under this key. */
const PARAMETERS = '__routeArguments__';
const Payload = createParamDecorator(
  (field: string, execution: ExecutionContext) => execution.getArgs<[Record<string, unknown>]>()[0][field],
);

const paramsFactory = { exchangeKeyForValue: (): undefined => undefined };

@Injectable()
class OrderConsumer {
  constructor(private readonly locks: RedisLockService) {}

  @WithLock('order:{0.id}')
  async byPart(@Payload('order') order: Message): Promise<unknown> {
    return [order.id, this.locks.current()?.key];
  }

  @WithLock('order:{1}')
  async byPipe(@CurrentLock() lock: Lock, @Payload('id', ParseIntPipe) _id: number): Promise<unknown> {
    return lock.key;
  }

  @WithLock(({ args: [order] }) => `order:${order.id}`)
  async byFunction(@Payload('order') _order: Message): Promise<unknown> {
    return this.locks.current()?.key;
  }

  @WithLock('order:{1}', { wait: 0 })
  async taken(@Payload('order') _order: Message, @Payload('secret') _name: string): Promise<void> {}

  @WithLock('order:{0.id}')
  async byRaw(order: Message, _context: object): Promise<unknown> {
    return [order.id, this.locks.current()?.key];
  }

  @WithLock(({ target, transport, data }) => `${target}:${transport}:${data.id}`)
  async byContext(): Promise<unknown> {
    return this.locks.current()?.key;
  }

  @WithLock('generator')
  async *generator(): AsyncGenerator<number> {
    yield await Promise.resolve(1);
  }

  @WithLock('readable')
  async readable(): Promise<Readable> {
    return Promise.resolve(Readable.from(['row']));
  }
}

type Callback = (...args: unknown[]) => unknown;

/** Binds a method like the packages of golevelup. */
function boundWithMetadata(callback: Callback, self: object): Callback {
  const bound = callback.bind(self);
  for (const key of Reflect.getMetadataKeys(callback) as unknown[])
    Reflect.defineMetadata(key, Reflect.getMetadata(key, callback), bound);
  return bound;
}

let nest: NestContext;

beforeAll(async () => {
  nest = await startContext({ providers: [OrderConsumer] });
});

interface Way {
  readonly interceptors?: boolean;
  /** The metadata key of its parameters. Without it, the method gets the raw arguments. */
  readonly parameters?: string;
  readonly isBound?: boolean;
}

/** Calls a method through Nest's `ExternalContextCreator`, as a package with this context type does. */
function callAs(type: string, method: keyof OrderConsumer, args: readonly unknown[], way: Way = {}): Promise<unknown> {
  const { interceptors = true, parameters, isBound = false } = way;
  const consumer = nest.app.get(OrderConsumer);
  const callback = consumer[method] as Callback;
  const handler = nest.app
    .get(ExternalContextCreator)
    .create(
      consumer,
      isBound ? boundWithMetadata(callback, consumer) : callback,
      method,
      parameters,
      paramsFactory,
      undefined,
      undefined,
      { interceptors, guards: true, filters: false },
      type,
    );
  return handler(...args) as Promise<unknown>;
}

describe.each(['rabbitmq', 'http', 'rpc'])('a handler that another package calls in a context of type %s', (type) => {
  const handle = (method: keyof OrderConsumer, way: Way = {}): Promise<unknown> =>
    callAs(type, method, [{ id: '07', order: { id: '07' }, secret: 'secret' }], { parameters: PARAMETERS, ...way });

  it.each<[keyof OrderConsumer, unknown]>([
    ['byPart', ['07', 'order:07']],
    ['byPipe', 'order:7'],
    ['byFunction', 'order:07'],
  ])('makes its key from the arguments of the method (%s)', async (method, answer) => {
    expect(await handle(method)).toEqual(answer);
    expect(await handle(method, { interceptors: false })).toEqual(answer);
    expect(await handle(method, { isBound: true })).toEqual(answer);
  });

  it('makes its key from the raw arguments without parameter decorators', async () => {
    for (const interceptors of [true, false])
      expect(await callAs(type, 'byRaw', [{ id: '07' }, { fields: {} }], { interceptors })).toEqual(['07', 'order:07']);
  });

  it('throws an error with the code of a taken lock, without the key', async () => {
    const lock = await nest.locks.acquire('order:secret');
    const error: unknown = await rejection(handle('taken'));
    await lock.release();
    expect(withoutLeak(error, 'order')).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
  });
});

/** The arguments with which Nest calls a handler of each transport. */
it.each([
  { transport: 'rpc', args: [{ id: 7 }, { context: true }] },
  { transport: 'ws', args: [{ client: true }, { id: 7 }] },
  { transport: 'graphql', args: [undefined, { id: 7 }, { req: {} }, {}] },
])('a key function gets the data of a $transport call', async ({ transport, args }) => {
  expect(await callAs(transport, 'byContext', args)).toBe(`OrderConsumer.byContext:${transport}:7`);
});

describe.each(['http', 'job'])('a handler that a package calls in a context of type %s, without a server', (type) => {
  it('releases the lock when it returns a stream, because no response shows when the stream ends', async () => {
    await callAs(type, 'generator', []);
    await eventually(async () => (await nest.locks.inspect('generator')) === null);
  });

  it('is locked until the Node stream that it returned has ended', async () => {
    const stream = (await callAs(type, 'readable', [])) as Readable;
    expect(await nest.locks.inspect('readable')).not.toBeNull();
    stream.resume();
    await eventually(async () => (await nest.locks.inspect('readable')) === null);
  });
});
