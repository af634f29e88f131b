/**
 * What takes part. The module with the same name exports `setup(client)`, which resolves with these functions:
 *
 * - `acquire(key, { ttl, wait, poll })` acquires the lock, and resolves with a function that releases it. Times are in ms.
 * - `withLock(key, terms, callback)` is optional. Without it, the worker acquires and releases around the callback.
 *
 * `poll` is the default polling interval of the version in package.json.
 */
export const CONTESTANTS = {
  ours: { title: 'nestjs-redis-lock' },
  redlock: { title: 'redlock', poll: 200 },
  'redlock-universal': { title: 'redlock-universal', poll: 100 },
  'redis-semaphore': { title: 'redis-semaphore', poll: 10 },
  verrou: { title: '@verrou/core', poll: 250 },
  'by-hand': { title: '`SET NX PX` by hand' },
};

export const LIBRARIES = Object.keys(CONTESTANTS).filter((name) => CONTESTANTS[name].poll !== undefined);
