// Checks that a stack trace leads to a line of the package that people can read.
import 'reflect-metadata';
import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Test } from '@nestjs/testing';

const load = (entry) => createRequire(import.meta.url)(`./node_modules/nestjs-redis-lock/dist/cjs/${entry}.js`);
const modules = { ...(await import('nestjs-redis-lock')), ...(await import('nestjs-redis-lock/testing')) };

for (const { WithLock, RedisLockTestingModule } of [modules, { ...load('index'), ...load('testing/index') }]) {
  class Orders {
    pay(id) {
      return this.pay(id);
    }
  }
  const method = Object.getOwnPropertyDescriptor(Orders.prototype, 'pay');
  Object.defineProperty(Orders.prototype, 'pay', WithLock('order:{0}')(Orders.prototype, 'pay', method));
  const imports = [RedisLockTestingModule.forRoot()];
  const module = await Test.createTestingModule({ imports, providers: [Orders] }).compile();
  const orders = module.get(Orders);

  const reentry = await framesOf(orders.pay(7));
  assert.match(reentry[0], /^engine\.js: .*new [\w.]*LockReentryError\(/u);

  const wrongKey = await framesOf(orders.pay());
  assert.match(wrongKey[0], /^with-lock\.js: .*new [\w.]*LockKeyError\(/u);
  await module.close();
}

/** The name of the file and the line of code, for each frame of the error. */
async function framesOf(failing) {
  const { stack } = await failing.catch((error) => error);
  return [...stack.matchAll(/^ +at (?:.* \(|async )?(?:file:\/\/)?(\/.+\/(.+)):(\d+):\d+\)?$/gmu)].map(
    ([, path, name, line]) => `${name}: ${readFileSync(path, 'utf8').split('\n')[line - 1].trim()}`,
  );
}
