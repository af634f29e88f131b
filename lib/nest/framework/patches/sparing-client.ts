/*
 * Wraps a cache's node-redis or iovalkey client so that it does not see a lock module's keys. Clearing the cache
 * through that client then *spares* those keys.
 *
 * A lock's helper keys, such as its queue, are recognized by their names (see lib/locks/stores/redis/redis-keys.ts).
 * The lock key itself is recognized by its value. Its name is not enough: a cache key may also begin with the lock
 * prefix, and with `keyPrefix: ''` every key does.
 */
import { isOwner } from '../../../locks/engine/lease/value-generator.js';
import { permitsPrefixOf } from '../../../locks/engine/store/permits.js';

/** How much of a key's value to read: enough for the longest owner token, but not all of a large cache entry. */
const VALUE_START_BYTES = 200;

/** The default `clearBatchSize` of @keyv/redis. */
const FLUSH_BATCH = 1_000;

/** The character in the names of a lock module's helper keys, such as queues. Lock keys do not contain it. */
const SEPARATOR = '\u001f';

/** Begins the value of a lock that is reserved for a waiter (see lib/locks/stores/scripts/lock-format.ts). */
const RESERVED = 'reserved ';

/** A node-redis client for one server, or a Sentinel. The cursor is a number in node-redis 4. */
interface NodeRedisClient {
  scan(cursor: string | number, options?: object): Promise<{ cursor: string | number; keys: string[] }>;
  sendCommand(...args: [command: string[]] | [isReadonly: boolean, command: string[]]): Promise<unknown>;
}

/** An iovalkey client for one server. */
interface ValkeyClient {
  scan(...args: unknown[]): Promise<[cursor: string, keys: string[]]>;
  keys(pattern: string): Promise<string[]>;
  call(...command: string[]): Promise<unknown>;
}

export type CacheClient = NodeRedisClient | ValkeyClient;

/** Removes the lock module's keys from a list of key names. */
type Filter = (names: readonly string[]) => Promise<string[]>;

export interface SparedKeys {
  /** The prefix that the lock module's client adds, for each of its servers. */
  readonly clientPrefixes: readonly string[];
  /** The lock module's `keyPrefix`. */
  readonly prefix: string;
  /** Whether all cache entries are known to be JSON objects. */
  readonly isCacheJson: boolean;
}

/**
 * Returns a Proxy for `client` whose `scan()`, `keys()` and `flushDb()` skip the lock module's keys. `client` itself is
 * not changed.
 */
export function sparingClient(client: CacheClient, readSpared: () => Promise<SparedKeys>): CacheClient {
  const filter: Filter = async (names) => {
    const spared = await readSpared();
    const isSpared = await Promise.all(names.map((name) => mustSpare(client, name, spared)));
    return names.filter((_, index) => !isSpared[index]);
  };
  const replaced = 'call' in client ? valkeyMethods(client, filter) : nodeRedisMethods(client, filter);

  return new Proxy(client, {
    get(_, key) {
      if (Object.hasOwn(replaced, key)) return Reflect.get(replaced, key) as unknown;

      // Bind methods to the real client, because they use private fields, which they cannot reach through a Proxy.
      const member: unknown = Reflect.get(client, key);
      return typeof member === 'function' ? (member.bind(client) as unknown) : member;
    },
  });
}

/** @keyv/valkey 6.1 lists its keys with `keys()`, and 6.3 with `scan()`. */
function valkeyMethods(client: ValkeyClient, filter: Filter): Pick<ValkeyClient, 'scan' | 'keys'> {
  return {
    async scan(...args) {
      const [cursor, names] = await client.scan(...args);
      return [cursor, await filter(names)];
    },
    keys: async (pattern) => filter(await client.keys(pattern)),
  };
}

function nodeRedisMethods(client: NodeRedisClient, filter: Filter): object {
  const scan: NodeRedisClient['scan'] = async (...args) => {
    const page = await client.scan(...args);
    return { ...page, keys: await filter(page.keys) };
  };

  const flushDb = async (): Promise<string> => {
    let cursor = '0';
    do {
      const page = await scan(cursor, { COUNT: FLUSH_BATCH });
      // Delete the keys one by one, because a Cluster node refuses a command with keys from several slots.
      await Promise.all(page.keys.map((name) => send(client, 'UNLINK', name)));
      cursor = String(page.cursor);
    } while (cursor !== '0');
    return 'OK';
  };

  return { scan, flushDb };
}

async function mustSpare(client: CacheClient, name: string, spared: SparedKeys): Promise<boolean> {
  const { clientPrefixes, prefix, isCacheJson } = spared;
  if (clientPrefixes.some((each) => isHelperKey(name, each, prefix))) return true;
  if (!clientPrefixes.some((each) => name.startsWith(each + prefix))) return false;

  const value = await readValueStart(client, name);
  if (value === undefined) return false;
  // An empty value means that the key has gone since the scan. Skip it too: it may be a lock that was just released,
  // and that has a new holder by the time it would be deleted.
  if (value === '' || isLockValue(value)) return true;

  // Another program may hold a lock under this prefix, with any value. Skip the key if it has an expiry, and cannot be
  // a cache entry. That is only known if the cache writes JSON objects, and this value is not one.
  const isForeignValue = isCacheJson && !value.startsWith('{');
  return isForeignValue && Number(await send(client, 'PTTL', name)) !== -1;
}

/**
 * True for the quorum marker, and for a lock's helper keys, such as its queue. Their names have a Cluster hash tag
 * between `clientPrefix` and `prefix`.
 */
function isHelperKey(name: string, clientPrefix: string, prefix: string): boolean {
  if (name.startsWith(clientPrefix + prefix + SEPARATOR)) return true;
  return name.startsWith(clientPrefix) && name.includes(`}${prefix}`) && name.includes(SEPARATOR);
}

/** True for the value of an exclusive lock, a shared lock or a reservation. */
function isLockValue(value: string): boolean {
  return isOwner(value) || permitsPrefixOf(value) !== '' || value.startsWith(RESERVED);
}

/** Returns `''` for a missing key, and `undefined` for a key that is not a string. */
async function readValueStart(client: CacheClient, name: string): Promise<string | undefined> {
  try {
    return String(await send(client, 'GETRANGE', name, '0', String(VALUE_START_BYTES - 1)));
  } catch (error) {
    if (String(error).includes('WRONGTYPE')) return undefined;
    throw error;
  }
}

/**
 * Sends a raw command. `SCAN` returns full key names, and the client's normal methods would add its `keyPrefix` to them
 * a second time.
 */
function send(client: CacheClient, ...command: string[]): Promise<unknown> {
  if ('call' in client) return client.call(...command);

  const isSentinel = 'getMasterNode' in client;
  return isSentinel ? client.sendCommand(false, command) : client.sendCommand(command);
}
