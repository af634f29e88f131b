/**
 * The contestants, ours first. The module with the same name exports
 *
 * - `imports({ url, wait })`: the imports of the app, or a promise of them. Callers wait for `wait` ms. 0: they try once
 * - `lock(key, { ttl, wait, skips, isObservable })`: the decorator. `skips`: the method does not run if the lock is taken.
 *   `isObservable`: the method returns an Observable. Ignores what the library does not support
 * - `lockById({ ttl, wait })`, if it plays in ../../overhead: the decorator, with the method's first argument in its key
 * - `lossOf`, if a method can be notified of a loss: `parameter()` decorates a parameter, and `signal(argument)` aborts
 *
 * All settings of a library have the values that suit it best here. `keyPrefix`: of the keys in Redis.
 */
export const CONTESTANTS = {
  ours: { package: 'nestjs-redis-lock', keyPrefix: 'lock:' },
  murlock: { package: 'murlock' },
  'redlock-universal': { package: 'nestjs-redlock-universal' },
  anchan828: { package: '@anchan828/nest-redlock' },
  'nestjs-redis': { package: '@nestjs-redis/lock' },
  'rnw-community': { package: '@rnw-community/nestjs-enterprise' },
};
