import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import { trimAndUnquote } from '../../util/trim-and-unquote.js';
import type { Endpoint } from '../stores/connection/endpoint.js';
import { isPlainObject } from './connection/app-client-options.js';
import { isOn } from './connection/tls-option.js';
import type { Setting } from './ignored-options.js';
import { findLocationName } from './named-location.js';
import { CLIENT_SYNONYMS, findSimilarName } from './similar-name.js';

/** Matches a scheme that encrypts, alone or at the start of a URL. */
const TLS_SCHEME = /^(?:rediss|valkeys|tls|ssl)(?::\/\/|:?$)/iu;

/** @throws {RedisLockOptionsError} when the setting asks for TLS, and the connection has none. */
export function assertTls({ option, path, name, value }: Setting, endpoint: Endpoint): void {
  if (endpoint.kind === 'memory' || !asksForTls(name, value)) return;

  const needed = path.startsWith('connection.sentinels.') ? 'sentinelTLS' : 'tls';
  const servers = endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
  if (servers.every((server) => server.read()[needed])) return;

  // The value is not printed, because it may contain a password or a private key.
  const place = endpoint.kind === 'cluster' ? 'connection.options.redisOptions' : 'connection';
  const message =
    `${option} asks for TLS, but has no effect, so the password and the data would be sent unencrypted. ` +
    `To encrypt them, pass ${needed}: {} in "${place}", or an object with the CA and the certificate. ` +
    'If the server has no TLS, leave the setting out of the options for this module.';
  throw new RedisLockOptionsError({ option: path, message });
}

/**
 * True if the option asks for TLS, as `ssl: true` or a `rediss://` URL does. Also searches nested connection settings,
 * such as `socket` and `url`.
 */
function asksForTls(name: string, value: unknown, parents: readonly unknown[] = []): boolean {
  const hasTlsScheme = typeof value === 'string' && TLS_SCHEME.test(trimAndUnquote(value));
  if (name.toLowerCase() === 'scheme') return hasTlsScheme;
  if (findSimilarName(name, ['tls'], CLIENT_SYNONYMS) !== undefined) return isOn(value);

  if (findLocationName(name) === undefined || parents.includes(value)) return false;
  if (typeof value !== 'object' || value === null) return hasTlsScheme && value.includes('://');

  const path = [...parents, value];
  if (Array.isArray(value)) return value.some((item) => asksForTls(name, item, path));
  return isPlainObject(value) && Object.entries(value).some(([key, inner]) => asksForTls(key, inner, path));
}
