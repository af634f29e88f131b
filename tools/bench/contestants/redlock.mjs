import Redlock from 'redlock';

/** The jitter is half of the delay, as by default. Without it, all waiters of a process would try at the same moment. */
export function setup(client) {
  const redlock = new Redlock([client]);
  return {
    async acquire(key, { ttl, wait, poll }) {
      const settings = { retryDelay: poll, retryJitter: poll / 2, retryCount: Math.ceil(wait / poll) };
      const lock = await redlock.acquire([key], ttl, settings);
      return () => lock.release();
    },
  };
}
