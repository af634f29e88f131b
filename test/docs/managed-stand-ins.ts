import { once } from 'node:events';
import { connect, type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { freePort } from '../../tools/redis-server/free-port.js';
import { startBareCluster } from '../support/bare-cluster.js';
import { contentOf, tlsArgs, type Certificate, type Certificates } from '../support/certificates.js';
import { cleanUp } from '../support/clean-up.js';
import { markAsRelay } from '../support/leak-watch.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { sendCommand } from '../support/send-command.js';
import { startServerlessCache, type ServerlessRule } from '../support/serverless-cache.js';

/** How a managed service differs from a plain Redis. */
export interface Traits {
  readonly kind: 'one endpoint' | 'Cluster of names' | 'Cluster of addresses' | 'serverless';
  /** The certificate. `public CA`: for a host name only, and trusted by the system. `own CA`: for an IP address. */
  readonly tls: 'public CA' | 'own CA' | 'self-signed';
  readonly login: 'user' | 'password' | 'none';
  /** Commands that the service blocks. */
  readonly blocked?: readonly string[];
  readonly databases?: number;
  /** The `maxmemory-policy`. Default: `noeviction`, as docs/managed-redis.md recommends. */
  readonly eviction?: string;
}

/** The password contains characters that have to be encoded in a URL. */
const PASSWORD = 'pass/word+1=';

/** Starts a local server with these traits. Returns the environment of an app that uses it. */
export async function startStandIn(traits: Traits, certificates: Certificates): Promise<Record<string, string>> {
  const { tls, login, blocked = [] } = traits;
  const { port, command } = await startServer(traits, certificates);

  const user = login === 'user' ? 'app' : '';
  const rights = ['on', login === 'none' ? 'nopass' : `>${PASSWORD}`, '~*', '&*', '+@all'];
  await command('ACL', 'SETUSER', user || 'default', ...rights, ...blocked.map((name) => `-${name}`));
  if (login === 'user') await command('ACL', 'SETUSER', 'default', 'off');

  const host = tls === 'public CA' ? 'localhost' : '127.0.0.1';
  const credentials = login === 'none' ? '' : `${user}:${encodeURIComponent(PASSWORD)}@`;
  return {
    REDIS_URL: `rediss://${credentials}${host}:${port}`,
    REDIS_HOST: host,
    ...(tls === 'public CA' && { NODE_EXTRA_CA_CERTS: certificates.ca.cert }),
  };
}

async function startServer(traits: Traits, certificates: Certificates): Promise<Pick<RedisServer, 'port' | 'command'>> {
  const { kind, tls, databases = 16, eviction = 'noeviction' } = traits;
  const args = ['--maxmemory', '100mb', '--maxmemory-policy', eviction];
  if (kind === 'one endpoint') args.push('--databases', `${databases}`);
  if (kind === 'Cluster of names' || kind === 'serverless') args.push('--cluster-announce-ip', 'localhost');

  const { elsewhere, server, ca } = certificates;
  const certificate = { 'public CA': elsewhere, 'own CA': server, 'self-signed': ca }[tls];
  if (kind === 'serverless') return startServerlessWithTls(certificate, args);

  const port = await freePort();
  args.push(...tlsArgs(port, certificates, certificate), '--tls-auth-clients', 'no', '--tls-cluster', 'yes');
  const { command } = await (kind === 'one endpoint' ? startRedis({ args }) : startBareCluster(args));
  return { port, command };
}

/** Starts the mock serverless cache, which has no TLS, behind a TLS proxy. The Cluster announces that proxy's port. */
async function startServerlessWithTls(certificate: Certificate, args: readonly string[]) {
  const proxy = createServer(contentOf(certificate), (client) => {
    pipeline(client, connect(cache.port, '127.0.0.1'), client, () => undefined);
  });
  markAsRelay(proxy);
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  cleanUp(() => proxy.close());

  const { port } = proxy.address() as AddressInfo;
  // Locks without TIME need Redis 7.
  const isRedis6 = String(await sendCommand(process.env.TEST_REDIS_URL ?? '', 'INFO')).includes('redis_version:6.');
  const rules: ServerlessRule[] = isRedis6 ? ['channels have slots'] : ['channels have slots', 'no TIME in scripts'];
  const cache = await startServerlessCache(rules, [...args, '--cluster-announce-port', `${port}`]);
  return { ...cache, port };
}
