import { createLock, IoredisAdapter } from 'redlock-universal';

/** The mode `lean` is the fastest, because a lock object then sends no PING before its first acquire. */
export function setup(client) {
  const adapter = new IoredisAdapter(client);
  return {
    async acquire(key, { ttl, wait, poll }) {
      const terms = { ttl, retryDelay: poll, retryAttempts: Math.ceil(wait / poll), performance: 'lean' };
      const lock = createLock({ adapter, key, ...terms });
      const handle = await lock.acquire();
      return () => lock.release(handle);
    },
  };
}
