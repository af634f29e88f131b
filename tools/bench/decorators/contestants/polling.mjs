import { Redis } from 'ioredis';

/** The polling interval in ms. */
export const POLL = 50;

/** How many more attempts take `wait` ms. */
export const retries = (wait) => Math.ceil(wait / POLL);

/** Commands fail at once if Redis is down. By default, they would wait for over a minute. */
export async function failFastClient(url) {
  const client = new Redis(url, {
    lazyConnect: true,
    enableOfflineQueue: false,
    maxRetriesPerRequest: 0,
    retryStrategy: () => 100,
  });
  client.on('error', () => undefined); // Commands fail too.
  await client.connect();
  return client;
}
