import { trimAndUnquote } from '../../../util/trim-and-unquote.js';
import { flag, integer, milliseconds, rule, readOption, withText, type OptionRule } from '../option-rules.js';
import { isEmptyText, parseCount, parseFlag, parseWord } from '../text-values.js';

/** Names that ioredis accepts in place of TLS options. */
const TLS_PROFILES = ['RedisCloudFixed', 'RedisCloudFlexible'];

const tls = withText(
  rule((value) => value !== undefined, 'pass true or false, or an object with the options of tls.connect()'),
  (text) => {
    const isOn = parseTlsFlag(text);
    if (isOn === undefined) return TLS_PROFILES.find((profile) => profile === trimAndUnquote(text));
    return isOn ? {} : false;
  },
);

const family = withText(
  rule((value) => value === 0 || value === 4 || value === 6, 'pass 4 for IPv4, 6 for IPv6, or 0 for both'),
  (text) => parseCount(parseWord(text).replace(/^ipv/u, '')),
);

/** Removes the quotes and spaces that an env file leaves around a name. `checkedAddress()` validates the name. */
const name = withText(() => undefined, trimAndUnquote);

/** Only converts. `checkedAddress()` validates the port, because it knows which text is safe to print. */
const port = withText(
  () => undefined,
  (text) => parseCount(text) ?? text,
);

const FLAGS = `autoResendUnfulfilledCommands autoResubscribe disableClientInfo enableAutoPipelining enableOfflineQueue
  enableReadyCheck enableTLSForSentinelMode failoverDetector lazyConnect monitor noDelay readOnly shardedSubscribers
  showFriendlyErrorStack stringNumbers updateSentinels useSRVRecords`;

const COUNTS = 'maxRedirections maxRetriesPerRequest protocol sentinelMaxConnections';

const DURATIONS = `blockingTimeout blockingTimeoutGrace commandTimeout connectTimeout disconnectTimeout keepAlive
  maxLoadingRetryTime retryDelayOnClusterDown retryDelayOnFailover retryDelayOnMoved retryDelayOnTryAgain
  sentinelCommandTimeout slotsRefreshInterval slotsRefreshTimeout socketTimeout`;

/** Passwords, user names and prefixes have no rule, because quotes and spaces may be part of them. */
const RULES = new Map<string, OptionRule>([
  ['port', port],
  ['db', integer(0)],
  ['family', family],
  ['host', name],
  ['path', name],
  ['name', name],
  ['tls', tls],
  ['sentinelTLS', tls],
  ...allOf(FLAGS, flag),
  ...allOf(COUNTS, integer(0)),
  ...allOf(DURATIONS, milliseconds(0)),
]);

/** These must not be empty. With their defaults, processes could lock on different servers. */
const ADDRESS_PARTS = ['host', 'port', 'db', 'path', 'name'];

/** The options that a query may have besides those with a rule. */
const PLAIN_TEXTS = [
  'username',
  'password',
  'keyPrefix',
  'connectionName',
  'clientInfoTag',
  'sentinelUsername',
  'sentinelPassword',
];

export function isIoredisOption(name: string): boolean {
  return RULES.has(name) || PLAIN_TEXTS.includes(name);
}

const TLS_RULES = new Map([['rejectUnauthorized', flag]]);

/** Pairs each of the names, which are separated by white space, with the rule. */
function allOf(names: string, rule: OptionRule): (readonly [string, OptionRule])[] {
  return names.split(/\s+/u).map((each) => [each, rule]);
}

/**
 * Converts the ioredis options of a server, a Sentinel or a Cluster that were passed as text. ioredis itself would
 * treat `'false'` as true. Empty text counts as not set. Returns the same object if there is nothing to convert.
 *
 * @param option - the name of the object, for errors.
 * @throws {RedisLockOptionsError} when a text is not a value of its option.
 */
export function readIoredisText<Options extends object>(options: Options, option: string, rules = RULES): Options {
  let converted = options;
  for (const [key, given] of Object.entries(options) as [string, unknown][]) {
    const rule = rules.get(key);
    if (rule === undefined) continue;

    let value = given;
    if (isEmptyText(given) && !ADDRESS_PARTS.includes(key)) value = undefined;
    else if (typeof given === 'string') value = readOption(key, given, rule, `${option}.`);
    else if (rule === tls && given) value = readIoredisText(given, `${option}.${key}`, TLS_RULES);

    if (!Object.is(value, given)) converted = { ...converted, [key]: value };
  }
  return converted;
}

/** Like `parseFlag()`, but also reads the words that other clients use for TLS, such as `required`. */
export function parseTlsFlag(text: string): boolean | undefined {
  const word = parseWord(text);
  if (/^(?:required?|enabled?)$/u.test(word)) return true;
  return /^(?:none|disabled?)$/u.test(word) ? false : parseFlag(word);
}
