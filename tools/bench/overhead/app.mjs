// A Nest app whose routes take the same lock in several ways. It measures its CPU time.
import 'reflect-metadata';
import { Controller, Get, Module, Param, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { decorated } from '../decorate.mjs';
import { answer } from '../worker-process.mjs';

const [connection] = process.argv.slice(2);
const byHand = () => (id) => locks.withLock(`order:${id}`, () => id);
const idle = { intercept: (_, next) => next.handle() };

function route(way, method, ...decorators) {
  const type = decorated(method, [Get(`${way}/:id`), ...decorators]);
  Param('id')(type.prototype, 'handle', 0);
  Controller()(type);
  return type;
}

class AppModule {}
Module({
  imports: [RedisLockModule.forRoot({ connection })],
  controllers: [
    route('withLock', byHand()),
    route('withLock-and-interceptor', byHand(), UseInterceptors(idle)),
    route('decorator', async (id) => id, WithLock('order:{params.id}')),
  ],
})(AppModule);

const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'] });
const locks = app.get(RedisLockService);
await app.listen(0, '127.0.0.1');

answer({
  url: () => app.getUrl(),
  /** The CPU time of this process, in µs. */
  cpu() {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
});
