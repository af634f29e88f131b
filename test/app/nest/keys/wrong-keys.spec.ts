import { describe, expect, it } from '@jest/globals';
import {
  Body,
  Controller,
  createParamDecorator,
  Headers,
  Injectable,
  Param,
  Post,
  Query,
  Req,
  type Type,
} from '@nestjs/common';
import { ExpressAdapter } from '@nestjs/platform-express';
import { lockKey, LockKeyError, RedisLockService, WithLock, type LockKey } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';

/** Stands in for the user that an app's guard puts on the request. */
const User = createParamDecorator(() => ({ id: 1 }));

/** Creates a controller whose method has these parameter decorators, and is locked with `key` if there is one. */
function orders(key: LockKey | undefined, parameters: readonly ParameterDecorator[] = [], work = async () => {}): Type {
  class Orders {
    async pay(..._args: unknown[]): Promise<void> {
      await work();
    }
  }
  parameters.forEach((decorate, index) => decorate(Orders.prototype, 'pay', index));
  const lock = key === undefined ? [] : [WithLock(key) as MethodDecorator];
  applyDecorators(Orders.prototype, 'pay', [Post('orders/:id'), ...lock]);
  Controller()(Orders);
  return Orders;
}

/** Each case is named after the value that its key needs. It lists the key, and then the parameter decorators. */
type Cases = Readonly<Record<string, readonly [key: LockKey, ...parameters: ParameterDecorator[]]>>;

const MISSING = undefined as unknown as string;

describe.each(PLATFORMS)('a request whose key cannot be made, on $platform', ({ adapter }) => {
  let http: HttpApp;

  const send = async (): Promise<unknown> => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${http.url}/orders/7`, { method: 'POST', body: '{"amount":5,"item":{}}', headers });
    return [response.status, ((await response.json()) as { code: string }).code];
  };

  const BUGS: Cases = {
    'a route parameter': ['{params.idd}'],
    'a route parameter in an argument': ['{0}', Param('idd')],
    'a field of all route parameters': ['{0.idd}', Param()],
    'an argument without a decorator': ['{0}'],
    'an argument that the method does not have': ['{1}', Param('id')],
    'a whole body': ['{0}', Body()],
    'a value of the app': ['{user.id}'],
    'a field of such a value': ['{0.idd}', User()],
    'a route parameter in a function': [({ params }) => lockKey`order:${params.idd}`],
    'a route parameter in a template literal': [({ request }) => `order:${request.params.idd}`],
    'an argument in a function': [({ args: [id] }) => lockKey`order:${id}`, Param('idd')],
    'a route parameter as a key': [({ params }) => params.idd],
    'a missing value that no client sends': [() => lockKey`order:${MISSING}`],
    'a number as a key': [() => 7 as unknown as string],
    'nothing as a key': [() => MISSING],
    'a number from the client as a key': [({ body }) => body.amount],
    'a promise as a key': [() => Promise.reject(new Error('never seen')) as never],
  };

  it.each(Object.entries(BUGS))(
    'is a bug in the app, which the log names, if it uses %s',
    async (_, [key, ...parameters]) => {
      http = await startHttpApp({ adapter, controllers: [orders(key, parameters)] });
      expect([await send(), await send()]).toEqual([
        [500, 'LOCK_KEY'],
        [500, 'LOCK_KEY'],
      ]);
      expect(http.log.at('warn')).toEqual([expect.stringMatching(/Orders\.pay .* Check its @WithLock\(\) key/)]);
      expect(http.log.at('error')).toHaveLength(2);
    },
  );

  const MISTAKES: Cases = {
    'a field of the body': ['{body.customer}'],
    'a field of the body in an argument': ['{0}', Body('customer')],
    'a field of the body by its name': ['{0.customer}', Body()],
    'an object': ['{0.item}', Body()],
    'a part of the query': ['{0}', Query('customer')],
    'a header': ['{0}', Headers('x-customer')],
    'a field of the request': ['{0.body.customer}', Req()],
    'a field of the body in a function': [({ body }) => lockKey`customer:${body.customer}`],
    'a header in a template literal': [({ headers }) => `customer:${headers['x-customer']}`],
    'a header as a key': [({ headers }) => headers['x-customer']],
    'an argument in a function': [({ args: [dto] }) => lockKey`customer:${dto.customer}`, Body()],
    'a value for which the key function throws': [
      () => {
        throw new LockKeyError('Pass a customer.');
      },
    ],
  };

  it.each(Object.entries(MISTAKES))('is a mistake of the client if it lacks %s', async (_, [key, ...parameters]) => {
    http = await startHttpApp({ adapter, controllers: [orders(key, parameters)] });
    expect([await send(), await send()]).toEqual([
      [400, 'LOCK_KEY'],
      [400, 'LOCK_KEY'],
    ]);
    expect(http.log.at('warn')).toEqual([expect.stringContaining('Orders.pay')]);
    expect(http.log.at('error')).toEqual([]);
  });

  it('is a bug in the app if the key belongs to a method of a provider', async () => {
    @Injectable()
    class Customers {
      @WithLock('customer:{0.customerId}')
      async note(_order: any): Promise<void> {}
    }
    const customers = new Customers();
    const controller = orders(undefined, [], () => customers.note({ customer: 7 }));
    http = await startHttpApp({ adapter, controllers: [controller], providers: [Customers] });
    expect(await send()).toEqual([500, 'LOCK_KEY']);
    expect(http.log.at('warn')).toEqual([expect.stringContaining('Customers.note')]);
    expect(http.log.at('error')).toEqual([expect.stringContaining('{0.customerId} in the key of Customers.note')]);
  });

  it('is a bug in the app if its own code makes the key, unless it says that the client is wrong', async () => {
    const id: unknown = undefined;
    const ways = [
      () => http.app.get(RedisLockService).acquire(`order:${id}`),
      () => http.app.get(RedisLockService).acquire(lockKey`order:${id as string}`),
      () => Promise.reject(new LockKeyError('Pass an order.')),
    ];
    http = await startHttpApp({
      adapter,
      controllers: [orders(undefined, [], async () => void (await ways.shift()?.()))],
    });
    expect([await send(), await send(), await send()]).toEqual([500, 500, 400].map((status) => [status, 'LOCK_KEY']));
    expect(http.log.at('error')).toHaveLength(2);
  });
});

/** Replaces the method by a function of another name, and copies its metadata. */
const wrap: MethodDecorator = (_target, _key, descriptor) => {
  const original = descriptor.value as (...args: unknown[]) => unknown;
  function wrapper(this: unknown, ...args: unknown[]): unknown {
    return original.apply(this, args);
  }
  for (const key of Reflect.getMetadataKeys(original) as unknown[])
    Reflect.defineMetadata(key, Reflect.getMetadata(key, original), wrapper);
  return { ...descriptor, value: wrapper as never };
};

it.each(['above', 'below'])("refuses a client's nested list in a key, with a wrapper %s the lock", async (place) => {
  @Controller()
  class Orders {
    async pay(@Body() _order: object): Promise<void> {}
  }
  const lock = WithLock('order:{0.id}') as MethodDecorator;
  applyDecorators(Orders.prototype, 'pay', [Post(), ...(place === 'above' ? [wrap, lock] : [lock, wrap])]);
  const { url } = await startHttpApp({ adapter: () => new ExpressAdapter(), controllers: [Orders] });

  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify({ id: [7, [7]] }) });
  expect(response.status).toBe(400);
});
