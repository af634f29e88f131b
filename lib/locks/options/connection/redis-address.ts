import type { RedisOptions } from 'ioredis';
import { printValue } from '../../../api/errors/print-value.js';
import { trimAndUnquote } from '../../../util/trim-and-unquote.js';
import { joinRemedies, wrongOption } from '../option-rules.js';
import { EXPAND_IT, IS_IT_SET } from '../text-values.js';
import { isIoredisOption, parseTlsFlag, readIoredisText } from './ioredis-text.js';
import {
  assertAddressIsSet,
  checkedAddress,
  faultOfAddress,
  isIPv6,
  isPlaceholder,
  tidyHost,
} from './server-address.js';
import { assertSizes } from './size-limits.js';
import { checkTls } from './tls-option.js';

const IS_TLS_BY_PROTOCOL: Readonly<Record<string, boolean>> = {
  'redis:': false,
  'rediss:': true,
  'valkey:': false,
  'valkeys:': true,
};

const URL_START = /^(?:([a-z][a-z\d+.-]*):)?\/\//iu;

const SOCKET_PATH = /^\/(?!\/)/u;

/** Options in the query of a URL that stay strings. Others may become numbers or booleans. */
const STRING_OPTIONS = /name|password|prefix|host|path|role|tag|tls/iu;

const ONE_ADDRESS =
  'pass one address, such as redis://user:password@host:6379/0, rediss://… for TLS, host:6379 or /run/redis.sock';

const HOW_TO_WRITE = {
  module: `${ONE_ADDRESS}. For Sentinel, a Cluster, a quorum or 'memory:', see docs/configuration.md#connection`,
  cli: `${ONE_ADDRESS}. For several servers, repeat --url, and pass --sentinel NAME, --cluster or --quorum`,
};

/** The advice for a malformed URL. `new URL()` does not say which part is wrong, so this covers the usual causes. */
const CHECK_URL = joinRemedies(
  'encode its user and password with encodeURIComponent(), which turns # into %23',
  'check that it has a host, that its port is a number up to 65535, and that its variables are set and expanded',
  HOW_TO_WRITE,
);

/** The parts of an address, without percent-encoding. A part that the address lacks is empty. */
interface UrlParts {
  readonly protocol: string;
  readonly username: string;
  readonly password: string;
  readonly host: string;
  readonly port: string;
  /** Without its first slash. */
  readonly path: string;
  readonly query: URLSearchParams;
}

/**
 * Reads a URL, `host:port`, a port, or the path of a Unix socket. Errors do not repeat the text, because it may contain
 * a password.
 *
 * @throws {RedisLockOptionsError} when the text is not an address, or a part of it comes from a variable that is not
 *   set.
 */
export function parseAddress(text: string, option: string): RedisOptions {
  assertSizes({ [option]: text });
  const address = trimAndUnquote(text);
  const options = readAddress(address, option);
  assertSizes(options, `${option}.`);

  const fault = faultOfAddress(options);
  if (fault === undefined) return options;

  const remedy = URL_START.test(address) ? fault.remedy : joinRemedies(fault.remedy, HOW_TO_WRITE);
  throw wrongOption(option, `an address whose ${fault.part} is ${fault.value}`, remedy);
}

/**
 * Reads the address of one server, which is given as a port of this machine, as text, or as options of ioredis.
 *
 * @param option - the name of the option, for errors.
 * @throws {RedisLockOptionsError} when a part is wrong, or comes from a variable that is not set.
 */
export function readServer(server: number | string | object, option: string): RedisOptions {
  if (typeof server === 'number') return checkedAddress({ port: server }, option);
  if (typeof server === 'object') assertAddressIsSet(option, server);

  const options =
    typeof server === 'string' ? readIoredisText(parseAddress(server, option), option) : checkedAddress(server, option);
  checkTls(options, option);
  return options;
}

/**
 * Lists the parts of a valid address that `parseAddress()` may ignore, so that the caller can check them.
 *
 * - `inQuery`: all query options. A later option, or another part of the URL, may override one.
 * - `restOfPath`: the path without the database number, such as `cache` in `/0/cache` or `/cache`.
 */
export function listSettings(text: string): { restOfPath: string; inQuery: [name: string, value: string][] } {
  const address = trimAndUnquote(text);
  if (SOCKET_PATH.test(address)) return { restOfPath: '', inQuery: settingsOf(splitSocket(address).query) };

  const { path = '', query = new URLSearchParams() } = parseUrl(address) ?? {};
  const hasDatabase = !Number.isNaN(Number.parseInt(path, 10));
  return { restOfPath: path.replace(hasDatabase ? /^[^/]*\/*/u : /^\/*/u, ''), inQuery: settingsOf(query) };
}

function readAddress(text: string, option: string): RedisOptions {
  if (text === '') throw wrongOption(option, 'an empty string', joinRemedies(IS_IT_SET, HOW_TO_WRITE));
  if (isPlaceholder(text)) throw wrongOption(option, 'a string with an unexpanded variable', EXPAND_IT);

  if (/^\d+$/u.test(text)) return { port: Number(text) };
  if (isIPv6(text)) return { host: text };
  if (SOCKET_PATH.test(text)) {
    const { path, query } = splitSocket(text);
    return { ...readQuery(query), path };
  }

  // A single word could be a host. But it is more likely the name of a connection, or a password.
  const isSingleWord = /^[^.:@/?#]+$/u.test(text) && text !== 'localhost';
  if (isSingleWord && faultOfAddress({ host: text }) === undefined) {
    throw wrongOption(option, 'a string that is not a Redis URL', HOW_TO_WRITE);
  }

  // A URL without its `//`, such as `rediss:secret@host`, would be parsed with `rediss` as the user name, and would
  // connect without TLS.
  const lacksSlashes = !URL_START.test(text) && /^(?:rediss|valkeys):|^(?:redis|valkey):.*@/iu.test(text);
  if (lacksSlashes) throw wrongOption(option, 'a URL without its //', HOW_TO_WRITE);

  const url = parseUrl(text);
  if (url === undefined) throw wrongOption(option, 'a malformed address', CHECK_URL);
  return readUrl(url, option);
}

function splitSocket(text: string): Pick<UrlParts, 'path' | 'query'> {
  const [path = '', query] = text.split(/\?(.*)/su);
  return { path, query: new URLSearchParams(query) };
}

/** Returns `undefined` for a malformed URL. The scheme is optional. */
function parseUrl(text: string): UrlParts | undefined {
  const [start = '', scheme = 'redis'] = URL_START.exec(text) ?? [];
  const rest = text.slice(start.length);

  // An empty port variable turns `host:${PORT}` into `host:`. Refuse that, because `new URL()` would accept it, and the
  // default port would be used.
  if (/^[^/?#]*:\s*(?:[/?#]|$)/u.test(rest)) return undefined;

  try {
    const url = new URL(`${scheme}://${withoutWhiteSpace(rest)}`);
    if (endsTooEarly(url)) return undefined;

    return {
      protocol: url.protocol,
      username: decodeURIComponent(url.username),
      password: decodeURIComponent(url.password),
      host: tidyHost(decodeURIComponent(url.hostname)),
      port: url.port,
      path: decodeURIComponent(url.pathname.slice(1)),
      // `slice(1)` drops one `?` and `URLSearchParams` another, so the `??` from `${base}?${other.search}` works too.
      query: new URLSearchParams(url.search.slice(1)),
    };
  } catch {
    // The parser's error carries the URL with its password, so it must not become a `cause`.
    return undefined;
  }
}

/**
 * Removes the spaces that an env file may leave around the port, and percent-encodes all other whitespace. `new URL()`
 * would silently drop a tab from a password, and would reject spaces around a host or port.
 */
function withoutWhiteSpace(text: string): string {
  return text.replace(/^([^/?#]*:)\s*(\d+)\s*(?=[/?#]|$)/u, '$1$2').replace(/\s/gu, encodeURIComponent);
}

/**
 * True if `new URL()` has ended the host too early, so that the real host or a second one comes after it. That happens
 * if a password has an unencoded `/`, `?` or `#`: `redis://u:12#b@host` parses as the host `u`. It also happens with a
 * list of hosts, as in `redis://a/0,b/0`.
 */
function endsTooEarly({ pathname, search, hash }: URL): boolean {
  const unknownSettings = search
    .replace(/^\?+/u, '')
    .split('&')
    .filter((setting) => !isIoredisOption(setting.split('=')[0] ?? ''));
  return pathname.includes(',') || [pathname, ...unknownSettings, hash].some((part) => part.includes('@'));
}

function readUrl({ protocol, username, password, host, port, path, query }: UrlParts, option: string): RedisOptions {
  const isEncrypted = IS_TLS_BY_PROTOCOL[protocol];
  if (isEncrypted === undefined) {
    throw wrongOption(option, `a URL whose scheme is ${printValue(protocol)}`, HOW_TO_WRITE);
  }

  const options = readQuery(query);
  const hasAddressInQuery = options.host !== undefined || options.path !== undefined;
  if (host === '' && !hasAddressInQuery) {
    throw wrongOption(option, 'an address without a host', joinRemedies(IS_IT_SET, HOW_TO_WRITE));
  }

  const isTlsOffInQuery = typeof options.tls === 'string' && parseTlsFlag(options.tls) === false;
  if (isEncrypted && isTlsOffInQuery) {
    throw wrongOption(
      option,
      'a URL whose scheme enables TLS, but whose query disables it',
      'leave out one of them. Keep the scheme to encrypt the connection',
    );
  }

  return {
    ...options,
    ...((username !== '' || password !== '') && { username, password }),
    ...(host !== '' && { host }),
    ...(port !== '' && { port: Number(port) }),
    ...readDatabase(path, option),
    ...(isEncrypted && { tls: options.tls ?? {} }),
  };
}

function readDatabase(path: string, option: string): RedisOptions {
  const [missing] = /^(?:undefined|null|NaN)\b/u.exec(path) ?? [];
  if (missing !== undefined) throw wrongOption(option, `an address whose database is ${missing}`, IS_IT_SET);
  if (/[$%{}<>]/u.test(path)) {
    throw wrongOption(option, 'an address whose database is an unexpanded variable', EXPAND_IT);
  }

  const db = Number.parseInt(path, 10);
  return Number.isNaN(db) ? {} : { db };
}

/** Converts the options in the query. ioredis would keep them as strings, so `'false'` would switch an option on. */
function readQuery(query: URLSearchParams): RedisOptions {
  const convert = (name: string, text: string): unknown => {
    if (STRING_OPTIONS.test(name)) return text;
    if (text === 'true' || text === 'false') return text === 'true';
    return /^\d{1,15}$/u.test(text) ? Number(text) : text;
  };

  return Object.fromEntries(settingsOf(query).map(([name, text]) => [name, convert(name, text)]));
}

function settingsOf(query: URLSearchParams): [name: string, value: string][] {
  return [...query].filter(([, value]) => value !== '');
}
