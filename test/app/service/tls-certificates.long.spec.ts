import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { Cluster, Redis } from 'ioredis';
import type { Connection } from 'nestjs-redis-lock';
import { createClient, createCluster, createSentinel } from 'redis';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { contentOf, makeCertificates, tlsArgs, type Certificates } from '../../support/certificates.js';
import { startFakeSentinel, type FakeSentinel } from '../../support/fake-sentinel.js';
import { useAppClient } from '../../support/use-app-client.js';
import { liveThrough } from '../../support/life-of-locks.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';

/** A server with a private CA that requires a certificate of each client. */
interface Strict {
  readonly server: RedisServer;
  readonly port: number;
}

const KINDS: Record<string, (place: { host: string; port: number }, tls: object) => Connection> = {
  'options of the module': (place, tls) => ({ ...place, tls }),
  'options with Sentinels': (_, tls) => ({
    sentinels: [{ host: sentinel.host, port: sentinel.port }],
    name: 'main',
    tls,
  }),
  'a client of node-redis by its URL': (place, tls) =>
    createClient({ url: urlOf(place), socket: { ...tls, tls: true } }),
  'a Sentinel of node-redis': (_, tls) =>
    createSentinel({
      name: 'main',
      sentinelRootNodes: [{ host: sentinel.host, port: sentinel.port }],
      nodeClientOptions: { socket: { ...tls, tls: true } },
    }),
  'a client of ioredis by its URL': (place, tls) => useAppClient(new Redis(urlOf(place), { tls })),
};
/** `cluster-option.spec.ts` has the other places in which an app may write `tls`. */
const CLUSTER_KINDS: typeof KINDS = {
  'options of the module': (place, tls) => ({ cluster: [place], options: { redisOptions: { tls } } }),
  'a Cluster of node-redis': (place, tls) =>
    createCluster({ rootNodes: [{ socket: place }], defaults: { socket: { ...tls, tls: true } } }),
  // Without a `socketTimeout`, the module logs a warning.
  'a Cluster of ioredis': (place, tls) =>
    useAppClient(new Cluster([place], { redisOptions: { tls, socketTimeout: 5_000 } })),
};

const urlOf = ({ host, port }: { host: string; port: number }): string => `rediss://${host}:${port}`;
/** This Sentinel does not use TLS. */
let sentinel: FakeSentinel;

describe('TLS with a private CA and certificates of clients', () => {
  let certificates: Certificates;
  let tls: object;
  let alone: Strict;
  let cluster: Strict;

  const start = async (launch: (args: string[]) => Promise<RedisServer>): Promise<Strict> => {
    const port = await freePort();
    return { port, server: await launch([...tlsArgs(port, certificates), '--tls-auth-clients', 'yes']) };
  };
  /** The connections to the server, without that of the test. */
  const connectionsTo = async ({ server, port }: Strict) =>
    String(await server.command('CLIENT', 'LIST'))
      .split('\n')
      .filter((line) => line !== '' && !line.includes('cmd=client'))
      .map((line) => ({
        isEncrypted: line.includes(` laddr=127.0.0.1:${port} `),
        subscribes: line.includes(' sub=2 '),
      }));
  const live = async (strict: Strict, name: string, connect: (typeof KINDS)[string]): Promise<void> => {
    const open = (): Promise<NestContext> => {
      const connection = connect({ host: '127.0.0.1', port: strict.port }, tls);
      return startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0, quantum: { handOvers: 1 } } });
    };
    const processes: [NestContext, NestContext] = [await open(), await open()];
    const lockOptions = { ttl: 30_000, wait: 60_000 };
    const failures = await liveThrough({ processes, server: strict.server, name, lockOptions });
    const connections = await connectionsTo(strict);
    await Promise.all(processes.map(({ app }) => app.close()));
    expect(failures).toEqual([]);
    expect(
      processes.flatMap(({ log }) => log.at('warn', 'error')).filter((line) => !line.includes('was lost')),
    ).toEqual([]);
    expect(connections.filter(({ isEncrypted }) => !isEncrypted)).toEqual([]);
    expect(connections.some(({ subscribes }) => subscribes)).toBe(true);
  };

  beforeAll(async () => {
    certificates = makeCertificates();
    tls = { ca: readFileSync(certificates.ca.cert), ...contentOf(certificates.client) };
    alone = await start((args) => startRedis({ args }));
    sentinel = await startFakeSentinel(alone.port);
    cluster = await start((args) => startBareCluster([...args, '--tls-cluster', 'yes']));
  });

  it.each(Object.entries(KINDS))('applies to all connections to a server, with %s', (name, connect) =>
    live(alone, `alone-${name}`, connect),
  );

  it.each(Object.entries(CLUSTER_KINDS))('applies to all connections to a Cluster, with %s', (name, connect) =>
    live(cluster, `cluster-${name}`, connect),
  );
});

it('locks work on a Cluster whose certificates are for host names, as those of managed services are', async () => {
  const certificates = makeCertificates();
  const port = await freePort();
  const args = [...tlsArgs(port, certificates, certificates.elsewhere), '--tls-auth-clients', 'no'];
  await startBareCluster([...args, '--tls-cluster', 'yes', '--cluster-announce-ip', 'localhost']);
  const tls = { ca: readFileSync(certificates.ca.cert) };
  const connection = { cluster: [{ host: 'localhost', port }], options: { redisOptions: { tls } } };
  const { locks } = await startContext({ lock: { connection, shutdownGrace: 0 } });
  expect(await locks.withLock('a', () => 'a lock')).toBe('a lock');
});
