// A Nest app with one build of this package. It counts its own function calls and allocations.
import 'reflect-metadata';
import { Session } from 'node:inspector/promises';
import { getHeapStatistics } from 'node:v8';
import { Controller, Get, Module, Param } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { decorated } from '../decorate.mjs';
import { answer } from '../worker-process.mjs';
import { SCENES } from './scenes.mjs';

const [name, url, measure] = process.argv.slice(2);
const inspector = new Session();
// V8 only counts the calls of functions that it compiles from now on.
if (measure === 'calls') {
  inspector.connect();
  await inspector.post('Profiler.enable');
  await inspector.post('Profiler.startPreciseCoverage', { callCount: true });
}
const { RedisLockModule, RedisLockService, WithLock } = await import(name);

function route(path, ...decorators) {
  const type = decorated(async (id) => id, [Get(`${path}/:id`), ...decorators]);
  Param('id')(type.prototype, 'handle', 0);
  Controller()(type);
  return type;
}

class AppModule {}
Module({
  imports: [RedisLockModule.forRoot({ connection: url })],
  controllers: [
    route('plain'),
    route('by-argument', WithLock('order:{0}')),
    route('by-params', WithLock('order:{params.id}')),
  ],
})(AppModule);

const app = await NestFactory.create(AppModule, { logger: ['error'] });
app.getHttpServer().keepAliveTimeout = 0;
await app.listen(0, '127.0.0.1');
const locks = app.get(RedisLockService);

answer({
  url: () => app.getUrl(),

  async call({ scene, firstId, times }) {
    for (let id = firstId; id < firstId + times; id += 1) await SCENES[scene].call(locks, id);
  },

  bytes: () => getHeapStatistics().total_allocated_bytes,

  /** How often each function of the package was called since the last time that this was asked. */
  async calls() {
    const { result } = await inspector.post('Profiler.takePreciseCoverage');
    return result
      .filter((script) => script.url.includes(`/node_modules/${name}/`))
      .flatMap(({ url, functions }) =>
        functions.map(({ functionName, ranges: [{ count, startOffset }] }) => ({
          url,
          functionName,
          startOffset,
          count,
        })),
      );
  },
});
