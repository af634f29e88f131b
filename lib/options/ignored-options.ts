import { trimAndUnquote } from '../engine/util/trim-and-unquote.js';
import { printValue } from '../errors/print-value.js';
import { KEEP_SETTINGS } from '../errors/remedies.js';
import { hasMethods } from './connection/app-client-options.js';
import { isClientSetting, isMemory, isPlainObject } from './connection/connection-option.js';
import { isSamePart } from './named-location.js';
import { CLUSTER_OPTIONS, SENTINEL_OPTIONS, SERVER_OPTIONS } from './connection/option-names.js';
import { listSettings, parseAddress } from './connection/redis-address.js';
import { faultOfAddress, isSet } from './connection/server-address.js';
import { canBeDefault, copyModuleOptions, MODULE_OPTIONS } from './module-options.js';
import { findSimilarName, LOCK_SYNONYMS } from './similar-name.js';
import { isEmptyText } from './text-values.js';

/*
 * Finds the options that Nest or ioredis would drop without a word. One that names another place for the locks stops
 * the app (see `ignored-location.ts`). The others cause a warning.
 *
 * Many apps pass one configuration to their cache, their queues and this module. An option may be right for those, so a
 * remedy that would change the locks first advises leaving it out.
 */

/** An option that has no effect, or one for the location of the locks, which another option may override. */
export interface Setting {
  /** Its name and its place, as the subject of a sentence. */
  readonly option: string;
  /** Its full name, such as `connection.database`. */
  readonly path: string;
  readonly name: string;
  /** May contain a password. */
  readonly value: unknown;
  /** The advice for the warning. Undefined if the option has the right name for its place. */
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

/** An app may have one set of options for both a server and a Cluster. Those of a Cluster do no harm on a server. */
const IOREDIS_OPTIONS = [...SERVER_OPTIONS, ...CLUSTER_OPTIONS.filter((name) => name !== 'redisOptions')];

/** node-redis has these in `socket`. This package only reads the other options of that object. */
const ADDRESS_IN_SOCKET = ['host', 'port', 'path', 'tls'];

const REMOVE_IT = 'Check its spelling, or remove it';
const IF_PASSWORD = 'Remove it. If it is part of a password, encode that with encodeURIComponent()';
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

/** What an option takes, if other clients accept more under their name for it, as in `address: 'host:6379'`. */
const FORMS: Readonly<Record<string, string>> = {
  db: 'a database number',
  host: 'only the host name, with the port in "port"',
  password: 'only the password, with the user in "username"',
};

const ANY_EFFECT = 'apply to all locks';

/** ioredis knows these, but one may override another, as `path` does `host`. */
const LOCATION_OPTIONS = ['host', 'port', 'path', 'db', 'keyPrefix'];

/** @param options - the argument of `forRootAsync()`. */
export function findSettingsBesideFactory(options: object): Setting[] {
  return unknownEntries(copyModuleOptions(options), ASYNC_OPTIONS).map(([name, value]) => ({
    option: `Option ${printValue(name)} next to the forRootAsync() factory`,
    path: name,
    name,
    value,
    remedy: remedyBesideFactory(name),
  }));
}

/** The settings to warn about. Servers that have the same mistake count once. */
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
 * A client of the app is not searched.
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
  const { redisOptions } = options;
  const own = unknownEntries(options, CLUSTER_OPTIONS).map(([name, value]) =>
    settingIn('connection.options', name, value, remedyInClusterOptions(name, options)),
  );
  return isObject(redisOptions) ? [...own, ...inServer(redisOptions, 'connection.options.redisOptions')] : own;
}

function remedyInClusterOptions(name: string, options: Readonly<Record<string, unknown>>): string {
  const meant = findSimilarName(name, SERVER_OPTIONS);
  if (meant === undefined || findSimilarName(name, CLUSTER_OPTIONS) !== undefined) {
    return remedyInConnection(name, CLUSTER_OPTIONS, options);
  }
  return adviseUnlessSet(
    `Pass it as "${meant}" in "connection.options.redisOptions"${formFor(meant, options[name])}`,
    meant,
    options.redisOptions,
  );
}

function inServer(server: unknown, path: string): Setting[] {
  if (typeof server === 'string') return inAddress(server, path);
  // A custom `Connector` may read any option.
  if (!isObject(server) || isSet(server, 'Connector')) return [];

  const sentinels = Array.isArray(server.sentinels) ? (server.sentinels as readonly object[]) : [];
  return [
    ...inEntries(Object.entries(server), server, path),
    ...inSocket(server, path),
    ...sentinels.flatMap((sentinel) => inSentinel(sentinel, server, path)),
  ];
}

function inEntries(entries: readonly Entry[], server: object, path: string): Setting[] {
  return entries.flatMap(([name, value]) => {
    if (value === undefined || value === null) return [];
    if (LOCATION_OPTIONS.includes(name)) return isFiller(name, value) ? [] : settingIn(path, name, value);
    if (IOREDIS_OPTIONS.some((each) => each === name)) return [];
    return settingIn(path, name, value, remedyInConnection(name, SERVER_OPTIONS, server));
  });
}

/** A configuration that also serves Sentinels or a socket has the default host and port, or unusable ones, beside those. */
function isFiller(name: string, value: unknown): boolean {
  if (name !== 'host' && name !== 'port') return false;

  const text = typeof value === 'string' ? trimAndUnquote(value) : value;
  if (faultOfAddress({ [name]: text }) !== undefined) return true;
  return isSamePart(name, String(text), name === 'host' ? 'localhost' : '6379');
}

/** @param path - the option that contains `socket`. */
function inSocket(server: Readonly<Record<string, unknown>>, path: string): Setting[] {
  const { socket } = server;
  if (!isObject(socket)) return [];

  return ADDRESS_IN_SOCKET.filter((name) => isSet(socket, name)).map((name) =>
    settingIn(`${path}.socket`, name, socket[name], adviseUnlessSet(`Pass it directly in "${path}"`, name, server)),
  );
}

/** @param path - the option that contains `sentinels`. */
function inSentinel(sentinel: object, server: object, path: string): Setting[] {
  return unknownEntries(sentinel, SENTINEL_OPTIONS).map(([name, value]) => {
    // The login and the TLS of the Sentinels have names such as `sentinelPassword`.
    const meant = findSimilarName(`sentinel${name}`, SERVER_OPTIONS) ?? SERVER_OPTIONS.find((each) => each === name);
    const remedy =
      meant === undefined
        ? remedyInConnection(name, SENTINEL_OPTIONS, sentinel)
        : adviseUnlessSet(`Pass it as "${meant}" in "${path}"`, meant, server);
    return settingIn(`${path}.sentinels`, name, value, remedy);
  });
}

function inAddress(address: string, path: string): Setting[] {
  // A `?` in a password that is not encoded makes the rest of that password look like a query.
  const mayBePassword = address.includes('?') && address.lastIndexOf('@') > address.indexOf('?');
  const { restOfPath, inQuery } = listSettings(address);
  const server = parseAddress(address, path);

  return [
    {
      option: `The non-numeric part of the path in the URL of "${path}"`,
      path,
      name: 'keyPrefix',
      value: mayBePassword ? undefined : restOfPath,
    },
    ...inEntries([...Object.entries(server), ...inQuery], server, path).map((setting) => ({
      ...setting,
      option: `${mayBePassword ? 'An unknown option' : `Option ${printValue(setting.name)}`} in the URL of "${path}"`,
      remedy: mayBePassword && setting.remedy !== undefined ? IF_PASSWORD : setting.remedy,
    })),
  ];
}

/** @param known - the options that belong in `place`, where `name` was found. */
function remedyInConnection(name: string, known: readonly string[], place: object): string {
  const meant = findSimilarName(name, known);
  if (meant !== undefined) {
    return adviseUnlessSet(renameTo(meant) + formFor(meant, Reflect.get(place, name)), meant, place);
  }

  if (name === 'url') return `Pass its parts as options, such as "host" and "port". ${KEEP_SETTINGS}`;
  if (MODULE_OPTIONS.includes(name)) return advise('Pass it next to "connection"', EFFECTS[name] ?? ANY_EFFECT);
  if (canBeDefault(name)) return advise('Put it into "defaults", next to "connection"', EFFECTS[name] ?? ANY_EFFECT);
  return REMOVE_IT;
}

/** The change sets the option `meant` in `place`. It must not replace a value that the locks use, such as `tls`. */
function adviseUnlessSet(change: string, meant: string, place: unknown): string {
  const hasValue = isObject(place) && isSet(place, meant) && !isEmptyText(place[meant]);
  if (hasValue) return `${LEAVE_IT_OUT}, because "${meant}" is already set`;

  // In a connection, `commandTimeout` has no effect on the locks.
  return meant === 'commandTimeout' ? change : advise(change, EFFECTS[meant]);
}

/** @param effect - what the change does to the locks, if the app may not want that. */
function advise(change: string, effect: string | undefined): string {
  if (effect === undefined) return change;

  const clause = change.charAt(0).toLowerCase() + change.slice(1);
  return `${LEAVE_IT_OUT}, unless it is meant to ${effect}. In that case, ${clause}`;
}

function unknownEntries(options: object, known: readonly string[]): Entry[] {
  return Object.entries(options).filter(([name]) => !known.includes(name) && isSet(options, name));
}

function settingIn(path: string, name: string, value: unknown, remedy?: string): Setting {
  return { option: `Option ${printValue(name)} in "${path}"`, path: `${path}.${name}`, name, value, remedy };
}

/** The clause to add to a remedy if `value` would not work under the name `meant`. */
function formFor(meant: string, value: unknown): string {
  const form = FORMS[meant];
  const fits = !isObject(value) && faultOfAddress({ [meant]: value }) === undefined;
  return form === undefined || fits ? '' : `, and pass ${form}`;
}

function renameTo(name: string): string {
  return `Rename it to "${name}"`;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
