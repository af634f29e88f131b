/*
 * Keeps `clear()` on the app's caches from deleting the locks. No cache package is imported.
 *
 * A store of @keyv/redis gets the clients that it clears from its public `getMasterNodes()`. This file wraps that method
 * on each store, so that the clients spare the lock module's keys. Addresses are not compared first, because one server
 * can have several names. Source: @keyv/redis 4.1 to 6.2.
 */
import type { ModulesContainer } from '@nestjs/core';
import { printValue } from '../../errors/print-value.js';
import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { IF_LOCKS_MOVE } from '../../errors/remedies.js';
import { toNodeRedisEndpoint } from '../../options/connection/node-redis-option.js';
import { sharesDatabase } from '../../options/connection/same-server.js';
import type { ResolvedOptions } from '../../options/module-options.js';
import { findMethod, inheritsMembers, instancesOf } from '../reflection/discovery.js';
import { replacementOf, type ApplyTrap } from '../reflection/replacement.js';
import { AppLifecycle } from './app-lifecycle.js';
import { sparingClient, type CacheClient, type SparedKeys } from './sparing-client.js';

/** A store of @keyv/redis. */
interface CacheStore {
  readonly client: object;
  readonly namespace: string | undefined;
  readonly noNamespaceAffectsAll: boolean;
  readonly keyPrefixSeparator?: string;
  /** Replaces `keyPrefixSeparator` in version 6. */
  readonly namespaceSeparator?: string;
}

/** The `Keyv` around a store. It turns entries into the strings that Redis stores. */
interface Keyv {
  serializeData?(entry: { value: string }): Promise<unknown>;
  /** Replaces `serializeData()` in version 6. */
  encode?(entry: { value: string }): Promise<unknown>;
}

interface Cache {
  readonly store: CacheStore;
  readonly keyv: Keyv | undefined;
}

/** A store can be found in the options of `CacheModule` before Nest has created its `Keyv`. */
const keyvsByStore = new WeakMap<CacheStore, Keyv>();

/** Protects the keys of one lock module. Stops the app's start if a cache would delete them and cannot be wrapped. */
export function protectFromCaches(modules: ModulesContainer, options: ResolvedOptions): void {
  if (options.endpoint.kind === 'memory') return;

  const wrapped = new Set<CacheStore>();
  const wrapNewStores = (): void => {
    for (const { store, keyv } of cachesOf(modules)) {
      if (keyv !== undefined) keyvsByStore.set(store, keyv);
      if (!wrapped.has(store) && tryWrap(store, options)) wrapped.add(store);
    }
  };

  // Nest calls no hooks of a lazily loaded lock module, but the app's caches already exist then.
  wrapNewStores();

  // Apps clear their cache in `onModuleInit()`, while other replicas hold locks. Any module may be the first to run.
  let hasRun = false;
  const onModuleInit = (): void => {
    if (!hasRun) wrapNewStores();
    hasRun = true;
  };
  const provider = { provide: Symbol('nestjs-redis-lock:caches'), useValue: { onModuleInit } };
  for (const module of modules.values()) module.addProvider({ ...provider });

  // The app's own hooks may have added a store.
  const app = AppLifecycle.of(modules);
  app.start.whenStarted(() => {
    wrapNewStores();
    const unwrapped = cachesOf(modules).filter(({ store }) => !wrapped.has(store));
    app.closeOnError(() => unwrapped.forEach(({ store }) => assertHarmless(store, options)));
  });
}

function cachesOf(modules: ModulesContainer): Cache[] {
  return [...instancesOf(modules)].flatMap((instance) => {
    try {
      // A cache of cache-manager, such as `CACHE_MANAGER`, is a plain object with a list of stores.
      const stores: unknown = Reflect.getOwnPropertyDescriptor(instance, 'stores')?.value;
      return Array.isArray(stores) ? stores.flatMap((each) => cachesIn(each)) : cachesIn(instance);
    } catch {
      // The provider is a mock or a Proxy that throws. That must not stop the app.
      return [];
    }
  });
}

/** A `Cacheable` wraps up to two `Keyv` objects, and each `Keyv` wraps a store. */
function cachesIn(value: unknown, keyv?: Keyv): Cache[] {
  const cache = value as Readonly<Record<string, unknown>>;
  if (inheritsMembers(value, ['primary', 'secondary'])) {
    return [...cachesIn(cache.primary), ...cachesIn(cache.secondary)];
  }
  if (inheritsMembers(value, ['store', 'namespace', 'clear'])) return cachesIn(cache.store, keyv ?? (value as Keyv));
  return inheritsMembers(value, ['client', 'noNamespaceAffectsAll']) ? [{ store: value as CacheStore, keyv }] : [];
}

/** Each lock module adds its own wrapper, around those of the others. */
function tryWrap(store: CacheStore, options: ResolvedOptions): boolean {
  const getMasterNodes = findMethod(store, 'getMasterNodes');
  if (getMasterNodes === undefined) return false;

  const apply: ApplyTrap = async (method, self, args) => {
    const clients = (await method.apply(self, args)) as CacheClient[] | undefined;
    const spared: SparedKeys = {
      clientPrefixes: serversOf(options).map((server) => server.read().keyPrefix ?? ''),
      prefix: options.keyPrefix,
      isCacheJson: await writesJson(keyvsByStore.get(store)),
    };
    // A mocked method may return nothing.
    return clients?.map((client) => sparingClient(client, spared));
  };
  const value = replacementOf(getMasterNodes, { apply });
  return Reflect.defineProperty(store, 'getMasterNodes', { value, writable: true, configurable: true });
}

/** Keyv stores JSON objects by default. A serializer, compression or encryption can change that. */
async function writesJson(keyv: Keyv | undefined): Promise<boolean> {
  try {
    const entry = { value: 'sample' };
    const stored = await (keyv?.encode?.(entry) ?? keyv?.serializeData?.(entry));
    return typeof stored === 'string' && stored.startsWith('{');
  } catch {
    // The app's serializer only accepts the app's own values.
    return false;
  }
}

function serversOf({ endpoint }: ResolvedOptions) {
  if (endpoint.kind === 'memory') return [];
  return endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
}

/** @throws {RedisLockOptionsError} when the `clear()` of this store, which is not wrapped, would delete the locks. */
function assertHarmless(store: CacheStore, options: ResolvedOptions): void {
  if (!clearsLocks(store, options)) return;

  const message =
    `Clearing the app's @keyv/redis cache would delete the locks under ${printValue(options.keyPrefix)}, ` +
    'because the store is frozen or has no getMasterNodes() to wrap. ' +
    'Use an unmodified store of @keyv/redis 4.6 to 6.2, or give the cache or the locks another database. ' +
    'A cache starts empty in a new database, so leave it in place if it holds sessions or revoked tokens. ' +
    `${IF_LOCKS_MOVE}.`;
  throw new RedisLockOptionsError({ option: '@keyv/redis', message });
}

function clearsLocks(store: CacheStore, options: ResolvedOptions): boolean {
  try {
    const cache = toNodeRedisEndpoint(store.client);
    return serversOf(options)
      .filter((server) => cache !== undefined && sharesDatabase(server, cache))
      .some((server) => clearsPrefix(store, (server.read().keyPrefix ?? '') + options.keyPrefix));
  } catch {
    // The store is a mock, or its client hides its options. That must not stop the app.
    return false;
  }
}

/** True if the store's `clear()` deletes keys with this prefix. */
function clearsPrefix(store: CacheStore, prefix: string): boolean {
  const separator = store.namespaceSeparator ?? store.keyPrefixSeparator ?? '::';
  if (store.namespace) return prefix.startsWith(store.namespace + separator);
  return store.noNamespaceAffectsAll || !prefix.includes(separator);
}
