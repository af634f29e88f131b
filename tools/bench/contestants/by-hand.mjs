import { randomUUID } from 'node:crypto';

const COMPARE_AND_DELETE =
  "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end";

/** The least that a lock can cost if nobody waits for it. It has no renewal, deadline, fencing token or queue. */
export function setup(client) {
  client.defineCommand('compareAndDelete', { numberOfKeys: 1, lua: COMPARE_AND_DELETE });
  return {
    async acquire(key, { ttl }) {
      const token = randomUUID();
      if ((await client.set(key, token, 'PX', ttl, 'NX')) !== 'OK') throw new Error('taken');
      return () => client.compareAndDelete(key, token);
    },
  };
}
