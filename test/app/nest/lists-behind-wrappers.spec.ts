import { expect, it } from '@jest/globals';
import { Body, Controller, Post } from '@nestjs/common';
import { ExpressAdapter } from '@nestjs/platform-express';
import { WithLock } from 'nestjs-redis-lock';
import { applyDecorators } from '../../support/apply-decorators.js';
import { startHttpApp } from '../../support/http-app.js';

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

it.each(['above', 'below'])("refuses a client's list in a key, with a wrapper %s the lock", async (place) => {
  @Controller()
  class Orders {
    async pay(@Body() _order: object): Promise<void> {}
  }
  const lock = WithLock('order:{0.id}') as MethodDecorator;
  applyDecorators(Orders.prototype, 'pay', [Post(), ...(place === 'above' ? [wrap, lock] : [lock, wrap])]);
  const { url } = await startHttpApp({ adapter: () => new ExpressAdapter(), controllers: [Orders] });

  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify({ id: [7, 7] }) });
  expect(response.status).toBe(400);
});
