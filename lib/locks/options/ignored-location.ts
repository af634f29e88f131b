import { printable, printValue } from '../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import { KEEP_SETTINGS } from '../../api/errors/remedies.js';
import type { RedisLockModuleOptionsInput } from '../../api/interfaces/module-options.interface.js';
import type { Endpoint } from '../stores/connection/endpoint.js';
import { locationOf } from './connection/lock-location.js';
import { findSettings, type Setting } from './ignored-options.js';
import { assertTls } from './ignored-tls.js';
import { prefixHasMissingValue } from './lock-keys.js';
import type { ResolvedOptions } from './module-options.js';
import { describePart, isSamePart, placesNamedBy, placesOf, type Part, type Place } from './named-location.js';

/*
 * Refuses options that name a server, a database or a prefix which the locks do not actually use. For example, ioredis
 * ignores `database: 3`, because its option is called `db`. Environments that look separate would then share their
 * locks, and take each other's job ticks.
 *
 * The module does not simply apply such a setting, because that would move the locks in the middle of a deploy. The app
 * has to choose.
 */

/**
 * The default prefixes of BullMQ and Keyv. They are the same in every environment, so they cannot be meant to separate
 * environments, and may be ignored.
 */
const OF_OTHER_LIBRARY = /^\{?(?:bull|keyv)\}?:?$/u;

const MOVE_THEM = 'To move them, first stop all processes, because old and new ones would not exclude each other. Then';

/** The servers, database and prefix that the locks actually use. */
interface Location {
  readonly endpoint: Endpoint;
  /** The module's `keyPrefix`. In a Redis key, it comes after the client's own prefix. */
  readonly keyPrefix: string;
  /**
   * True if the app has set a `keyPrefix` for its locks. A `prefix` or `namespace` setting is then assumed to be meant
   * for its cache or queue.
   */
  readonly hasOwnPrefix: boolean;
  readonly servers: readonly Place[];
  /** Every server's host, port, database and so on, as strings such as `port=6379`, for quick lookup. */
  readonly parts: ReadonlySet<string>;
}

type Conflict = readonly [part: Part, value: string];

/**
 * @param besideFactory - the unknown options next to the factory in `forRootAsync()`, which Nest drops.
 * @throws {RedisLockOptionsError} when a setting names a server, database or prefix that the locks do not use, or asks
 *   for TLS that their connection lacks. Also when their prefix seems to come from a variable that is not set.
 */
export function assertLocation(
  given: RedisLockModuleOptionsInput,
  { endpoint, keyPrefix }: ResolvedOptions,
  besideFactory: readonly Setting[],
): void {
  const clientPrefixes = placesOf(endpoint).flatMap((place) => place.keyPrefix ?? []);
  const hasOwnPrefix = given.keyPrefix !== undefined || clientPrefixes.length > 0;
  const location = toLocation(endpoint, keyPrefix, hasOwnPrefix);
  assertNoClusterDatabase(location);
  // A `prefix` or `namespace` next to this module's factory cannot be meant for a cache or a queue, so always check it.
  for (const setting of besideFactory) assertSetting(setting, { ...location, hasOwnPrefix: false });

  // The servers of a quorum may differ in their databases, so each is compared with its own settings.
  const servers = endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
  for (const [index, connection] of [given.connection].flat().entries()) {
    const ofServer = toLocation(servers[index] as Endpoint, keyPrefix, hasOwnPrefix);
    for (const setting of findSettings(connection)) assertSetting(setting, ofServer);
  }

  // In-memory locks are not shared with other environments, so their prefix does not matter.
  if (endpoint.kind === 'memory') return;
  assertPrefixIsSet('keyPrefix', keyPrefix);
  for (const prefix of clientPrefixes) assertPrefixIsSet('connection.keyPrefix', prefix);
}

/** For the CLI: describes the part of a URL that has no effect, such as `the database 3`. */
export function findIgnoredPart(connection: unknown, endpoint: Endpoint): string | undefined {
  const location = toLocation(endpoint, '', true);
  const [conflict] = findSettings(connection).flatMap((setting) => conflictsOf(setting, location));
  return conflict && describePart(...conflict);
}

function toLocation(endpoint: Endpoint, keyPrefix: string, hasOwnPrefix: boolean): Location {
  const servers = placesOf(endpoint);
  const parts = new Set(servers.flatMap((server) => Object.entries(server).map((entry) => entry.join('='))));
  return { endpoint, keyPrefix, hasOwnPrefix, servers, parts };
}

function assertSetting(setting: Setting, location: Location): void {
  assertAgrees(setting, location);
  assertTls(setting, location.endpoint);
}

function assertAgrees(setting: Setting, location: Location): void {
  const conflicts = conflictsOf(setting, location);
  if (conflicts.length === 0) return;

  const { server, keyPrefix } = locationOf(location.endpoint, location.keyPrefix);
  const named = conflicts.map((conflict) => describePart(...conflict)).join(' and ');
  const moves = new Set(conflicts.map(([part]) => howToMove(setting, part, location)));
  const message =
    `${setting.option} names ${named}, but has no effect: the locks are on ${server}, under ${printValue(keyPrefix)}. ` +
    'To keep them there, which is safe in a rolling deploy, leave it out of the options for this module. ' +
    `${MOVE_THEM} leave it out, and ${[...moves].join('. Also ')}.`;
  throw new RedisLockOptionsError({ option: setting.path, message });
}

/**
 * Compares a setting with the servers that the locks use. Returns the parts, such as the port or the database, in which
 * it differs from the most similar server. If the setting names several places, the first mismatch is returned.
 */
function conflictsOf({ name, value }: Setting, { servers, parts, keyPrefix, hasOwnPrefix }: Location): Conflict[] {
  // Performance: return early if a server has exactly this value. Otherwise, each node of a Cluster would be compared
  // with every other node.
  const isPlain = typeof value === 'string' || typeof value === 'number';
  if (isPlain && parts.has(`${name}=${value}`)) return [];

  for (const place of placesNamedBy(name, value)) {
    const byServer = servers.map((server) =>
      (Object.entries(place) as [Part, string][]).filter(([part, text]) => {
        if (part === 'master' && server.master === undefined) return false;
        if (part !== 'keyPrefix' && part !== 'namespace') return !isSamePart(part, text, server[part]);
        if (part === 'namespace' && (hasOwnPrefix || OF_OTHER_LIBRARY.test(text))) return false;
        return ![keyPrefix, (server.keyPrefix ?? '') + keyPrefix].includes(text) && text !== String(server.keyPrefix);
      }),
    );
    const [closest = []] = byServer.sort((one, other) => one.length - other.length);
    if (closest.length > 0) return closest;
  }
  return [];
}

function howToMove({ path, name }: Setting, part: Part, { endpoint, keyPrefix }: Location): string {
  const isModuleOption = name === path && (name === 'connection' || name === 'keyPrefix');
  if (isModuleOption) return `return it from the factory as "${path}"`;

  const inFront = `in front of ${printValue(keyPrefix)} in the "keyPrefix" next to "connection"`;
  if (part === 'keyPrefix' || part === 'namespace') return `put that prefix ${inFront}`;
  if (part === 'db' && endpoint.kind === 'cluster') {
    return `put the name of this environment ${inFront}, because the module only uses database 0 of a Cluster`;
  }
  if (part === 'db') {
    return `pass the database's number as the connection's "db" option, or in its URL, as in redis://host/3 or /a.sock?db=3`;
  }
  return (
    'pass a "connection" that names only that server: a URL, { host, port }, { path }, { sentinels, name } or ' +
    `{ cluster: [{ host, port }] }. ${KEEP_SETTINGS}`
  );
}

/**
 * Refuses a `db` other than 0 on a Cluster. ioredis would send `SELECT` to each node, and would silently stay in
 * database 0 when Redis refuses it.
 */
function assertNoClusterDatabase({ endpoint, keyPrefix }: Location): void {
  const db = endpoint.kind === 'cluster' ? endpoint.read().db : undefined;
  if (!Number(db)) return;

  const message =
    `The Cluster's "redisOptions" name ${describePart('db', String(db))}, but the module only uses database 0 of a Cluster. ` +
    'Leave "db" out. A Redis Cluster has no other database, so that is safe in a rolling deploy. ' +
    'If yours has several, as a Valkey Cluster can, first stop all processes. ' +
    `Stop them also to separate this environment, and put its name in front of ${printValue(keyPrefix)} in "keyPrefix".`;
  throw new RedisLockOptionsError({ option: 'connection.options.redisOptions.db', message });
}

function assertPrefixIsSet(option: string, prefix: string): void {
  if (!prefixHasMissingValue(prefix)) return;

  const literal = printable(prefix.replace(/[`\\]|\$(?=\{)/gu, '\\$&'));
  const where = option === 'keyPrefix' ? '' : ' in the ioredis options, not in a URL,';
  const message =
    `Option "${option}" is ${printValue(prefix)}, which looks like an unset variable. ` +
    'All environments without that variable would share their locks. ' +
    'To keep the locks there, which is safe in a rolling deploy, import lockKey from this package, and pass ' +
    `keyPrefix: lockKey\`${literal}\`${where} only in the environments that have this prefix now. ` +
    `${MOVE_THEM} set the variable.`;
  throw new RedisLockOptionsError({ option, message });
}
