import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { createSecureContext, type ConnectionOptions } from 'node:tls';
import type { RedisOptions } from 'ioredis';
import { invalidValues, RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { RedisLockModuleOptionsInput } from '../../api/interfaces/module-options.interface.js';
import { isIoredisOption } from '../../locks/options/connection/ioredis-text.js';
import { readServer } from '../../locks/options/connection/redis-address.js';
import { findIgnoredPart } from '../../locks/options/ignored-location.js';
import { resolveOptions } from '../../locks/options/module-options.js';
import type {
  ClusterEndpoint,
  Endpoint,
  QuorumEndpoint,
  RedisEndpoint,
} from '../../locks/stores/connection/endpoint.js';
import type { Flags } from './arguments.js';
import { readHostVariables } from './host-variables.js';
import { UsageError } from './report.js';

/** The servers that a command works on. */
export interface Target {
  readonly endpoint: RedisEndpoint | QuorumEndpoint;
  /** If no flag says what the server is: the Cluster that it may be a node of. */
  readonly asCluster: ClusterEndpoint | undefined;
  readonly keyPrefix: string;
  /** Each server as it was named, without its login. */
  readonly addresses: readonly string[];
  readonly passwords: readonly string[];
}

/** Between two URLs in `REDIS_URL`. A space or a comma within a password does not match. */
const URL_SEPARATOR = /(?<![\s,])[\s,]+(?=[a-z]+:\/\/)/iu;

/** The flags that set a module option. All other options come from the URL. */
const FLAG_BY_OPTION: Readonly<Record<string, string>> = {
  keyPrefix: '--prefix',
  'connection.keyPrefix': '--client-prefix',
};

/**
 * Turns the flags into the option `connection`, and lets the module check it.
 *
 * @throws {UsageError} when no server is named, or a flag or a variable is wrong.
 */
export function readTarget(flags: Flags, env: NodeJS.ProcessEnv): Target {
  const servers = readServers(flags, env);
  try {
    const connection = toConnection(servers, flags, env);
    const options = { connection, ...(flags.prefix !== undefined && { keyPrefix: flags.prefix }) };
    const { endpoint, keyPrefix } = resolveOptions(options as RedisLockModuleOptionsInput);
    if (endpoint.kind === 'cluster') checkLocation(connection, endpoint, urlName(flags));

    const secrets = servers.flatMap(({ password, sentinelPassword }) => [password, sentinelPassword]);
    const passwords = [...secrets, env.REDIS_SENTINEL_PASSWORD].flatMap((password) => unlessEmpty(password) ?? []);
    const addresses = servers.map(addressOf);
    const asCluster = endpoint.kind === 'server' && flags.sentinel === undefined ? clusterOf(flags, env) : undefined;
    return { endpoint: endpoint as Target['endpoint'], asCluster, keyPrefix, addresses, passwords };
  } catch (error) {
    throw toUsageError(error, flags.quorum === true ? 'the quorum' : urlName(flags));
  }
}

/**
 * Restates an option error in the CLI's terms. Other errors pass through.
 *
 * @param source - what the user knows the `connection` option as.
 */
function toUsageError(error: unknown, source: string): unknown {
  if (!(error instanceof RedisLockOptionsError)) return error;

  const invalid = invalidValues.get(error);
  if (invalid === undefined) return new UsageError(error.message);

  const part = error.option.split('.').slice(1).join('.');
  const subject = FLAG_BY_OPTION[error.option] ?? (part === '' ? source : `the ${part} of ${source}`);
  return new UsageError(`${capitalize(subject)} is ${invalid.value}: ${invalid.remedy}.`);
}

function urlName(flags: Flags): string {
  return flags.url === undefined ? 'REDIS_URL' : 'the URL';
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** For texts that quote a server or a proxy, which may repeat the login that it has rejected. */
export function withoutPasswords(text: string, target: Target | undefined): string {
  const longestFirst = [...(target?.passwords ?? [])].sort((one, other) => other.length - one.length);
  return longestFirst.reduce((rest, password) => rest.replaceAll(password, '***'), text);
}

function readServers(flags: Flags, env: NodeJS.ProcessEnv): RedisOptions[] {
  const connections = readUrls(flags, env) ?? readHostVariables(env);
  if (connections === undefined) {
    throw new UsageError(
      'No server was specified. Set REDIS_URL or REDIS_HOST, or pass --url, as in --url redis://localhost:6379.',
    );
  }

  const tlsOfFlags = readTlsFlags(flags);
  const keyPrefix = flags['client-prefix'];
  return [connections].flat().map((connection) => {
    const server = readCheckedServer(connection, urlName(flags));
    const tls = tlsOf(server, tlsOfFlags, flags);
    return { ...server, ...(tls && { tls }), ...(keyPrefix !== undefined && { keyPrefix }) };
  });
}

function readCheckedServer(connection: string | object, source: string): RedisOptions {
  try {
    const server = readServer(connection, 'connection');
    checkQuery(server, source);
    checkLocation(connection, { kind: 'server', isAppClient: false, read: () => server }, source);
    return server;
  } catch (error) {
    throw toUsageError(error, source);
  }
}

/** The other nodes get all options of the server but its address, and the server name that its address implies. */
function clusterOf(flags: Flags, env: NodeJS.ProcessEnv): ClusterEndpoint {
  const [server = {}] = readServers({ ...flags, cluster: true }, env);
  const { host: _host, port: _port, path: _path, ...shared } = server;
  return { kind: 'cluster', isAppClient: false, startNodes: readServers(flags, env), read: () => shared };
}

function readUrls(flags: Flags, env: NodeJS.ProcessEnv): string[] | undefined {
  const urls = flags.url ?? unlessEmpty(env.REDIS_URL?.trim())?.split(URL_SEPARATOR);
  if (urls?.some((url) => /^\W*memory:/iu.test(url))) {
    throw new UsageError(
      `${capitalize(urlName(flags))} is 'memory:', and only the app itself can see locks in its memory. Name a server.`,
    );
  }
  return urls;
}

function addressOf({ path, host = 'localhost', port }: RedisOptions): string {
  if (path !== undefined) return path;
  if (port === undefined) return host;
  return isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Other clients have options such as `ssl_cert_reqs`. ioredis would ignore them, and the error would not say why. */
function checkQuery(server: RedisOptions, source: string): void {
  const unknown = Object.keys(server).find((name) => !isIoredisOption(name));
  if (unknown === undefined) return;

  // A part of a password may have ended up in the query.
  const name = /^[a-z][a-z_.-]{0,39}$/iu.test(unknown) ? `"${unknown}"` : 'an option';
  throw new UsageError(
    `The query of ${source} has ${name}, which the CLI does not support. Remove it. ` +
      'A database belongs in the path, as in /3. For a server name, pass --sni. ' +
      'For a self-signed certificate, pass --tls-ca. The last resort is --insecure, which trusts any server.',
  );
}

/**
 * Refuses a URL with a part that would be ignored, such as a database number on a Cluster. The CLI would otherwise show
 * other locks than the operator asked for. The module refuses such a URL too.
 */
function checkLocation(connection: unknown, endpoint: Endpoint, source: string): void {
  const part = findIgnoredPart(connection, endpoint);
  if (part === undefined) return;

  throw new UsageError(
    `${capitalize(source)} names ${part}, which has no effect. Remove it. ` +
      'Name each part only once, and a database by its number, as in /3. On a Cluster, locks are in database 0.',
  );
}

/**
 * ioredis sends no server name by itself, and a gateway needs one to find the server. Behind Sentinels and in a
 * Cluster, the options apply to other hosts too, so those have no default.
 */
function tlsOf({ host, tls }: RedisOptions, ofFlags: RedisOptions['tls'], flags: Flags): RedisOptions['tls'] {
  const given = ofFlags ?? tls;
  const leadsToOtherHosts = flags.sentinel !== undefined || flags.cluster === true;
  const hasServerName = host !== undefined && isIP(host) === 0 && !leadsToOtherHosts;

  return typeof given === 'object' && hasServerName ? { servername: host, ...given } : given;
}

function toConnection(servers: readonly RedisOptions[], flags: Flags, env: NodeJS.ProcessEnv): unknown {
  const { sentinel, cluster, quorum } = flags;
  if ([sentinel, cluster, quorum].filter((flag) => flag !== undefined).length > 1) {
    throw new UsageError('--sentinel, --cluster and --quorum cannot be combined. Pass one of them.');
  }

  if (sentinel !== undefined) return behindSentinels(servers, sentinel, env);
  if (cluster === true) return { cluster: servers, options: { keyPrefix: servers[0]?.keyPrefix } };
  if (quorum === true) return servers;
  if (servers.length === 1) return servers[0];
  throw new UsageError(`${servers.length} servers were specified. Also pass --sentinel NAME, --cluster or --quorum.`);
}

function behindSentinels(servers: readonly RedisOptions[], name: string, env: NodeJS.ProcessEnv): object {
  if (name === '' || /\/\/|^[^:]*:.*@/su.test(name)) {
    throw new UsageError('--sentinel needs the name of the master, such as mymaster. Pass the Sentinels as --url.');
  }

  const { host: _host, port: _port, ...master } = servers[0] ?? {};
  const tls = servers.find((server) => server.tls)?.tls;
  return {
    sentinelUsername: unlessEmpty(env.REDIS_SENTINEL_USERNAME),
    sentinelPassword: unlessEmpty(env.REDIS_SENTINEL_PASSWORD),
    ...(tls && { tls, sentinelTLS: tls, enableTLSForSentinelMode: true }),
    ...master,
    name,
    sentinels: servers.map(({ host, port }) => ({ host, port })),
  };
}

/** Any of these flags switches TLS on, so that a URL with `redis://` does not send the password unencrypted. */
function readTlsFlags(flags: Flags): RedisOptions['tls'] {
  const { insecure, sni } = flags;
  if (sni === '') throw new UsageError('--sni needs the name of the server. Write --sni=NAME.');

  const tls = {
    ...readTlsFiles(flags),
    ...(insecure === true && { rejectUnauthorized: false }),
    ...(sni !== undefined && { servername: sni }),
  };
  return Object.keys(tls).length > 0 ? tls : undefined;
}

function readTlsFiles(flags: Flags): ConnectionOptions | undefined {
  const [ca, cert, key] = (['tls-ca', 'tls-cert', 'tls-key'] as const).map((flag) => readPem(flag, flags[flag]));
  if ((cert === undefined) !== (key === undefined)) {
    throw new UsageError('--tls-cert and --tls-key only work together. Pass both.');
  }
  if (ca === undefined && cert === undefined) return undefined;

  try {
    createSecureContext({ ca, cert, key });
  } catch (error) {
    const reason = (error as Error).message;
    throw new UsageError(`The TLS files cannot be used (${reason}). Pass a certificate and its unencrypted key.`);
  }
  return { ca, cert, key };
}

function readPem(flag: string, path: string | undefined): string | undefined {
  if (path === undefined) return undefined;

  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    const { code = 'unknown error' } = error as NodeJS.ErrnoException;
    throw new UsageError(`The --${flag} file cannot be read (${code}). Check its path and its permissions.`);
  }
  if (!text.includes('-----BEGIN ')) throw new UsageError(`The --${flag} file is not in PEM format. Convert it.`);
  return text;
}

function unlessEmpty(text: string | undefined): string | undefined {
  return text === '' ? undefined : text;
}
