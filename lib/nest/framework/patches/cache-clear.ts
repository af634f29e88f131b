/*
 * Keeps `clear()` on the app's caches from deleting the locks. No cache package is imported.
 *
 * When a Keyv store clears the cache, it gets its Redis clients from one method. This file wraps that method on each
 * store, so that it returns clients that skip the lock module's keys (see sparing-client.ts). Every store is wrapped,
 * even if its address differs from the lock module's, because one server can have several names.
 *
 * Sources: @keyv/redis 4.1 to 6.3, and @keyv/valkey 6.1 and 6.3. Version 1 of @keyv/valkey only clears its own keys.
 */
import type { ModulesContainer } from '@nestjs/core';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { IF_LOCKS_MOVE } from '../../../api/errors/remedies.js';
import { endpointOf } from '../../../locks/options/connection/connection-option.js';
import { sharesDatabase } from '../../../locks/options/connection/same-server.js';
import type { ResolvedOptions } from '../../../locks/options/module-options.js';
import { findMethod, inheritsMembers, instancesOf } from '../reflection/discovery.js';
import { replacementOf, type ApplyTrap } from '../reflection/replacement.js';
import { isThenable } from '../reflection/thenable.js';
import { AppLifecycle } from './app-lifecycle.js';
import { sparingClient, type CacheClient, type SparedKeys } from './sparing-client.js';

/** A store of @keyv/redis or @keyv/valkey. */
interface CacheStore {
  readonly client: object;
  readonly namespace: string | undefined;
  readonly noNamespaceAffectsAll?: boolean;
  readonly useSets?: boolean;
  readonly keyPrefixSeparator?: string;
  /** Replaces `keyPrefixSeparator` in version 6. */
  readonly namespaceSeparator?: string;
}

/** Describes the stores of one cache package. */
interface StoreKind {
  readonly name: string;
  readonly versions: string;
  /** A property that only this package's stores have, by which they are recognised. */
  readonly mark: keyof CacheStore;
  /** The method that returns the clients to clear, or a promise for them. */
  readonly clientsMethod: string;
  /** True if the store's `clear()` deletes keys with this prefix. */
  clears(store: CacheStore, prefix: string, separator: string): boolean;
}

const KINDS: readonly StoreKind[] = [
  {
    name: '@keyv/redis',
    versions: '4.6 to 6.3',
    mark: 'noNamespaceAffectsAll',
    clientsMethod: 'getMasterNodes',
    clears: ({ namespace, noNamespaceAffectsAll = false }, prefix, separator) =>
      namespace ? prefix.startsWith(namespace + separator) : noNamespaceAffectsAll || !prefix.includes(separator),
  },
  {
    name: '@keyv/valkey',
    versions: '6.1 to 6.3',
    mark: 'useSets',
    clientsMethod: 'getNodes',
    clears: ({ namespace, useSets = false }, prefix, separator) =>
      !useSets && (!namespace || prefix.startsWith(`namespace:${namespace}${separator}`)),
  },
];

/** The `Keyv` around a store. It turns entries into the strings that Redis stores. */
interface Keyv {
  serializeData?(entry: { value: string }): Promise<unknown>;
  /** Replaces `serializeData()` in version 6. */
  encode?(entry: { value: string }): Promise<unknown>;
}

interface Cache {
  readonly store: CacheStore;
  readonly kind: StoreKind;
  readonly keyv: Keyv | undefined;
}

/**
 * The `Keyv` around each store. It is filled in separately, because a store can be found and wrapped before Nest has
 * created its `Keyv`, for example in the options of `CacheModule`.
 */
const keyvsByStore = new WeakMap<CacheStore, Keyv>();

/**
 * Keeps the app's caches from deleting one lock module's keys. Fails the app's startup if a cache would delete them,
 * and its store cannot be wrapped.
 */
export function protectFromCaches(modules: ModulesContainer, options: ResolvedOptions): void {
  if (options.endpoint.kind === 'memory') return;

  const wrapped = new Set<CacheStore>();
  const wrapNewStores = (): void => {
    for (const cache of cachesOf(modules)) {
      const { store, keyv } = cache;
      if (keyv !== undefined) keyvsByStore.set(store, keyv);
      if (!wrapped.has(store) && tryWrap(cache, options)) wrapped.add(store);
    }
  };

  // Wrap the existing stores now. If the lock module is loaded lazily, Nest never calls the hooks below, but the app's
  // caches already exist.
  wrapNewStores();

  // An app may clear its cache in `onModuleInit()`, while other replicas hold locks. So the stores must be wrapped
  // before any such hook runs. Any module may be initialized first, so each one gets this hook.
  let hasRun = false;
  const onModuleInit = (): void => {
    if (!hasRun) wrapNewStores();
    hasRun = true;
  };
  const provider = { provide: Symbol('nestjs-redis-lock:caches'), useValue: { onModuleInit } };
  for (const module of modules.values()) module.addProvider({ ...provider });

  // Search once more after startup, because the app's own lifecycle hooks may have added a store.
  const app = AppLifecycle.of(modules);
  app.start.whenStarted(() => {
    wrapNewStores();
    const unwrapped = cachesOf(modules).filter(({ store }) => !wrapped.has(store));
    app.closeOnError(() => unwrapped.forEach((cache) => assertHarmless(cache, options)));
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

  const kind = KINDS.find(({ mark }) => inheritsMembers(value, ['client', mark]));
  return kind === undefined ? [] : [{ store: value as CacheStore, kind, keyv }];
}

/**
 * Makes the store's `clear()` skip this lock module's keys, and returns false if that is impossible. With several lock
 * modules, each one wraps the store's method again.
 */
function tryWrap({ store, kind }: Cache, options: ResolvedOptions): boolean {
  const getClients = findMethod(store, kind.clientsMethod);
  if (getClients === undefined) return false;

  const readSpared = async (): Promise<SparedKeys> => ({
    clientPrefixes: serversOf(options.endpoint).map((server) => server.read().keyPrefix ?? ''),
    prefix: options.keyPrefix,
    isCacheJson: await writesJson(keyvsByStore.get(store)),
  });
  // A mocked method may return nothing.
  const spare = (clients: unknown): unknown =>
    (clients as CacheClient[] | undefined)?.map((client) => sparingClient(client, readSpared));

  const apply: ApplyTrap = (method, self, args) => {
    const clients = method.apply(self, args);
    return isThenable(clients) ? clients.then(spare) : spare(clients);
  };
  const value = replacementOf(getClients, { apply });
  return Reflect.defineProperty(store, kind.clientsMethod, { value, writable: true, configurable: true });
}

/**
 * True if this Keyv stores its entries as JSON objects, which is the default. A custom serializer, compression or
 * encryption can change that, so this encodes a sample entry to find out.
 */
async function writesJson(keyv: Keyv | undefined): Promise<boolean> {
  try {
    const entry = { value: 'sample' };
    const stored = await (keyv?.encode?.(entry) ?? keyv?.serializeData?.(entry));
    return typeof stored === 'string' && stored.startsWith('{');
  } catch {
    // A custom serializer may reject the sample, because it only accepts the app's own values.
    return false;
  }
}

function serversOf(endpoint: ResolvedOptions['endpoint']) {
  if (endpoint.kind === 'memory') return [];
  return endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
}

/** @throws {RedisLockOptionsError} when the `clear()` of this store, which is not wrapped, would delete the locks. */
function assertHarmless(cache: Cache, options: ResolvedOptions): void {
  if (!clearsLocks(cache, options)) return;

  const { name, versions, clientsMethod } = cache.kind;
  const message =
    `Clearing the app's ${name} cache would delete the locks under ${printValue(options.keyPrefix)}, ` +
    `because the store is frozen or has no ${clientsMethod}() to wrap. ` +
    `Use an unmodified store of ${name} ${versions}, or give the cache or the locks another database. ` +
    'A cache starts empty in a new database, so leave it in place if it holds sessions or revoked tokens. ' +
    `${IF_LOCKS_MOVE}.`;
  throw new RedisLockOptionsError({ option: name, message });
}

function clearsLocks({ store, kind }: Cache, options: ResolvedOptions): boolean {
  try {
    const separator = store.namespaceSeparator ?? store.keyPrefixSeparator ?? '::';
    const cacheServers = serversOf(endpointOf({ connection: store.client }));
    return serversOf(options.endpoint)
      .filter((server) => cacheServers.some((each) => sharesDatabase(server, each)))
      .some((server) => kind.clears(store, (server.read().keyPrefix ?? '') + options.keyPrefix, separator));
  } catch {
    // The store is a mock, or its client hides its options. That must not stop the app.
    return false;
  }
}
