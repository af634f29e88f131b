import type { RedisOptions } from 'ioredis';
import { RedisLockOptionsError } from '../errors/redis-lock-options.error.js';
import { printValue } from '../errors/print-value.js';
import { readIoredisText } from './ioredis-text.js';
import { IS_IT_SET } from './text-values.js';

/** The address of one server, its database, and the login. */
type AddressParts = Readonly<Partial<Record<'host' | 'port' | 'db' | 'username' | 'password', unknown>>>;

/** An error in one part of a place. `value` can be printed: it contains no password. */
type AddressFault = { readonly part: string; readonly value: string; readonly remedy: string };

/** The error for a wrong option. `value` must be printable, without a password. */
export function wrongOption(option: string, value: string, remedy: string): RedisLockOptionsError {
  return new RedisLockOptionsError({ option, value, remedy });
}

const MAX_PORT = 65_535;

/** How a missing value looks in a string, also within a name: `undefined.cache.example`. */
const MISSING_HOST = /^(?:null|nan|none)$|(?:^|[.-])undefined(?:$|[.-])|\[object /iu;
const MISSING_SECRET = /^(?:undefined|null|NaN|\[object \w+\])$/u;

/** A variable that no shell or template has replaced. Hosts never contain these characters, but passwords do. */
const PLACEHOLDER_HOST = /[$%{}<>]/u;
const PLACEHOLDER = /\$\{\w+\}|\{\{\s*\w+\s*\}\}|^\$[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+$/u;

/** Empty text, a number with a typo or a comment, or the value that Kubernetes gives to `REDIS_PORT`. */
const NEARLY_A_PORT = /^[\s"'-]*(?:\d{1,5}(?:[.,]\d{1,3})?)?[\s"',;]*(?: #.*)?$|^tcp:\/\/[^@]*$/u;

const HOST_NAME = /^[\p{L}\p{N}._-]+$/u;
const IPV6 = /^[\da-f:.]*:[\da-f:.]*:[\da-f:.]*(?:%[\w.-]+)?$/iu;

/**
 * Finds a part that probably comes from a variable that is not set. Parts that are `undefined` or `null` are fine,
 * because they have defaults.
 */
export function faultOfAddress({ host, port, db, username, password }: AddressParts): AddressFault | undefined {
  const hostRemedy = isGiven(host) ? remedyForHost(host) : undefined;
  if (hostRemedy !== undefined) {
    // Any other value here may be a password.
    const isMissing = typeof host !== 'string' || host.trim() === '' || MISSING_HOST.test(tidyHost(host));
    return { part: 'host', value: isMissing ? printValue(host) : 'not the name of a server', remedy: hostRemedy };
  }
  if (isGiven(port) && !isWithin(1, port, MAX_PORT)) {
    // Other text after a colon may be a password.
    const isPrintable = typeof port !== 'string' || NEARLY_A_PORT.test(port) || MISSING_SECRET.test(port);
    const value = isPrintable ? printValue(port) : 'not a number';
    return { part: 'port', value, remedy: `pass a port from 1 to ${MAX_PORT}; ${IS_IT_SET}` };
  }
  // ioredis would end the process when it selects such a database.
  if (isGiven(db) && !isWithin(0, db, Infinity)) {
    return { part: 'db', value: printValue(db), remedy: `pass the number of a database; ${IS_IT_SET}` };
  }
  for (const [part, text] of Object.entries({ username, password })) {
    if (typeof text !== 'string') continue;
    if (MISSING_SECRET.test(text)) return { part, value: printValue(text), remedy: IS_IT_SET };
    // As in a file that an editor has ended.
    if (/[\r\n]$/u.test(text)) {
      return { part, value: 'a text that ends with a line break', remedy: 'remove the line break, as trim() does' };
    }
    if (isPlaceholder(text)) return { part, value: 'the name of a variable, not its value', remedy: IS_IT_SET };
  }
  return undefined;
}

/** Whether a text contains the name of a variable instead of its value, as in `${REDIS_HOST}`. */
export function isPlaceholder(text: string): boolean {
  return PLACEHOLDER.test(text);
}

export function isIPv6(host: string): boolean {
  return IPV6.test(host);
}

/** Removes spaces, line breaks and brackets around a host. Node would include them when it looks up the name. */
export function tidyHost(host: string): string {
  return host.trim().replace(/^\[(.*)\]$/u, '$1');
}

function remedyForHost(host: unknown): string | undefined {
  if (typeof host !== 'string') return 'pass the name or the address of a server';
  const name = tidyHost(host);
  if (name === '' || MISSING_HOST.test(name)) return IS_IT_SET;
  if (isIPv6(name) || HOST_NAME.test(name)) return undefined;
  if (PLACEHOLDER_HOST.test(name)) return 'it contains the name of a variable, not its value; expand it first';
  if (name.includes('://')) return 'pass a URL as the connection itself, not as its host';
  return 'pass a name or an address alone, and the port as port';
}

/** Whether it is an integer, also as text, between two others. */
function isWithin(least: number, value: unknown, most: number): boolean {
  const number = typeof value === 'string' && /^\s*\d+\s*$/u.test(value) ? Number(value) : value;
  return Number.isInteger(number) && (number as number) >= least && (number as number) <= most;
}

/** Options that say where Redis is. One of them is enough. */
const ADDRESS_OPTIONS = ['host', 'path', 'sentinels', 'Connector'];

/** @throws {RedisLockOptionsError} when options that should say where Redis is are all `undefined`. */
export function assertAddressIsSet(option: string, options: object): void {
  const unset = ADDRESS_OPTIONS.find((name) => name in options && !isSet(options, name));
  if (unset === undefined || ADDRESS_OPTIONS.some((name) => isSet(options, name))) return;
  throw wrongOption(`${option}.${unset}`, 'undefined', 'pass where Redis is, or leave it out for localhost');
}

export function isSet(options: object, name: string): boolean {
  return isGiven((options as Record<string, unknown>)[name]);
}

/** Recognises a client by its methods, because an app may have several copies and versions of its package. */
export function hasMethods(value: object, ...names: readonly string[]): boolean {
  return names.every((name) => typeof (value as Record<string, unknown>)[name] === 'function');
}

function isGiven(value: unknown): boolean {
  return value !== undefined && value !== null;
}

/**
 * Returns the options with their text converted, and with a host that can be looked up.
 *
 * @throws {RedisLockOptionsError} when a part is wrong, such as a host that comes from a variable that is not set.
 */
export function checkedAddress(given: RedisOptions, option: string): RedisOptions {
  // ioredis does not use the port with Sentinels or a socket, so its variable may be empty.
  const hasUnusedPort = Boolean(given.sentinels ?? given.path) && typeof given.port === 'string';
  const options = readIoredisText(hasUnusedPort ? withoutPort(given) : given, option);
  const { sentinels, path, host, ...others } = options;
  // ioredis uses neither host nor port with these.
  const address = sentinels || path ? { ...others, port: undefined } : { ...others, host };
  const fault = faultOfAddress(address);
  if (fault !== undefined) throw wrongOption(`${option}.${fault.part}`, fault.value, fault.remedy);
  if (sentinels && !options.name && !options.Connector) {
    const remedy = 'pass the name by which the Sentinels know the master';
    throw wrongOption(`${option}.name`, printValue(options.name), remedy);
  }
  if (sentinels) return { ...options, sentinels: checkedSentinels(sentinels, `${option}.sentinels`) };
  return typeof host === 'string' && tidyHost(host) !== host ? { ...options, host: tidyHost(host) } : options;
}

function withoutPort({ port: _port, ...others }: RedisOptions): RedisOptions {
  return others;
}

function checkedSentinels(sentinels: unknown, option: string): NonNullable<RedisOptions['sentinels']> {
  const isList = Array.isArray(sentinels) && sentinels.length > 0;
  if (!isList || !sentinels.every((each) => typeof each === 'object' && each !== null)) {
    throw wrongOption(option, printValue(sentinels), 'pass an array of at least one sentinel, as in [{ host, port }]');
  }
  return sentinels.map((sentinel: object): object => {
    assertAddressIsSet(option, sentinel);
    return checkedAddress(sentinel, option);
  });
}
