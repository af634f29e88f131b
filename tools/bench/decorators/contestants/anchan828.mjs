import { createRequire } from 'node:module';
import { failFastClient, POLL, retries } from './polling.mjs';

// Node cannot load its ES modules, because their imports have no file extensions.
const { Redlock, RedlockModule } = createRequire(import.meta.url)('@anchan828/nest-redlock');

const POLLING = { retryDelay: POLL, retryJitter: 0 };

/** These settings are for renewals and releases. The decorator has its own for the wait. */
export const imports = async ({ url }) => [
  RedlockModule.register({
    isGlobal: true,
    clients: [await failFastClient(url)],
    settings: { ...POLLING, retryCount: 2 },
  }),
];

export const lock = (key, { ttl, wait }) => Redlock(key, ttl, { ...POLLING, retryCount: retries(wait) });

export const lockById = (options) => lock((_self, id) => `order:${id}`, options);
