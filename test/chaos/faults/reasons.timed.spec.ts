import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { inspect } from 'node:util';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { Cluster as Cluster5, Redis as Redis5 } from 'ioredis5';
import type { Connection } from 'nestjs-redis-lock';
import { createCluster } from 'redis';
import { fullMessageOf } from '../../../lib/api/errors/full-message.js';
import { publicReasonFor } from '../../../lib/api/errors/public-reason.js';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { makeCertificates, tlsArgs, type Certificates } from '../../support/certificates.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { markAsRelay } from '../../support/leak-watch.js';
import { grant, LEAST_ACL, PASSWORD } from '../../support/least-acl.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { useAppClient } from '../../support/use-app-client.js';
import { rejection } from '../../support/watch.js';

const CLIENTS = 10;

interface Options {
  readonly host: string;
  readonly port: number;
  readonly tls?: object;
  readonly dnsLookup?: (name: string, callback: (error: Error | null, address?: string) => void) => void;
}

/** The ways to pass a connection. The module only reads the options of these clients, and never connects them. */
const WAYS: Record<'one server' | 'a Cluster', Record<string, (options: Options) => Connection>> = {
  'one server': {
    options: (options) => options,
    'a client of ioredis 5': (options) => new Redis5({ ...options, lazyConnect: true }),
  },
  'a Cluster': {
    options: ({ host, port, dnsLookup, ...redisOptions }) =>
      ({ cluster: [{ host, port }], options: { ...(dnsLookup && { dnsLookup }), redisOptions } }) as Connection,
    'a client of ioredis 5': ({ host, port, dnsLookup, ...redisOptions }) =>
      new Cluster5([{ host, port }], {
        ...(dnsLookup && { dnsLookup: dnsLookup as never }),
        ...{ redisOptions, lazyConnect: true },
      }),
    'a client of node-redis': ({ host, port, tls, dnsLookup: lookup, ...login }) => {
      const socket = {
        ...(tls && { ...tls, tls: true }),
        ...(lookup && { lookup: (name: string, _: object, callback: never) => lookup(name, callback) }),
      };
      return createCluster({ rootNodes: [{ socket: { host, port } }], defaults: { ...login, socket } as object });
    },
  },
};

interface Failure {
  readonly options: () => Partial<Options> & Readonly<Record<string, unknown>>;
  readonly reason: RegExp;
  /** The kind of server that the case applies to. Default: both kinds. */
  readonly on?: keyof typeof WAYS;
}

/** Each entry is a mistake in the options or on the server, with the reason that operators must get. */
const FAILURES: Record<string, Failure> = {
  'nothing listens': { options: () => ({ port: ports.closed }), reason: /ECONNREFUSED/ },
  'the CA is unknown': { options: () => ({ port: ports.tls, tls: {} }), reason: /self-signed|unable to verify/ },
  'the certificate has another name': {
    options: () => ({ port: ports.tls, tls: { ca, servername: 'other.example' } }),
    reason: /does not match certificate's altnames/,
  },
  'only the server speaks TLS': { options: () => ({ port: ports.tls }), reason: /expects? TLS|ECONNRESET/ },
  'the password is wrong': {
    options: () => ({ port: cluster.port, username: 'locks', password: `not ${PASSWORD}` }),
    reason: /WRONGPASS/,
  },
  'the name has no address': {
    on: 'a Cluster',
    // The lookup is faked, because tests must not send DNS queries.
    options: () => ({
      host: 'redis.example',
      dnsLookup: (name, callback) => callback(new Error(`getaddrinfo ENOTFOUND ${name}`)),
    }),
    reason: /ENOTFOUND redis\.example/,
  },
  'the user may not read the slots of the Cluster': {
    on: 'a Cluster',
    options: () => ({ port: cluster.port, username: 'some', password: PASSWORD }),
    reason: /NOPERM/,
  },
  'the server is not a node of a Cluster': {
    on: 'a Cluster',
    options: () => ({ port: server.port, password: PASSWORD }),
    reason: /cluster support disabled/,
  },
  'the server accepts no more clients': {
    on: 'one server',
    options: () => ({ port: full.port }),
    reason: /max number of clients|\(maxclients\)/,
  },
  'the server is in protected mode': { on: 'one server', options: () => ({ port: ports.relay }), reason: /DENIED/ },
  'the server requires a certificate of the client': {
    on: 'one server',
    options: () => ({ port: ports.strict, tls: { ca } }),
    reason: /certificate required|handshake failure|ECONNRESET|EPIPE/,
  },
  'only the client speaks TLS': {
    on: 'one server',
    options: () => ({ port: server.port, tls: { ca } }),
    reason: /ETIMEDOUT|wrong version number/,
  },
  'the password is missing': { on: 'one server', options: () => ({ port: server.port }), reason: /required\.(?!\.)/ },
  'the Sentinel does not know the name': {
    on: 'one server',
    options: () => ({ sentinels: [{ port: sentinel.port }], name: 'other', sentinelPassword: PASSWORD }),
    reason: /No such master with that name|does not know a master named/,
  },
  'the Sentinel requires a password': {
    on: 'one server',
    options: () => ({ sentinels: [{ port: sentinel.port }], name: 'mine' }),
    reason: /NOAUTH/,
  },
  'the password of the Sentinel is wrong': {
    on: 'one server',
    options: () => ({ sentinels: [{ port: sentinel.port }], name: 'mine', sentinelPassword: `not ${PASSWORD}` }),
    reason: /WRONGPASS/,
  },
  'no Sentinel replies': {
    on: 'one server',
    options: () => ({ sentinels: [{ port: ports.closed }], name: 'mine' }),
    reason: /ECONNREFUSED/,
  },
};

const ports = { closed: 0, tls: 0, strict: 0, relay: 0 };
let certificates: Certificates;
let ca: Buffer;
/** A Cluster with one node, which has a second port for TLS. */
let cluster: RedisServer;
let full: RedisServer;
let open: RedisServer;
/** Connects to Redis from 127.0.0.2, which protected mode treats as another machine. */
const relay = createServer((socket) => {
  const redis = connect({ port: open.port, localAddress: '127.0.0.2' });
  for (const [from, to] of [
    [socket, redis],
    [redis, socket],
  ] as const)
    from.on('error', () => to.destroy()).pipe(to);
});
let clients: Redis[];
/** Both `server` and `sentinel` require a password. */
let server: RedisServer;
let sentinel: RedisServer;

beforeAll(async () => {
  certificates = makeCertificates();
  ca = readFileSync(certificates.ca.cert);
  for (const name of ['closed', 'tls', 'strict', 'relay'] as const) ports[name] = await freePort();
  [cluster, full, open, server] = await Promise.all([
    startBareCluster([...tlsArgs(ports.tls, certificates), '--tls-auth-clients', 'no']),
    startRedis({ args: ['--maxclients', `${CLIENTS}`] }),
    startRedis({ args: ['--protected-mode', 'yes'] }),
    startRedis({ password: PASSWORD }),
  ]);
  cleanUp(() => relay.close());
  await startRedis({ args: [...tlsArgs(ports.strict, certificates), '--tls-auth-clients', 'yes'] });
  markAsRelay(relay);
  relay.listen(ports.relay, '127.0.0.1');
  const settings = [`sentinel monitor mine ${server.host} ${server.port} 1`];
  sentinel = await startRedis({ args: ['--sentinel'], password: PASSWORD, settings });
  await grant(cluster, LEAST_ACL.cluster);
  await grant(cluster, LEAST_ACL.server, 'some');
  // Opens more clients than `maxclients` allows. The refused ones keep reconnecting, so the server stays full.
  clients = Array.from({ length: CLIENTS + 2 }, () => useAppClient(new Redis(full.port, { retryStrategy: () => 50 })));
  await eventually(() => clients.filter(({ status }) => status === 'ready').length === CLIENTS, HANG_TIMEOUT_MS);
});

describe.each(Object.entries(WAYS))('a connection to %s that fails', (kind, ways) => {
  const failures = Object.entries(FAILURES).filter(([, { on = kind }]) => on === kind);

  it.each(failures)("reports the client's own error message if %s", async (_, { options, reason }) => {
    for (const connectionTo of Object.values(ways)) {
      const given = options();
      // The module refuses an address beside Sentinels, because it would be ignored.
      const address = 'sentinels' in given ? {} : { host: '127.0.0.1', port: ports.closed };
      const connection = connectionTo({ ...address, ...given } as Options);
      const { locks, log } = await startContext({ lock: { connection, shutdownGrace: 0, commandTimeout: 300 } });
      const error = await eventually(async () => {
        const refusal = await rejection(locks.acquire('a', { backendWait: 100 }));
        const message = fullMessageOf(refusal);
        return reason.test(message) ? refusal : Promise.reject(new Error(message));
      }, HANG_TIMEOUT_MS);
      expect(error).toMatchObject({ code: 'LOCK_BACKEND' });
      expect(error.message).not.toMatch(/127\.0\.0\.1|\.example|localhost/u);
      expect(publicReasonFor(error.cause)).not.toBe(publicReasonFor('an unknown error'));
      const logged = log.at('warn', 'error');
      expect(logged).toEqual([expect.stringMatching(reason)]);
      expect(`${inspect(error, { depth: 9, showHidden: true })} ${logged.join()}`).not.toContain(PASSWORD);
    }
  });
});
