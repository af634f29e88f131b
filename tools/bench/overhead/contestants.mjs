import { Redis } from 'ioredis';
import { setup as setupByHand } from '../contestants/by-hand.mjs';

/** Resolves with the `imports()` and `lockById()` of a contestant. An app loads no library but its own. */
export async function load(name) {
  if (name === 'by-hand') return byHand();
  if (name.startsWith('nestjs-redis-lock-before')) return earlierBuild(name);
  return import(`../decorators/contestants/${name}.mjs`);
}

/** `SET NX PX` before the method, and a script that compares and deletes after it. */
function byHand() {
  let acquire;
  return {
    imports({ url }) {
      acquire = setupByHand(new Redis(url)).acquire;
      return [];
    },
    lockById:
      (options) =>
      (_target, _name, { value: method }) => ({
        async value(id) {
          const release = await acquire(`order:${id}`, options);
          try {
            return await method(id);
          } finally {
            await release();
          }
        },
      }),
  };
}

/** A build of this package that `--before` names. */
async function earlierBuild(name) {
  const { RedisLockModule, WithLock } = await import(name);
  return {
    imports: ({ url }) => [RedisLockModule.forRoot({ connection: url })],
    lockById: (options) => WithLock('order:{0}', options),
  };
}
