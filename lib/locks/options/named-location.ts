// Works out which *place* (server, database and prefix) a setting names, whichever client or library the setting was
// written for. ignored-location.ts compares that with the place that the locks actually use.
import { printValue } from '../../api/errors/print-value.js';
import { trimAndUnquote } from '../../util/trim-and-unquote.js';
import type { Endpoint, ServerOptions } from '../stores/connection/endpoint.js';
import { hasMethods, isPlainObject } from './connection/app-client-options.js';
import { endpointOf, isMemory } from './connection/connection-option.js';
import { parseAddress } from './connection/redis-address.js';
import { comparableHost } from './connection/same-server.js';
import { faultOfAddress, tidyHost } from './connection/server-address.js';
import { findSimilarName } from './similar-name.js';

/**
 * The parts of a place, each with the option names that Redis clients use for it. A `namespace` is a prefix too, but it
 * is listed separately, because those names may be meant for a cache or a queue.
 */
const NAMES_BY_PART = {
  host: ['host', 'hostname'],
  port: ['port'],
  path: ['path', 'socketPath', 'unixSocket'],
  master: ['master', 'masterName', 'sentinelName'],
  db: ['db', 'database', 'dbIndex', 'dbNum', 'dbNumber', 'databaseIndex', 'databaseNumber'],
  keyPrefix: ['keyPrefix', 'lockPrefix'],
  namespace: ['prefix', 'namespace'],
};

/** Settings whose value is an address, a list of addresses, or only a host. */
const HOST_NAMES = ['address', 'endpoint', 'hosts', 'server', 'servers'];

/** Settings whose value is an address, a client, an object with more settings, or a list of those. */
const CONNECTION_NAMES = `client clients cluster config connection connectionString connectionUri connectionUrl
  defaults dsn nodes options redis redisOptions rootNodes sentinelRootNodes sentinels socket uri url urls`.split(
  /\s+/u,
);

/**
 * For these options, a single word is a flag or a choice instead of a host, as in `cluster: '0'` or
 * `client: 'ioredis'`.
 */
const SWITCH_NAMES = ['client', 'cluster', 'config', 'nodes', 'redis', 'sentinels'];

const ALL_NAMES = [...HOST_NAMES, ...CONNECTION_NAMES, ...Object.values(NAMES_BY_PART).flat()];

/** What a variable that is empty or not set becomes in a string. */
const NO_VALUE = /^(?:undefined|null|NaN|)$/u;

const SINGLE_WORD = /^(?:[01]|[a-z][\w-]*)$/iu;

const MEMORY = 'memory:';

/**
 * The placeholder for the host of an address that cannot be parsed. It never equals a real host, and is never printed.
 */
const UNREADABLE = '?';

export type Part = keyof typeof NAMES_BY_PART;

/** A server, database and prefix. A setting may name only some of these parts. */
export type Place = Readonly<Partial<Record<Part, string>>>;

/** If an option can name a place, returns its standard name, such as `url` for `REDIS_URL`. Otherwise `undefined`. */
export function findLocationName(name: string): string | undefined {
  const find = (word: string): string | undefined => findSimilarName(word, ALL_NAMES, {});
  return find(name) ?? find(name.replace(/^(?:redis|lock)/iu, ''));
}

/**
 * Returns the places that a setting names. The list is empty if the setting is about something else, or has no value.
 */
export function placesNamedBy(name: string, value: unknown, parents: readonly unknown[] = []): Place[] {
  const known = findLocationName(name);
  if (known === undefined || parents.includes(value)) return [];

  if (Array.isArray(value)) return value.flatMap((item) => placesNamedBy(known, item, [...parents, value]));

  const part = (Object.keys(NAMES_BY_PART) as Part[]).find((each) => NAMES_BY_PART[each].includes(known));
  if (typeof value === 'string' || typeof value === 'number') {
    const text = String(value);
    if (NO_VALUE.test(trimAndUnquote(text))) return [];
    return part === undefined ? placesOfAddress(known, text) : [{ [part]: text }];
  }

  if (part !== undefined || typeof value !== 'object' || value === null) return [];
  if (hasMethods(value, 'duplicate') || !isPlainObject(value)) return placesOfConnection(value) ?? [];

  // Next to `sentinels`, `name` is the name of the master. Anywhere else, it is only a label.
  const nameOf = (key: string): string => (key === 'name' && 'sentinels' in value ? 'master' : key);
  return Object.entries(value).flatMap(([key, inner]) => placesNamedBy(nameOf(key), inner, [...parents, value]));
}

/**
 * Returns the places in an address string. A full URL implies the default port and database if it has none. A short
 * form such as `host:6380` only names the parts that it spells out.
 */
function placesOfAddress(name: string, text: string): Place[] {
  if (SWITCH_NAMES.includes(name) && SINGLE_WORD.test(trimAndUnquote(text))) return [];

  const places = placesOfConnection(text);
  // The text is not a valid address. Only an option such as `server` may be a bare host name. In any other option, the
  // text may be a password, so it must not be printed.
  if (places === undefined) return [{ host: HOST_NAMES.includes(name) ? text : UNREADABLE }];

  const isWhole = text.includes('//') || isMemory(text);
  return isWhole ? places : placesNamedBy('options', parseAddress(text, name));
}

/** Returns `undefined` if the module would not accept the value as its `connection`. */
function placesOfConnection(connection: unknown): Place[] | undefined {
  try {
    return placesOf(endpointOf({ connection: connection as string }));
  } catch {
    return undefined;
  }
}

/** Returns a place for each server, Sentinel or Cluster start node. `keyPrefix` is the client's, not the module's. */
export function placesOf(endpoint: Endpoint): Place[] {
  if (endpoint.kind === 'memory') return [{ host: MEMORY }];
  if (endpoint.kind === 'quorum') return endpoint.nodes.flatMap(placesOf);

  const options = endpoint.read();
  const shared = {
    db: String(options.db ?? 0),
    ...(options.keyPrefix && { keyPrefix: options.keyPrefix }),
    ...(options.name && { master: options.name }),
  };
  const servers =
    endpoint.kind === 'cluster'
      ? endpoint.startNodes.map((node) => ({ ...options, ...node }))
      : (options.sentinels?.map(({ host, port }) => ({ host, port: port ?? 26379 })) ?? [options]);
  return servers.map(({ host, port, path }: ServerOptions) => ({
    ...(path ? { path } : { host: host ?? 'localhost', port: String(port ?? 6379) }),
    ...shared,
  }));
}

/** True if two strings mean the same value for this part, such as the hosts `localhost` and `127.0.0.1`. */
export function isSamePart(part: Part, one: string, other: string | undefined): boolean {
  if (other === undefined) return false;
  if (part === 'keyPrefix' || part === 'namespace') return one === other;

  const [first, second] = [one, other].map(trimAndUnquote) as [string, string];
  if (part === 'host') return comparableHost(tidyHost(first)) === comparableHost(tidyHost(second));
  return first === second || (/^\d+$/u.test(first) && Number(first) === Number(second));
}

const LABELS: Readonly<Record<Part, string>> = {
  host: 'host',
  port: 'port',
  path: 'socket',
  master: 'master',
  db: 'database',
  keyPrefix: 'prefix',
  namespace: 'prefix',
};

/**
 * Describes a part for an error message, as in `the database 3`. If the value may contain a password, as a malformed
 * address may, the result is only `another host` or the like.
 */
export function describePart(part: Part, text: string): string {
  const isPrefix = LABELS[part] === 'prefix';
  const isAddress = part === 'host' || part === 'port';
  const isSafe = isAddress
    ? text === MEMORY || faultOfAddress({ [part]: text }) === undefined
    : !(isPrefix ? /[@=]|\/\//u : /[@=:]/u).test(text);
  if (!isSafe) return `another ${LABELS[part]}`;

  return `the ${LABELS[part]} ${/^\d{1,9}$/u.test(text) ? text : printValue(text)}`;
}
