import type { ServerOptions } from '../../stores/connection/endpoint.js';

/*
 * An app may pass a client of its own as the option `connection`. This package then opens its own connections to the
 * same server, with the options of that client.
 */

/** The options that an app may change while it runs, for example to rotate a password. */
const LOGIN_OPTIONS: readonly (keyof ServerOptions)[] = [
  'username',
  'password',
  'credentialsProvider',
  'sentinelUsername',
  'sentinelPassword',
  'sentinelCredentials',
];

/** The options that lead to the same server. All others only concern the behaviour of the app's client. */
const CONNECTION_OPTIONS: readonly (keyof ServerOptions)[] = [
  ...LOGIN_OPTIONS,
  'host',
  'port',
  'path',
  'family',
  'tls',
  'db',
  'keyPrefix',
  'connectionName',
  'enableReadyCheck',
  'noDelay',
  'Connector',
  'sentinels',
  'name',
  'natMap',
  'updateSentinels',
  'sentinelTLS',
  'enableTLSForSentinelMode',
];

/** Copies the options of the app's ioredis client. A custom `Connector` may read any option, so it gets all of them. */
export function fromIoredis(options: ServerOptions): ServerOptions {
  return options.Connector ? { ...options } : pick(options, CONNECTION_OPTIONS);
}

/** Reads the options of an app client now. The returned function reads only the login again. */
export function readOnce(read: () => ServerOptions): () => ServerOptions {
  const snapshot = read();
  return () => ({ ...snapshot, ...pick(read(), LOGIN_OPTIONS) });
}

/** Recognises a client by its methods, because an app may have several copies and versions of its package. */
export function hasMethods(value: object, ...names: readonly string[]): boolean {
  return names.every((name) => typeof (value as Record<string, unknown>)[name] === 'function');
}

export function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

function pick(options: ServerOptions, names: readonly (keyof ServerOptions)[]): ServerOptions {
  return Object.fromEntries(names.map((name) => [name, options[name]]));
}
