import type { RedisOptions } from 'ioredis';
import type { RedisClient } from '../../../api/interfaces/redis-client.interface.js';
import { wrongOption } from '../option-rules.js';
import { isEmptyText } from '../text-values.js';
import { parseTlsFlag } from './ioredis-text.js';

/*
 * The clients ignore TLS options that are misspelled or misplaced, and then send the password unencrypted. These checks
 * reject options that show the intent to use TLS but would not switch it on.
 */

/** Matches the options that switch on TLS in other clients, and the properties that belong inside of `tls`. */
const TLS_LIKE_OPTION = /ssl|tls|^(?:secure|ca|cert|key|pfx|servername|rejectUnauthorized)$/iu;

const IOREDIS_TLS_OPTIONS = new Set(['tls', 'sentinelTLS', 'enableTLSForSentinelMode']);

const PASS_TLS = 'pass tls: {}, or an object with the CA and the certificate, to encrypt the connection';

/**
 * `tls` is for the server, `sentinelTLS` for the Sentinels, which often have none.
 *
 * @throws {RedisLockOptionsError} when the options ask for TLS in a way that ioredis ignores.
 */
export function checkTls(options: RedisOptions, option: string): void {
  const { tls } = options;
  if (!tls) {
    const ignored = findIgnoredTlsOption(options);
    if (ignored !== undefined) throw wrongOption(`${option}.${ignored}`, 'set, but tls is not', PASS_TLS);
  }

  if (options.sentinels) checkSentinels(options, option);
}

/**
 * The names of the options for TLS that are empty text, anywhere in the option `connection`. They count as not set, but
 * the app may have meant to encrypt. A client of the app is not searched.
 */
export function findEmptyTlsOptions(value: unknown, option = 'connection'): string[] {
  if (Array.isArray(value)) return [...new Set(value.flatMap((each) => findEmptyTlsOptions(each, option)))];
  if (typeof value !== 'object' || value === null || 'duplicate' in value) return [];

  return Object.entries(value).flatMap(([name, inner]) => {
    if (name === 'tls' || name === 'sentinelTLS') return isEmptyText(inner) ? `${option}.${name}` : [];
    return ['cluster', 'options', 'redisOptions'].includes(name) ? findEmptyTlsOptions(inner, `${option}.${name}`) : [];
  });
}

function findIgnoredTlsOption(options: object): string | undefined {
  for (const [name, value] of Object.entries(options) as [string, unknown][]) {
    if (!TLS_LIKE_OPTION.test(name) || IOREDIS_TLS_OPTIONS.has(name)) continue;

    // `rejectUnauthorized: false` only makes sense with TLS, so it shows the intent too.
    if (isOn(value) || (name === 'rejectUnauthorized' && isOff(value))) return name;
  }
  return undefined;
}

/** @throws {RedisLockOptionsError} when the app's ioredis client has TLS options that ioredis ignores. */
export function checkAppClientTls(client: RedisClient): void {
  const { sentinels, tls, enableTLSForSentinelMode, Connector, redisOptions } = client.options as AppClientOptions;

  const wantsTlsBehindSentinels = Boolean(sentinels) && Boolean(tls);
  const mayApplyTls = enableTLSForSentinelMode === true || Connector !== undefined;
  if (wantsTlsBehindSentinels && !mayApplyTls) {
    const remedy =
      'create the client with enableTLSForSentinelMode: true, or without tls. ' +
      'Without tls, the password and the data are not encrypted';
    throw wrongOption('connection', 'a Sentinel client for which ioredis ignores tls', remedy);
  }

  const { startupNodes = [] } = client as { startupNodes?: readonly unknown[] };
  if (!redisOptions?.tls && startupNodes.some((node) => /^rediss:/iu.test(String(node)))) {
    const remedy = 'create the Cluster with redisOptions: { tls: {} }';
    throw wrongOption('connection', 'a Cluster with a rediss:// URL, to which ioredis connects without TLS', remedy);
  }
}

/** @throws {RedisLockOptionsError} when a client of node-redis has a `socket.tls` that it ignores. */
export function checkNodeRedisTls(options: object | undefined): void {
  const tls = tlsOf(options);
  if (!tls || tls === true) return;

  const remedy = 'create the client with socket: { tls: true }, and put any ca, cert and key into socket too';
  throw wrongOption('connection', 'a client whose socket.tls is not true, so node-redis ignores it', remedy);
}

/** @throws {RedisLockOptionsError} when a Cluster of node-redis would connect to some nodes without its TLS. */
export function checkClusterTls({ rootNodes, defaults }: NodeRedisClusterTls): void {
  for (const each of [defaults, ...rootNodes]) checkNodeRedisTls(each);

  const hasTlsOnRoots = rootNodes.some((node) => Boolean(tlsOf(node)) || /^rediss:/iu.test(node.url ?? ''));
  if (tlsOf(defaults) || !hasTlsOnRoots) return;

  const remedy = 'create the Cluster with defaults: { socket: { tls: true } }';
  const value = 'a Cluster with TLS only on its root nodes, so node-redis connects to the others unencrypted';
  throw wrongOption('connection', value, remedy);
}

type NodeRedisClusterTls = { rootNodes: readonly { url?: string | undefined }[]; defaults?: object | undefined };

function tlsOf(options: object | undefined): unknown {
  return (options as { readonly socket?: { readonly tls?: unknown } } | undefined)?.socket?.tls;
}

type AppClientOptions = RedisOptions & { readonly redisOptions?: RedisOptions };

function checkSentinels(options: RedisOptions, option: string): void {
  const { tls, sentinelTLS, sentinelPassword, enableTLSForSentinelMode: isSwitchedOn } = options;
  if (tls && isSwitchedOn === false) {
    throw wrongOption(
      `${option}.enableTLSForSentinelMode`,
      'false, but tls is set',
      'leave out one of them. Keep tls to encrypt the connection',
    );
  }

  // `tls` does not cover the Sentinels. An explicit `enableTLSForSentinelMode` shows that the user knows that.
  const exposesSentinelPassword = Boolean(sentinelPassword) && !sentinelTLS;
  const mayBeUnaware = Boolean(tls) && isSwitchedOn !== true;
  if (exposesSentinelPassword && mayBeUnaware) {
    const remedy =
      'tls only applies to the master; ' +
      'pass sentinelTLS too, or enableTLSForSentinelMode: true if the Sentinels have no TLS';
    throw wrongOption(`${option}.sentinelTLS`, 'not set, so the Sentinel password would be sent unencrypted', remedy);
  }

  if (!sentinelTLS && options.sentinels?.some((sentinel) => 'tls' in sentinel && sentinel.tls)) {
    throw wrongOption(`${option}.sentinels.tls`, 'set, but ioredis ignores it', 'pass it once, as sentinelTLS');
  }

  // Other TLS options without `tls` leave the connection to the server unencrypted. That is only accepted if the user
  // has decided so, by naming `tls` or by switching it off.
  const isDecided = 'tls' in options || isSwitchedOn === false;
  if (isDecided) return;

  const ignored = sentinelTLS ? 'sentinelTLS' : 'enableTLSForSentinelMode';
  if (options[ignored]) throw wrongOption(`${option}.${ignored}`, 'set, but tls is not', `${PASS_TLS} to the server`);
}

/** Whether the value of an option switches TLS on. */
export function isOn(value: unknown): boolean {
  return Boolean(value) && !isEmptyText(value) && !isOff(value);
}

function isOff(value: unknown): boolean {
  return (typeof value === 'string' ? parseTlsFlag(value) : value) === false;
}
