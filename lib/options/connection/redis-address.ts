import type { RedisOptions } from 'ioredis';
import { trimAndUnquote } from '../../engine/util/trim-and-unquote.js';
import type { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { KEEP_SETTINGS } from '../../errors/remedies.js';
import { joinRemedies, wrongOption, type Wording } from '../option-rules.js';
import { EXPAND_IT, IS_IT_SET } from '../text-values.js';
import { parseTlsFlag, readIoredisText } from './ioredis-text.js';
import {
  checkedAddress,
  faultOfAddress,
  isIPv6,
  isPlaceholder,
  assertAddressIsSet,
  tidyHost,
} from './server-address.js';
import { checkTls } from './tls-option.js';

const IS_TLS_BY_SCHEME: Readonly<Record<string, boolean>> = {
  redis: false,
  rediss: true,
  valkey: false,
  valkeys: true,
};

const URL_START = /^(?:([a-z][a-z\d+.-]*):)?\/\//iu;

const SOCKET_PATH = /^\/(?!\/)/u;

/** Forms of addresses that only other clients accept, each with its description and its equivalent here. */
const OTHER_FORMS: readonly (readonly [form: RegExp, value: string, remedy: Wording])[] = [
  [
    /^[a-z+-]*(?:unix|socket|file):\/|^[a-z]+:\/{3}[^\d?]|^[.~]|^[^@?]*\.sock$/iu,
    'a Unix socket in an unsupported form',
    "pass only its absolute path, as in '/run/redis.sock'",
  ],
  [
    /^[a-z+-]*sentinel:\/\//iu,
    'a Sentinel URL',
    {
      module: `pass { sentinels: [{ host, port }], name }. ${KEEP_SETTINGS}`,
      cli: `pass redis:// URLs with --sentinel NAME. ${KEEP_SETTINGS}`,
    },
  ],
  [
    /^[a-z+-]*cluster:\/\//iu,
    'a Cluster URL',
    {
      module: `pass { cluster: [{ host, port }] }. ${KEEP_SETTINGS}`,
      cli: `pass redis:// URLs with --cluster. ${KEEP_SETTINGS}`,
    },
  ],
  [
    /^[^@?=]*,[^@=]*$/u,
    'a list',
    {
      module: `pass { cluster: [{ host, port }] }, or an array of independent servers. ${KEEP_SETTINGS}`,
      cli: `pass each as a URL, with --cluster or --quorum. ${KEEP_SETTINGS}`,
    },
  ],
];

/** User and password, host, port, path, query. */
const URL_PARTS = /^(?:([^/?#]*)@)?(\[[^\]]*\]|[^:/?#]*)(?::([^/?#]*))?(?:\/([^?#]*))?(?:\?([^#]*))?/u;

/** Options in the query of a URL that stay strings. Others may become numbers or booleans. */
const STRING_OPTIONS = /name|password|prefix|host|path|role|tag|tls/iu;

const UNENCODED_PASSWORD = [
  'a URL whose password has an unencoded character, such as / ? # or %',
  {
    module:
      'encode user and password with encodeURIComponent(), or pass them as options: { host, port, password }. ' +
      KEEP_SETTINGS,
    cli: `encode user and password with encodeURIComponent(). ${KEEP_SETTINGS}`,
  },
] as const;

const HOW_TO_WRITE = {
  module: "pass a URL that begins with redis:// or rediss://, or host:port, or 'memory:' for one process without Redis",
  cli: 'pass a URL that begins with redis:// or rediss://, or host:port',
};

/**
 * Reads an address that `new Redis(text)` of ioredis accepts: a URL, `host:port`, a port, or the path of a Unix socket.
 * Errors do not repeat the text, because it may contain a password.
 *
 * @throws {RedisLockOptionsError} when the text is not an address, or a part of it comes from a variable that is not
 *   set.
 */
export function parseAddress(text: string, option: string): RedisOptions {
  const address = trimAndUnquote(text);
  const addressError: AddressError = (value, remedy = HOW_TO_WRITE) => wrongOption(option, value, remedy);
  const options = readAddress(address, addressError);

  const fault = faultOfAddress(options);
  if (fault === undefined) return options;

  const remedy = URL_START.test(address) ? fault.remedy : joinRemedies(fault.remedy, HOW_TO_WRITE);
  throw addressError(`an address whose ${fault.part} is ${fault.value}`, remedy);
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
 * Lists the settings that `parseAddress()` may drop from a valid address. In the query, a later option or the rest of
 * the URL may override an option. The path may have a word in place of the database, or a namespace after it.
 */
export function listSettings(text: string): { restOfPath: string; inQuery: [name: string, value: string][] } {
  const address = trimAndUnquote(text);
  const [, , , , path = '', query] = URL_PARTS.exec(address.replace(URL_START, '')) ?? [];
  const inQuery = [...new URLSearchParams(query)].filter(([, value]) => value !== '');
  if (SOCKET_PATH.test(address)) return { restOfPath: '', inQuery };

  const hasDatabase = !Number.isNaN(Number.parseInt(path, 10));
  return { restOfPath: path.replace(hasDatabase ? /^[^/]*\/*/u : /^\/*/u, ''), inQuery };
}

/** Makes the error that says why a text is not an address. */
type AddressError = (value: string, remedy?: Wording) => RedisLockOptionsError;

function readAddress(text: string, addressError: AddressError): RedisOptions {
  if (text === '') throw addressError('an empty string', joinRemedies(IS_IT_SET, HOW_TO_WRITE));
  if (isPlaceholder(text)) throw addressError('a string with an unexpanded variable', EXPAND_IT);

  if (SOCKET_PATH.test(text)) {
    const [path = '', query] = text.split(/\?(.*)/su);
    return { ...readQuery(query), path };
  }

  const [, value, remedy] = OTHER_FORMS.find(([form]) => form.test(text)) ?? [];
  if (value !== undefined) throw addressError(value, remedy);

  const [start, scheme = 'redis'] = URL_START.exec(text) ?? [];
  const isEncrypted = IS_TLS_BY_SCHEME[scheme.toLowerCase()];
  if (isEncrypted === undefined) throw addressError(`a URL that begins with ${scheme}://`);

  return start === undefined
    ? readWithoutScheme(text, addressError)
    : readUrl(text.slice(start.length), { isEncrypted }, addressError);
}

function readWithoutScheme(text: string, addressError: AddressError): RedisOptions {
  if (/^\d+$/u.test(text)) return { port: Number(text) };
  if (isIPv6(text)) return { host: text };
  if (/^(?:rediss|valkeys):|^(?:redis|valkey):.*@/iu.test(text)) throw addressError('a URL without its //');

  // A single word could be a host. But it is more likely the name of a connection, or a password.
  const isSingleWord = /^[^.:@/?#]+$/u.test(text) && text !== 'localhost';
  if (isSingleWord && faultOfAddress({ host: text }) === undefined) {
    throw addressError('a string that is not a Redis URL');
  }

  return readUrl(text, { isEncrypted: false }, addressError);
}

/** Reads what follows the `//` of a URL. */
function readUrl(
  text: string,
  { isEncrypted }: { readonly isEncrypted: boolean },
  addressError: AddressError,
): RedisOptions {
  const [, login, host = '', port, path = '', query] = URL_PARTS.exec(text) ?? [];

  // An @ after the host means that a character of the password ended the host too early.
  const hasAtInQueryName = /^[^=&]*@/u.test(query ?? '');
  const hasAtInFragment = /#.*@/su.test(text);
  const hasAtAfterHost = path.includes('@') || hasAtInQueryName || hasAtInFragment;
  if (hasAtAfterHost) throw addressError(...UNENCODED_PASSWORD);

  // The path is the number of the database.
  if (/^(?:undefined|null|NaN)\b/u.test(path)) throw addressError(`an address whose database is ${path}`, IS_IT_SET);
  if (/[$%{}<>]/u.test(path)) {
    throw addressError('an address whose database is an unexpanded variable', EXPAND_IT);
  }
  const db = Number.parseInt(path, 10);

  const options = readQuery(query);
  const hasAddressInQuery = options.host !== undefined || options.path !== undefined;
  if (host === '' && !hasAddressInQuery) {
    throw addressError('an address without a host', joinRemedies(IS_IT_SET, HOW_TO_WRITE));
  }

  const isTlsOffInQuery = typeof options.tls === 'string' && parseTlsFlag(options.tls) === false;
  if (isEncrypted && isTlsOffInQuery) {
    throw addressError(
      'a URL whose scheme enables TLS, but whose query disables it',
      'leave out one of them. Keep the scheme to encrypt the connection',
    );
  }

  return {
    ...options,
    ...(login !== undefined && readLogin(login, addressError)),
    ...(host !== '' && { host: tidyHost(host) }),
    // A port that is not a number stays text, and `faultOfAddress()` reports it.
    ...(port !== undefined && { port: (/^\d+$/u.test(port) ? Number(port) : port) as number }),
    ...(Number.isNaN(db) ? {} : { db }),
    ...(isEncrypted && { tls: options.tls ?? {} }),
  };
}

function readLogin(login: string, addressError: AddressError): RedisOptions {
  const [username = '', password = ''] = login.split(/:(.*)/su);
  try {
    return { username: decodeURIComponent(username), password: decodeURIComponent(password) };
  } catch {
    throw addressError(...UNENCODED_PASSWORD);
  }
}

/** Converts the options in the query. ioredis would keep them as strings, so `'false'` would switch an option on. */
function readQuery(query = ''): RedisOptions {
  const convert = (name: string, text: string): unknown => {
    if (STRING_OPTIONS.test(name)) return text;
    if (text === 'true' || text === 'false') return text === 'true';
    return /^\d{1,15}$/u.test(text) ? Number(text) : text;
  };

  const entries = [...new URLSearchParams(query)].filter(([, text]) => text !== '');
  return Object.fromEntries(entries.map(([name, text]) => [name, convert(name, text)]));
}
