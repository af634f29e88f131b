import type { Cluster, Redis } from 'ioredis';
import type { Cluster as Cluster5, Redis as Redis5 } from 'ioredis5';
import { cleanUp } from './clean-up.js';

/** Silences the client's `error` events, and disconnects the client after the test. */
export function useAppClient<T extends Redis | Cluster | Redis5 | Cluster5>(client: T): T {
  (client as Redis).on('error', () => undefined);
  cleanUp(() => client.disconnect());
  return client;
}
