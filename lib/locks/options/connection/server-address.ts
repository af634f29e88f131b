import type { RedisOptions } from 'ioredis';
import { printValue } from '../../../api/errors/print-value.js';
import { LOCALHOST_IS_LOCAL } from '../../../api/errors/remedies.js';
import { joinRemedies, wrongOption, type Wording } from '../option-rules.js';
import { EXPAND_IT, IS_IT_SET } from '../text-values.js';
import { readIoredisText } from './ioredis-text.js';

/*
 * Validates the parts of a server's address. Most mistakes come from an environment variable that is not set or not
 * expanded. A misplaced password can end up in the host or the port. So an error only prints a string from there if it
 * is clearly an unset value, such as `"undefined"`.
 */

/** The address of one server, its database, and the login. */
type AddressParts = Readonly<Partial<Record<'host' | 'port' | 'db' | 'username' | 'password', unknown>>>;

/** A mistake in one part of an address. `value` is safe to print. */
type AddressFault = { readonly part: string; readonly value: string; readonly remedy: Wording };

const MAX_PORT = 65_535;

/** How a missing value looks in a string, also within a name: `undefined.cache.example`. */
const MISSING_HOST = /^(?:null|nan|none)$|(?:^|[.-])undefined(?:$|[.-])|\[object /iu;
const MISSING_SECRET = /^(?:undefined|null|NaN|\[object \w+\])$/u;

/** A variable that no shell or template has replaced. A host never contains these characters. */
const PLACEHOLDER_HOST = /[$%{}<>]/u;
/** The same for any text. A password may contain those characters, so only whole references match. */
const PLACEHOLDER = /\$\{\w+\}|\{\{\s*\w+\s*\}\}|^\$[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+$/u;

const HOST_NAME = /^[\p{L}\p{N}_-][\p{L}\p{N}._-]*$/u;
const IPV6 = /^[\da-f.]*:[\da-f.]*:[\da-f:.]*(?:%[\w.-]+)?$/iu;

/**
 * Finds a part that probably comes from a variable that is not set. Parts that are `undefined` or `null` are fine,
 * because they have defaults.
 */
export function faultOfAddress({ host, port, db, username, password }: AddressParts): AddressFault | undefined {
  return (
    faultOfHost(host) ??
    faultOfPort(port) ??
    faultOfDatabase(db) ??
    faultOfLogin('username', username) ??
    faultOfLogin('password', password)
  );
}

function faultOfHost(host: unknown): AddressFault | undefined {
  const remedy = isGiven(host) ? remedyForHost(host) : undefined;
  return remedy === undefined ? undefined : { part: 'host', value: printPart(host, 'not a valid host name'), remedy };
}

function faultOfPort(port: unknown): AddressFault | undefined {
  if (!isGiven(port) || isIntegerInRange(port, 1, MAX_PORT)) return undefined;

  const remedy = `pass a port from 1 to ${MAX_PORT}; ${IS_IT_SET}`;
  return { part: 'port', value: printPart(port, 'not a number'), remedy };
}

/** @param description - printed instead of `value` if that is a string that may contain a password. */
function printPart(value: unknown, description: string): string {
  const isSafe = typeof value !== 'string' || value.trim() === '' || isMissingValue(value);
  return isSafe ? printValue(value) : description;
}

/**
 * True for an unset value such as `undefined`, or a host name that contains one, such as `undefined.cache.example`.
 * False if the string has anything else around it, which could be a password.
 */
function isMissingValue(text: string): boolean {
  return MISSING_SECRET.test(text) || (HOST_NAME.test(text) && MISSING_HOST.test(text));
}

/** ioredis would end the process when it selects an invalid database. */
function faultOfDatabase(db: unknown): AddressFault | undefined {
  if (!isGiven(db) || isIntegerInRange(db, 0, Infinity)) return undefined;

  return { part: 'db', value: printValue(db), remedy: `pass a database number; ${IS_IT_SET}` };
}

function faultOfLogin(part: 'username' | 'password', text: unknown): AddressFault | undefined {
  if (typeof text !== 'string') return undefined;
  if (MISSING_SECRET.test(text)) return { part, value: printValue(text), remedy: IS_IT_SET };

  // A secret that was read from a file often has the file's last line break.
  if (/[\r\n]$/u.test(text)) {
    return { part, value: 'a string that ends with a line break', remedy: 'remove the line break, as trim() does' };
  }

  return isPlaceholder(text) ? { part, value: 'an unexpanded variable', remedy: EXPAND_IT } : undefined;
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

function remedyForHost(host: unknown): Wording | undefined {
  if (typeof host !== 'string') return 'pass a host name or an IP address';

  const name = tidyHost(host);
  if (name === '' || MISSING_HOST.test(name)) return IS_IT_SET;
  if (isIPv6(name) || HOST_NAME.test(name)) return undefined;

  if (PLACEHOLDER_HOST.test(name)) return joinRemedies('it contains an unexpanded variable', EXPAND_IT);
  if (name.includes('://')) return 'pass a URL as the connection itself, not as its host';
  return 'pass only the host name or IP address, and put the port in "port"';
}

/** Also accepts an integer as text. */
function isIntegerInRange(value: unknown, min: number, max: number): boolean {
  const number = typeof value === 'string' && /^\s*\d+\s*$/u.test(value) ? Number(value) : value;
  if (typeof number !== 'number' || !Number.isInteger(number)) return false;

  return number >= min && number <= max;
}

/** Options that say where Redis is. One of them is enough. */
const ADDRESS_OPTIONS = ['host', 'path', 'sentinels', 'Connector'];

/**
 * Catches `{ host: process.env.REDIS_HOST }` with a variable that is not set. Options without such a key mean
 * localhost.
 *
 * @throws {RedisLockOptionsError} when an option for the address is present but `undefined`, and no other one is set.
 */
export function assertAddressIsSet(option: string, options: object): void {
  const unset = ADDRESS_OPTIONS.find((name) => name in options && !isSet(options, name));
  if (unset === undefined || ADDRESS_OPTIONS.some((name) => isSet(options, name))) return;

  throw wrongOption(
    `${option}.${unset}`,
    'undefined',
    `pass the Redis address, or leave it out for localhost. ${LOCALHOST_IS_LOCAL}`,
  );
}

export function isSet(options: object, name: string): boolean {
  return isGiven((options as Record<string, unknown>)[name]);
}

function isGiven(value: unknown): boolean {
  return value !== undefined && value !== null;
}

/**
 * Returns the options with text such as `'6379'` converted to numbers and booleans, and with a host that can be looked
 * up.
 *
 * @throws {RedisLockOptionsError} when a part is wrong, such as a host that comes from a variable that is not set.
 */
export function checkedAddress(given: RedisOptions, option: string): RedisOptions {
  // ioredis does not use the port with Sentinels or a socket, so its variable may be empty.
  const hasUnusedPort = Boolean(given.sentinels ?? given.path) && typeof given.port === 'string';
  const options = readIoredisText(hasUnusedPort ? withoutPort(given) : given, option);

  const { sentinels, path, host, ...others } = options;
  // With Sentinels or a socket, ioredis ignores the host and the port, so they are not checked.
  const address = sentinels || path ? { ...others, port: undefined } : { ...others, host };
  const fault = faultOfAddress(address);
  if (fault !== undefined) throw wrongOption(`${option}.${fault.part}`, fault.value, fault.remedy);

  if (sentinels) {
    if (!options.name && !options.Connector) {
      const remedy = 'pass the master name that the Sentinels monitor';
      throw wrongOption(`${option}.name`, printValue(options.name), remedy);
    }
    return { ...options, sentinels: checkedSentinels(sentinels, `${option}.sentinels`) };
  }

  return typeof host === 'string' && tidyHost(host) !== host ? { ...options, host: tidyHost(host) } : options;
}

function withoutPort({ port: _port, ...others }: RedisOptions): RedisOptions {
  return others;
}

function checkedSentinels(sentinels: unknown, option: string): NonNullable<RedisOptions['sentinels']> {
  const isList = Array.isArray(sentinels) && sentinels.length > 0;
  if (!isList) {
    throw wrongOption(option, printValue(sentinels), 'pass an array of at least one sentinel, as in [{ host, port }]');
  }
  if (!sentinels.every((each) => typeof each === 'object' && each !== null)) {
    const remedy = "pass each Sentinel as { host, port }, as in [{ host: 'sentinel-1', port: 26379 }]";
    throw wrongOption(option, 'an array with an item that is not an object', remedy);
  }

  return sentinels.map((sentinel: object): object => {
    assertAddressIsSet(option, sentinel);
    return checkedAddress(sentinel, option);
  });
}
