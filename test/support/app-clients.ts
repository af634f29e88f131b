import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { createClient } from 'redis';
import { createClient as createClient5 } from 'redis5';
import type { ClientFactory } from '../../lib/locks/stores/connection/client-factory.js';
import { clientsLike } from './clients-like.js';

/** For each client library, a factory that copies an app client's settings. The app client itself never connects. */
export const APP_CLIENTS: Record<string, (url: string) => ClientFactory> = {
  'ioredis 6': (url) => clientsLike(new Redis(url, { lazyConnect: true })),
  'ioredis 5': (url) => clientsLike(new Redis5(url, { lazyConnect: true })),
  'node-redis 6': (url) => clientsLike(createClient({ url })),
  'node-redis 5': (url) => clientsLike(createClient5({ url })),
};
