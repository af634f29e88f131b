// Starts apps in which one copy of the package decorates a class, and another one provides the module: node two-copies.mjs esm|cjs
import 'reflect-metadata';
import assert from 'node:assert';
import { createRequire } from 'node:module';
import { Controller, Get, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';

const require = createRequire(import.meta.url);
const dist = './node_modules/nestjs-redis-lock/dist';
const esm = await import(`${dist}/esm/index.js`);
const cjs = require(`${dist}/cjs/index.js`);
const [, , first] = process.argv;
const [decorating, other] = first === 'esm' ? [esm, cjs] : [cjs, esm];
const settings = {
  connection: process.env.REDIS_URL,
  keyPrefix: `copies-${process.pid}:`,
  // On a busy machine, it may take longer than the default to connect.
  defaults: { backendWait: 60_000 },
};

/** Calls a method locked by the `decorating` copy of the package, in an app whose modules come from `serving`. */
async function order(serving, isMadeByNest) {
  class Orders {
    async order() {
      return 'ordered';
    }
  }
  const method = Object.getOwnPropertyDescriptor(Orders.prototype, 'order');
  const locked = decorating.WithLock('order')(Orders.prototype, 'order', method) ?? method;
  Object.defineProperty(Orders.prototype, 'order', Get()(Orders.prototype, 'order', locked) ?? locked);
  Controller()(Orders);
  class AppModule {}
  const orders = isMadeByNest
    ? { controllers: [Orders] }
    : { providers: [{ provide: Orders, useFactory: () => new Orders() }] };
  Module({ imports: serving.map((copy) => copy.RedisLockModule.forRoot(settings)), ...orders })(AppModule);
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  return app
    .get(Orders)
    .order()
    .finally(() => app.close());
}

// The method must never run without its lock.
await assert.rejects(order([other], true), /Nest can't resolve dependencies of the Orders/u);
await assert.rejects(order([other], false), /npm ls nestjs-redis-lock shows one copy/u);
assert.strictEqual(await order([other, decorating], true), 'ordered');
