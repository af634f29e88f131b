import { Redis } from 'ioredis';
import type { Status } from './status.js';

/** Reports whether the Redis that `REDIS_URL` names responds. Returns a function that stops the checks. */
export function watchRedis(url: string, status: Status): () => void {
  const client = new Redis(url, { commandTimeout: 1_000 });
  client.on('error', () => undefined); // The status reports an outage once; the client would report each retry.
  const onFailure = (): void => {
    if (client.status !== 'end') status.set('silent');
  };
  const pingTimer = setInterval(() => void client.ping().then(() => status.set('up'), onFailure), 250);
  return () => {
    clearInterval(pingTimer);
    client.disconnect();
  };
}
