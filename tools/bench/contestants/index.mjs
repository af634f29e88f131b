/**
 * What takes part, with the name for the tables. The module with the same name exports `setup(client, onCommand)`, which resolves with
 * `acquire(key, { ttl, wait, poll })`. That acquires the lock and resolves with a function that releases it. Times are in ms.
 */
export const CONTESTANTS = {
  ours: 'nestjs-redis-lock',
  redlock: 'redlock',
  'redlock-universal': 'redlock-universal',
  'redis-semaphore': 'redis-semaphore',
  verrou: '@verrou/core',
  'by-hand': '`SET NX PX` by hand',
  postgres: '`pg_advisory_lock()` of PostgreSQL',
};
