import { LockFactory } from '@verrou/core';
import { redisStore } from '@verrou/core/drivers/redis';

/** Each call needs its own lock object, because an object stands for one owner. */
export function setup(connection) {
  const locks = new LockFactory(redisStore({ connection }).factory());
  return {
    async acquire(key, { ttl, wait, poll }) {
      const lock = locks.createLock(key, ttl);
      if (!(await lock.acquire({ retry: { delay: poll, timeout: wait } }))) throw new Error('taken for too long');
      return () => lock.release();
    },
  };
}
