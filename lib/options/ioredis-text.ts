import { unwrap } from '../engine/util/unwrap.js';
import { flag, integer, milliseconds, rule, readOption, withText, type OptionRule } from './option-rules.js';
import { parseCount, parseFlag, parseWord } from './text-values.js';

/** Names that ioredis accepts in place of TLS options. */
const TLS_PROFILES = ['RedisCloudFixed', 'RedisCloudFlexible'];

const tls = withText(
  rule((value) => value !== undefined, 'pass true or false, or an object with the options of tls.connect()'),
  (text) => {
    const isOn = parseTlsFlag(text);
    if (isOn === undefined) return TLS_PROFILES.find((profile) => profile === unwrap(text));
    return isOn ? {} : false;
  },
);

const family = withText(
  rule((value) => value === 0 || value === 4 || value === 6, 'pass 4 for IPv4, 6 for IPv6, or 0 for both'),
  (text) => parseCount(parseWord(text).replace(/^ipv/u, '')),
);

/** A name in which quotes and spaces can only come from the file. `checkedPlace()` checks it. */
const name = withText(() => undefined, unwrap);

/** `checkedPlace()` checks it, and knows which text may be printed. */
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

/** Passwords, user names and prefixes are not here: any character may belong to them. */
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

const TLS_RULES = new Map([['rejectUnauthorized', flag]]);

function allOf(names: string, rule: OptionRule): (readonly [string, OptionRule])[] {
  return names.split(/\s+/u).map((each) => [each, rule]);
}

/**
 * Converts the options of ioredis that were passed as text, of a server, a Sentinel or a Cluster. ioredis would take
 * `'false'` for true. Returns the same object if there is nothing to convert.
 *
 * @param option - the name of the object, for errors.
 * @throws {RedisLockOptionsError} when a text is empty, or is not a value of its option.
 */
export function readIoredisText<Options extends object>(options: Options, option: string, rules = RULES): Options {
  let converted = options;
  for (const [key, given] of Object.entries(options) as [string, unknown][]) {
    const rule = rules.get(key);
    if (rule === undefined) continue;

    let value = given;
    if (typeof given === 'string') value = readOption(key, given, rule, `${option}.`);
    else if (rule === tls && given) value = readIoredisText(given, `${option}.${key}`, TLS_RULES);
    if (!Object.is(value, given)) converted = { ...converted, [key]: value };
  }
  return converted;
}

/** Also reads the words that other clients have for TLS. */
export function parseTlsFlag(text: string): boolean | undefined {
  const word = parseWord(text);
  if (/^(?:required?|enabled?)$/u.test(word)) return true;
  return /^(?:none|disabled?)$/u.test(word) ? false : parseFlag(word);
}
