import { printValue } from '../../api/errors/print-value.js';
import { KEEP_SETTINGS } from '../../api/errors/remedies.js';
import { trimAndUnquote } from '../../util/trim-and-unquote.js';
import { hasMethods, isPlainObject } from './connection/app-client-options.js';
import { isClientSetting, isMemory } from './connection/connection-option.js';
import { listSettings, parseAddress } from './connection/redis-address.js';
import { faultOfAddress, isSet } from './connection/server-address.js';
import { canBeDefault, copyModuleOptions, MODULE_OPTIONS } from './module-options.js';
import { findLocationName, isSamePart } from './named-location.js';
import { CLIENT_SYNONYMS, findSimilarName, LOCK_SYNONYMS } from './similar-name.js';

/*
 * Finds options that may have no effect, in `connection` and next to the `forRootAsync()` factory. Then:
 *
 * - The app fails to start if such an option names a server, database or prefix that the locks do not use (see
 *   `ignored-location.ts`), or asks for TLS that the connection lacks (see `ignored-tls.ts`).
 * - A warning is logged for this module's own options in the wrong place, and for address, login and TLS options under
 *   another client's name, such as `user` instead of `username`.
 * - All other options in `connection` are left to ioredis.
 *
 * Many apps pass one configuration to their cache, their queues and this module. An option may be right for those, so a
 * remedy that would change the locks first advises leaving it out.
 */

/** An option that may have no effect, because it is misnamed, misplaced or overridden. */
export interface Setting {
  /** Describes the option at the start of a message, as in `Option "database" in "connection"`. */
  readonly option: string;
  /** Its full name, such as `connection.database`. */
  readonly path: string;
  readonly name: string;
  /** May contain a password. */
  readonly value: unknown;
  /** The advice to put into the warning. `undefined` if the option needs no warning. */
  readonly remedy?: string | undefined;
}

/** Describes an option that has no effect, without its value. */
export interface IgnoredOption {
  readonly option: string;
  readonly remedy: string;
}

type Entry = readonly [name: string, value: unknown];

/** What Nest's module builder and the lock module read in the argument of `forRootAsync()`. */
export const ASYNC_OPTIONS = [
  'name',
  'isGlobal',
  'imports',
  'inject',
  'provideInjectionTokensFrom',
  'useFactory',
  'useClass',
  'useExisting',
] as const;

/** node-redis has these in `socket`. This package only reads the other options of that object. */
const ADDRESS_IN_SOCKET = ['host', 'port', 'path', 'tls'];

const REMOVE_IT = 'Check its spelling, or remove it';
const LEAVE_IT_OUT = 'Leave it out of the options for this module';

/** What an option does to the locks, if a cache or a queue has a similar one for its own purpose. */
const EFFECTS: Readonly<Record<string, string>> = {
  commandTimeout: 'limit how long locks wait for a reply from Redis, in milliseconds',
  db: 'move the locks to that database',
  keyPrefix: 'move the locks to that prefix',
  tls: 'enable TLS',
  ttl: 'set the lease for all locks, in milliseconds',
  wait: 'limit how long callers wait for any lock, in milliseconds',
};

const ANY_EFFECT = 'apply to all locks';

/** @param options - the argument of `forRootAsync()`. */
export function findSettingsBesideFactory(options: object): Setting[] {
  return entriesExcept(copyModuleOptions(options), ASYNC_OPTIONS).map(([name, value]) => ({
    option: `Option ${printValue(name)} next to the forRootAsync() factory`,
    path: name,
    name,
    value,
    remedy: remedyBesideFactory(name),
  }));
}

/** Returns the settings to warn about. If several servers have the same mistake, it is listed once. */
export function ignoredAmong(settings: readonly Setting[]): IgnoredOption[] {
  const ignored = settings.flatMap(({ option, remedy }) => (remedy === undefined ? [] : { option, remedy }));
  return [...new Map(ignored.map((each) => [each.option, each])).values()];
}

function remedyBesideFactory(name: string): string {
  if (MODULE_OPTIONS.includes(name)) return advise('Return it from the factory', EFFECTS[name]);
  if (isClientSetting(name)) return advise('Put it into "connection", and return that from the factory', EFFECTS[name]);
  if (canBeDefault(name)) {
    return advise('Put it into "defaults", and return that from the factory', EFFECTS[name] ?? ANY_EFFECT);
  }

  const meant = findSimilarName(name, [...ASYNC_OPTIONS, ...MODULE_OPTIONS], LOCK_SYNONYMS);
  if (meant === undefined) return REMOVE_IT;
  if (meant === 'name') return advise(renameTo(meant), 'name this lock service');
  if (ASYNC_OPTIONS.some((each) => each === meant)) return renameTo(meant);
  return advise(`${renameTo(meant)}, and return it from the factory`, EFFECTS[meant]);
}

/**
 * Lists the settings in the `connection` option. Returns none if the app has passed its own client.
 *
 * @param connection - the option `connection`, which has passed its checks.
 */
export function findSettings(connection: unknown): Setting[] {
  if (Array.isArray(connection)) return connection.flatMap(findSettings);
  if (isMemory(connection)) return [];
  if (!isObject(connection)) return inServer(connection, 'connection');
  if (!isPlainObject(connection) || hasMethods(connection, 'duplicate')) return [];
  if (!('cluster' in connection)) return inServer(connection, 'connection');

  const { cluster, options } = connection;
  return [
    ...(cluster as readonly unknown[]).flatMap((node) => inServer(node, 'connection.cluster')),
    ...(isObject(options) ? inClusterOptions(options) : []),
  ];
}

function inClusterOptions(options: Readonly<Record<string, unknown>>): Setting[] {
  const own = entriesExcept(options, ['redisOptions']).map((entry) => settingIn('connection.options', entry));
  return [...own, ...inServer(options.redisOptions, 'connection.options.redisOptions')];
}

function inServer(server: unknown, path: string): Setting[] {
  if (typeof server === 'string') return inAddress(server, path);
  // A custom `Connector` may read any option.
  if (!isObject(server) || isSet(server, 'Connector')) return [];

  const sentinels = Array.isArray(server.sentinels) ? (server.sentinels as readonly object[]) : [];
  return [
    ...inEntries(entriesExcept(server, ['sentinels', 'socket']), path),
    ...inSocket(server.socket, path),
    ...sentinels.flatMap((sentinel) => inSentinel(sentinel, path)),
  ];
}

function inEntries(entries: readonly Entry[], path: string): Setting[] {
  return entries.filter(([name, value]) => !isFiller(name, value)).map((entry) => settingIn(path, entry));
}

/**
 * True for a `host` or `port` that is only a placeholder: `localhost`, 6379, or an invalid value. A configuration for
 * Sentinels or a Unix socket often has those too, and they do not mean that the app wants another server.
 */
function isFiller(name: string, value: unknown): boolean {
  if (name !== 'host' && name !== 'port') return false;

  const text = typeof value === 'string' ? trimAndUnquote(value) : value;
  if (faultOfAddress({ [name]: text }) !== undefined) return true;
  return isSamePart(name, String(text), name === 'host' ? 'localhost' : '6379');
}

/** @param path - the option that contains `socket`. */
function inSocket(socket: unknown, path: string): Setting[] {
  if (!isObject(socket)) return [];

  return ADDRESS_IN_SOCKET.filter((name) => isSet(socket, name)).map((name) =>
    settingIn(`${path}.socket`, [name, socket[name]], passInstead(`"${name}" directly in "${path}"`)),
  );
}

/** @param path - the option that contains `sentinels`. */
function inSentinel(sentinel: object, path: string): Setting[] {
  const remedy = passInstead(`it in "${path}", where the Sentinels have "sentinelPassword" and "sentinelTLS"`);
  const entries = entriesExcept(sentinel, ['host', 'port', 'family']);
  return entries.map((entry) => settingIn(`${path}.sentinels`, entry, remedy));
}

function inAddress(address: string, path: string): Setting[] {
  const { restOfPath, inQuery } = listSettings(address);
  const entries = [...Object.entries(parseAddress(address, path)), ...inQuery];

  return [
    { option: `The non-numeric part of the path in the URL of "${path}"`, path, name: 'keyPrefix', value: restOfPath },
    ...inEntries(entries, path).map((setting) => ({
      ...setting,
      option: `Option ${printValue(setting.name)} in the URL of "${path}"`,
    })),
  ];
}

function remedyInConnection(name: string): string | undefined {
  const meant = findSimilarName(name, Object.keys(CLIENT_SYNONYMS), CLIENT_SYNONYMS);
  // `commandTimeout` is one of this module's options. But ioredis has it too, so it is not misplaced in `connection`.
  if (meant === name || name === 'commandTimeout') return undefined;

  if (meant !== undefined) return passInstead(`ioredis's "${meant}" option`);
  if (findLocationName(name) !== undefined) return passInstead(`its parts, such as "host" and "tls". ${KEEP_SETTINGS}`);
  if (MODULE_OPTIONS.includes(name)) return advise('Pass it next to "connection"', EFFECTS[name] ?? ANY_EFFECT);
  if (canBeDefault(name)) return advise('Put it into "defaults", next to "connection"', EFFECTS[name] ?? ANY_EFFECT);
  return undefined;
}

/**
 * Advises leaving the option out, and only passing `replacement` if the locks lack that setting. Simply renaming the
 * option could override a value that they use: `ssl: false` would become `tls: false`.
 */
function passInstead(replacement: string): string {
  return `${LEAVE_IT_OUT}. If the locks need this setting and do not have it yet, pass ${replacement}`;
}

/** @param effect - what the change does to the locks, if the app may not want that. */
function advise(change: string, effect: string | undefined): string {
  if (effect === undefined) return change;

  const clause = change.charAt(0).toLowerCase() + change.slice(1);
  return `${LEAVE_IT_OUT}, unless it is meant to ${effect}. In that case, ${clause}`;
}

/** Returns the entries of `options`, except those in `names` and those that are `undefined` or `null`. */
function entriesExcept(options: object, names: readonly string[]): Entry[] {
  return Object.entries(options).filter(([name]) => !names.includes(name) && isSet(options, name));
}

function settingIn(path: string, [name, value]: Entry, remedy = remedyInConnection(name)): Setting {
  return { option: `Option ${printValue(name)} in "${path}"`, path: `${path}.${name}`, name, value, remedy };
}

function renameTo(name: string): string {
  return `Rename it to "${name}"`;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
