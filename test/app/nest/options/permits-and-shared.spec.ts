import { expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { WithLock, type LockOptions } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { startContext } from '../../../support/nest-context.js';
import { rejection } from '../../../support/watch.js';

@Injectable()
class Prices {
  @WithLock('prices', { shared: true })
  async read(): Promise<void> {}
}

/** `lock-options.spec.ts` has more wrong values. */
it.each<[key: string | string[], options: LockOptions, message: RegExp]>([
  ['a', { shared: true, permits: 3 }, /"permits" is 3: leave it out with shared: true/u],
  ['a', { shared: true, minHold: 1_000 }, /"shared" is true: pass minHold: 0 with it/u],
  [['a', 'b'], { permits: 2 }, /"permits" is 2: pass a single key/u],
  [['a', 'b'], { shared: true }, /"shared" is true: pass a single key/u],
])('%j is refused with %j, at decoration and in each call', async (key, options, message) => {
  class Shop {
    async order(): Promise<void> {}
  }
  const decorator = WithLock(key, options) as MethodDecorator;
  expect(() => applyDecorators(Shop.prototype, 'order', [decorator])).toThrow(message);
  const { locks } = await startContext({ lock: { connection: 'memory:' } });
  expect((await rejection(locks.acquire(key, options))).message).toMatch(message);
});

it.each([
  ['independent servers', { connection: [1, 2, 3].map((port) => `redis://127.0.0.1:${port}`) }, 'leave it out'],
  ['a default minHold', { connection: 'memory:', defaults: { minHold: 1_000 } }, 'pass minHold: 0 with it'],
])('a shared lock is refused with %s', async (_, lock, remedy) => {
  const { app } = await startContext({ lock: { shutdownGrace: 0, ...lock }, providers: [Prices] });
  expect(await rejection(app.get(Prices).read())).toMatchObject({
    code: 'LOCK_OPTIONS',
    message: expect.stringContaining(`Option "shared" is true: ${remedy}`),
  });
});

it.each<LockOptions>([{ permits: 3 }, { shared: true }])('%j cannot be a default of the module', async (defaults) => {
  const error = await rejection(startContext({ lock: { connection: 'memory:', defaults } }));
  expect(error.message).toMatch(/: pass it to calls and decorators, because as a default it would let/u);
});
