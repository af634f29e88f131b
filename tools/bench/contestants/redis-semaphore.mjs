import { Mutex } from 'redis-semaphore';

/** Each call needs its own mutex object, because an object stands for one owner. */
export function setup(client) {
  return {
    async acquire(key, { ttl, wait, poll }) {
      const mutex = new Mutex(client, key, { lockTimeout: ttl, acquireTimeout: wait, retryInterval: poll });
      await mutex.acquire();
      return () => mutex.release();
    },
  };
}
