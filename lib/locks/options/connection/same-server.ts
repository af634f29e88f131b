// Compares connections by their options, without connecting. Two host names of one server count as two servers.
import type { RedisEndpoint } from '../../stores/connection/endpoint.js';

/** Names of this machine. */
const LOOPBACK = new Set(['localhost', '127.0.0.1', '0.0.0.0', '[::1]', '[::]', '[::ffff:7f00:1]', '']);

export function sharesDatabase(one: RedisEndpoint, other: RedisEndpoint): boolean {
  const isSameServer = addressesOf(one).some((address) => addressesOf(other).includes(address));
  return isSameServer && String(one.read().db ?? 0) === String(other.read().db ?? 0);
}

/**
 * Identifies the server of a connection. If two connections have an address in common, they lead to the same server.
 * The address behind a custom connector is unknown.
 */
export function addressesOf(node: RedisEndpoint): readonly string[] {
  if (node.kind === 'cluster') return node.startNodes.map(({ host, port }) => formatAddress(host, port));

  const { host, port, path, name, sentinels, Connector } = node.read();
  if (sentinels) {
    return sentinels.map((each) => `${name ?? 'mymaster'} of sentinel ${formatAddress(each.host, each.port ?? 26379)}`);
  }
  if (path) return [path];
  return Connector && !host ? [] : [formatAddress(host, port)];
}

function formatAddress(host: string | null | undefined, port: number | null | undefined): string {
  return `${comparableHost(host ?? '')}:${port ?? 6379}`;
}

/** Normalises a host for comparison. All spellings of a host give one string, and loopback names give `localhost`. */
export function comparableHost(host: string): string {
  const name = canonicalHost(host);
  return LOOPBACK.has(name) ? 'localhost' : name;
}

/** One host can be written in several ways. The URL parser normalises them, for example `127.1` to `127.0.0.1`. */
function canonicalHost(host: string): string {
  const name = host.toLowerCase().replace(/\.$/u, '');
  const text = name.includes(':') && !name.startsWith('[') ? `[${name}]` : name;
  return URL.parse(`http://${text}`)?.hostname ?? name;
}
