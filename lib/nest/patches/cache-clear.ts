// Warns if calling `clear()` on the app's cache would also delete the locks. The check only reads options: it imports
// no cache package and sends no Redis command.
import type { ModulesContainer } from '@nestjs/core';
import { toNodeRedisEndpoint } from '../../options/connection/node-redis-option.js';
import { sharesDatabase } from '../../options/connection/same-server.js';
import type { ResolvedOptions } from '../../options/module-options.js';
import { inheritsMembers, instancesOf } from '../reflection/discovery.js';

/** A store of @keyv/redis. */
interface CacheStore {
  readonly client: object;
  readonly namespace: string | undefined;
  readonly noNamespaceAffectsAll: boolean;
  readonly keyPrefixSeparator?: string;
  /** Replaces `keyPrefixSeparator` in version 6. */
  readonly namespaceSeparator?: string;
}

export function protectFromCaches(modules: ModulesContainer, { endpoint, keyPrefix }: ResolvedOptions): void {
  if (endpoint.kind === 'memory') return;

  try {
    const stores = cacheStoresOf(modules);
    const isAtRisk = (endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint]).some((server) =>
      stores
        .filter((store) => clearsPrefix(store, (server.read().keyPrefix ?? '') + keyPrefix))
        .flatMap(({ client }) => toNodeRedisEndpoint(client) ?? [])
        .some((cache) => sharesDatabase(server, cache)),
    );
    if (isAtRisk) return;
  } catch {
    // The cache is a mock, or its client hides its options. That must not stop the app.
  }
}

function cacheStoresOf(modules: ModulesContainer): CacheStore[] {
  const managed = [...modules.values()].flatMap(
    ({ providers }) => (providers.get('CACHE_MANAGER')?.instance as { readonly stores?: unknown } | null)?.stores,
  );
  return [...managed, ...instancesOf(modules)].flatMap(storesIn);
}

/** Finds the Redis stores in a cache. A `Cacheable` wraps up to two `Keyv` objects, and each `Keyv` wraps a store. */
function storesIn(value: unknown): CacheStore[] {
  const cache = value as Readonly<Record<string, unknown>>;
  if (inheritsMembers(value, ['primary', 'secondary'])) return [cache.primary, cache.secondary].flatMap(storesIn);
  if (inheritsMembers(value, ['store', 'namespace', 'clear'])) return storesIn(cache.store);
  return inheritsMembers(value, ['client', 'noNamespaceAffectsAll']) ? [value as CacheStore] : [];
}

/** True if the store's `clear()` deletes keys with this prefix. Source: @keyv/redis 4.6, 5.1 and 6.2. */
function clearsPrefix(store: CacheStore, prefix: string): boolean {
  const separator = store.namespaceSeparator ?? store.keyPrefixSeparator ?? '::';
  if (store.namespace) return prefix.startsWith(store.namespace + separator);
  return store.noNamespaceAffectsAll || !prefix.includes(separator);
}
