const keysOf = (id, count) => Array.from({ length: count }, (_, index) => `item:${id * count + index}`);
const withKeys = (count) => (locks, id) => locks.withLock(keysOf(id, count), () => id);

/**
 * What is counted. A scene is a request to a `route` of app.mjs, or a `call` of the service. Each run of a scene has new
 * keys, and a scene with a `size` runs that many times less often.
 */
export const SCENES = {
  plain: { title: 'A route without a lock', route: 'plain' },
  route: { title: 'A route with `{0}`', route: 'by-argument' },
  params: { title: 'A route with `{params.id}`', route: 'by-params' },
  service: { title: '`withLock()`', call: (locks, id) => locks.withLock(`item:${id}`, () => id) },
  'keys-2': { title: '`withLock()`, 2 keys', call: withKeys(2), size: 2 },
  'keys-20': { title: '`withLock()`, 20 keys', call: withKeys(20), size: 20 },
};
