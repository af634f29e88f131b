// A handler calls itself for another key, after an attempt that never reached it. Nest 11 passes the async context of
// that attempt on to the retry, unlike Nest 12.9, on which the specs run.
import 'reflect-metadata';
import assert from 'node:assert';
import { Controller, Get, Param, UseInterceptors } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { retry } from 'rxjs';

let pipeRuns = 0;
const failingOnce = {
  transform(id) {
    pipeRuns += 1;
    if (pipeRuns === 1) throw new Error('The database is busy.');
    return id;
  },
};
const retrying = { intercept: (_, next) => next.handle().pipe(retry(1)) };

class Folders {
  async touch(id) {
    const above = id === 'root' ? [] : await this.touch('root');
    return [app.get(RedisLockService).current()?.key, ...above];
  }
}
const method = Object.getOwnPropertyDescriptor(Folders.prototype, 'touch');
Param('id', failingOnce)(Folders.prototype, 'touch', 0);
for (const decorate of [WithLock('folder:{0}'), Get(':id')]) decorate(Folders.prototype, 'touch', method);
for (const decorate of [UseInterceptors(retrying), Controller()]) decorate(Folders);

const imports = [RedisLockTestingModule.forRoot()];
const module = await Test.createTestingModule({ imports, controllers: [Folders] }).compile();
const app = module.createNestApplication();
await app.listen(0, '127.0.0.1');

const response = await fetch(`${await app.getUrl()}/7`);
assert.deepStrictEqual([await response.json(), pipeRuns], [['folder:7', 'folder:root'], 2]);
await app.close();
