import { printValue } from '../errors/print-value.js';
import { hasMethods } from './connection/app-client-options.js';
import { isClientSetting, isPlainObject } from './connection/connection-option.js';
import { CLUSTER_OPTIONS, SENTINEL_OPTIONS, SERVER_OPTIONS } from './connection/option-names.js';
import { parseAddress } from './connection/redis-address.js';
import { isSet } from './connection/server-address.js';
import { CALL_OPTION_RULES } from './lock-options.js';
import { copyModuleOptions, MODULE_OPTIONS } from './module-options.js';
import { findSimilarName } from './similar-name.js';

/*
 * Finds the options that Nest or ioredis would drop without a word. They only cause warnings: an error would stop apps
 * that run with them, and applying them would move the locks of those apps in the middle of a deploy.
 */

/** Describes an option that has no effect, without its value. */
export interface IgnoredOption {
  /** Its name and its place, as the subject of a sentence. */
  readonly option: string;
  readonly remedy: string;
}

/** What Nest's module builder and the lock module read in the argument of `forRootAsync()`. */
const ASYNC_OPTIONS = [
  'name',
  'isGlobal',
  'imports',
  'inject',
  'provideInjectionTokensFrom',
  'useFactory',
  'useClass',
  'useExisting',
];

/** An app may have one set of options for both a server and a Cluster. Those of a Cluster do no harm on a server. */
const IOREDIS_OPTIONS = [...SERVER_OPTIONS, ...CLUSTER_OPTIONS.filter((name) => name !== 'redisOptions')];

/** node-redis has these in `socket`. This package only reads the other options of that object. */
const ADDRESS_IN_SOCKET = ['host', 'port', 'path', 'tls'];

const REMOVE_IT = 'Check its spelling, or remove it';

/** @param options - the argument of `forRootAsync()`. */
export function findIgnoredAsyncOptions(options: object): IgnoredOption[] {
  return unknownNames(copyModuleOptions(options), ASYNC_OPTIONS).map((name) => ({
    option: `Option ${printValue(name)} beside the factory of forRootAsync()`,
    remedy: remedyBesideFactory(name),
  }));
}

function remedyBesideFactory(name: string): string {
  if (MODULE_OPTIONS.includes(name)) return 'Return it from the factory';
  if (isClientSetting(name)) return 'Put it into "connection", and return that from the factory';
  if (Object.hasOwn(CALL_OPTION_RULES, name)) return 'Put it into "defaults", and return that from the factory';

  const meant = findSimilarName(name, [...ASYNC_OPTIONS, ...MODULE_OPTIONS]);
  if (meant === undefined) return REMOVE_IT;
  return ASYNC_OPTIONS.includes(meant) ? renameTo(meant) : `${renameTo(meant)}, and return it from the factory`;
}

/**
 * Servers that have the same mistake count once. A client of the app is not searched.
 *
 * @param connection - the option `connection`, which has passed its checks.
 */
export function findIgnoredConnectionOptions(connection: unknown): IgnoredOption[] {
  const ignored = [connection].flat().flatMap(inConnection);
  return [...new Map(ignored.map((each) => [each.option, each])).values()];
}

function inConnection(connection: unknown): IgnoredOption[] {
  if (!isObject(connection)) return inServer(connection, 'connection');
  if (!isPlainObject(connection) || hasMethods(connection, 'duplicate')) return [];
  if (!('cluster' in connection)) return inServer(connection, 'connection');

  const { cluster, options } = connection;
  return [
    ...(cluster as readonly unknown[]).flatMap((node) => inServer(node, 'connection.cluster')),
    ...(isObject(options) ? inClusterOptions(options) : []),
  ];
}

function inClusterOptions(options: Readonly<Record<string, unknown>>): IgnoredOption[] {
  const { redisOptions } = options;
  const own = unknownNames(options, CLUSTER_OPTIONS).map((name) => ({
    option: optionIn('connection.options', name),
    remedy: remedyInClusterOptions(name),
  }));
  return isObject(redisOptions) ? [...own, ...inServer(redisOptions, 'connection.options.redisOptions')] : own;
}

function remedyInClusterOptions(name: string): string {
  const meant = findSimilarName(name, SERVER_OPTIONS);
  if (meant === undefined || findSimilarName(name, CLUSTER_OPTIONS) !== undefined) {
    return remedyInConnection(name, CLUSTER_OPTIONS);
  }
  return `Pass it as "${meant}" in "connection.options.redisOptions"`;
}

function inServer(server: unknown, path: string): IgnoredOption[] {
  if (typeof server === 'string') return inQuery(server, path);
  // A custom `Connector` may read any option.
  if (!isObject(server) || isSet(server, 'Connector')) return [];

  const own = unknownNames(server, IOREDIS_OPTIONS).map((name) => ({
    option: optionIn(path, name),
    remedy: remedyInConnection(name, SERVER_OPTIONS),
  }));
  const sentinels = Array.isArray(server.sentinels) ? (server.sentinels as readonly object[]) : [];
  return [...own, ...inSocket(server.socket, path), ...sentinels.flatMap((sentinel) => inSentinel(sentinel, path))];
}

/** @param path - the option that contains `socket`. */
function inSocket(socket: unknown, path: string): IgnoredOption[] {
  const names = isObject(socket) ? ADDRESS_IN_SOCKET.filter((name) => isSet(socket, name)) : [];
  return names.map((name) => ({ option: optionIn(`${path}.socket`, name), remedy: `Pass it directly in "${path}"` }));
}

/** @param path - the option that contains `sentinels`. */
function inSentinel(sentinel: object, path: string): IgnoredOption[] {
  return unknownNames(sentinel, SENTINEL_OPTIONS).map((name) => {
    // The login and the TLS of the Sentinels have names such as `sentinelPassword`.
    const meant = findSimilarName(`sentinel${name}`, SERVER_OPTIONS) ?? SERVER_OPTIONS.find((each) => each === name);
    return {
      option: optionIn(`${path}.sentinels`, name),
      remedy: meant === undefined ? remedyInConnection(name, SENTINEL_OPTIONS) : `Pass it as "${meant}" in "${path}"`,
    };
  });
}

function inQuery(address: string, path: string): IgnoredOption[] {
  if (!address.includes('?')) return [];

  // A `?` in a password that is not encoded makes the rest of that password look like a query.
  const mayBePassword = address.lastIndexOf('@') > address.indexOf('?');
  return unknownNames(parseAddress(address, path), IOREDIS_OPTIONS).map((name) => ({
    option: `${mayBePassword ? 'An unknown option' : `Option ${printValue(name)}`} in the URL of "${path}"`,
    remedy: mayBePassword
      ? 'Remove it. If it is part of a password, encode that with encodeURIComponent()'
      : remedyInConnection(name, SERVER_OPTIONS),
  }));
}

/** @param known - the options that belong in the place where `name` was found. */
function remedyInConnection(name: string, known: readonly string[]): string {
  const meant = findSimilarName(name, known);
  if (meant !== undefined) return renameTo(meant);

  if (name === 'url') return 'Pass its parts as options, such as "host" and "port"';
  if (MODULE_OPTIONS.includes(name)) return 'Pass it beside "connection", as an option of the module';
  return Object.hasOwn(CALL_OPTION_RULES, name) ? 'Put it into "defaults", beside "connection"' : REMOVE_IT;
}

function unknownNames(options: object, known: readonly string[]): string[] {
  return Object.keys(options).filter((name) => !known.includes(name) && isSet(options, name));
}

function optionIn(path: string, name: string): string {
  return `Option ${printValue(name)} in "${path}"`;
}

function renameTo(name: string): string {
  return `Rename it to "${name}"`;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
