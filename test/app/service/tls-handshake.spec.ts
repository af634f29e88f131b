import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Cluster, Redis, SentinelConnector } from 'ioredis';
import type { Connection } from 'nestjs-redis-lock';
import { createCluster } from 'redis';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startFakeSentinel, type FakeSentinel } from '../../support/fake-sentinel.js';
import { markAsRelay } from '../../support/leak-watch.js';
import { useAppClient } from '../../support/use-app-client.js';
import { startContext } from '../../support/nest-context.js';
import { rejection } from '../../support/watch.js';

/** The first byte of a TLS handshake. Source: https://datatracker.ietf.org/doc/html/rfc8446#section-5.1 */
const HANDSHAKE = 0x16;
const LOGIN = { username: 'app', password: 'hunter2' };

interface Place {
  readonly host: string;
  readonly port: number;
}
type Ways = Record<string, (place: Place, sentinel: Place) => unknown>;

/**
 * Ways to ask for TLS. `tls-certificates.long.spec.ts` has the ways to pass a client, a Sentinel or a Cluster, and
 * `redis-address.spec.ts` the spellings of addresses.
 */
const WAYS: Ways = {
  'rediss://': ({ port }) => `rediss://app:hunter2@127.0.0.1:${port}`,
  'tls in a URL': ({ port }) => `redis://:hunter2@127.0.0.1:${port}?tls=true`,
  'tls: {}': (place) => ({ ...place, ...LOGIN, tls: {} }),
  'tls: true': (place) => ({ ...place, ...LOGIN, tls: true }),
  'a TLS profile': (place) => ({ ...place, ...LOGIN, tls: 'RedisCloudFixed' }),
  'sentinelTLS and tls, for the Sentinels': (place) => ({
    sentinels: [place],
    name: 'main',
    sentinelPassword: 'hunter2',
    sentinelTLS: {},
    tls: {},
  }),
  'a connector of the app behind Sentinels': (_, sentinel) => ({
    sentinels: [sentinel],
    name: 'main',
    tls: {},
    Connector: SentinelConnector,
  }),
  'a Cluster by rediss://': ({ port }) => ({ cluster: [`rediss://app:hunter2@127.0.0.1:${port}`] }),
};

/** Options that ask for TLS in a place that ioredis ignores. */
const REFUSED: Ways = {
  'ssl: true': (place) => ({ ...place, ssl: true }),
  'ssl in a URL': ({ port }) => `redis://127.0.0.1:${port}?ssl=true`,
  'a CA outside of tls': (place) => ({ ...place, ca: 'certificate' }),
  'sentinelTLS without tls': (_, sentinel) => ({ sentinels: [sentinel], name: 'main', sentinelTLS: {} }),
  'enableTLSForSentinelMode without tls': (_, sentinel) => ({
    sentinels: [sentinel],
    name: 'main',
    enableTLSForSentinelMode: true,
  }),
  'tls with enableTLSForSentinelMode: false': (_, sentinel) => ({
    sentinels: [sentinel],
    name: 'main',
    tls: {},
    enableTLSForSentinelMode: false,
  }),
  'a password for Sentinels without TLS': (_, sentinel) => ({
    sentinels: [sentinel],
    name: 'main',
    tls: {},
    sentinelPassword: 'hunter2',
  }),
  'tls of a Sentinel': (_, sentinel) => ({ sentinels: [{ ...sentinel, tls: {} }], name: 'main', tls: {} }),
  'rediss:// with tls=false': ({ port }) => `rediss://127.0.0.1:${port}?tls=false`,
  'tls beside a Cluster': (place) => ({ cluster: [place], tls: {} }),
  'a client whose tls ioredis ignores': (_, sentinel) =>
    useAppClient(new Redis({ sentinels: [sentinel], name: 'main', tls: {}, lazyConnect: true })),
  'a Cluster of node-redis with one node by rediss://': ({ port }) =>
    createCluster({ rootNodes: [{ url: `rediss://127.0.0.1:${port}` }] }),
  'a Cluster whose rediss:// ioredis ignores': ({ port }) =>
    useAppClient(new Cluster([`rediss://127.0.0.1:${port}`], { lazyConnect: true })),
};

describe('if an app configures TLS', () => {
  let place: Place;
  let sentinel: FakeSentinel;
  /** The first byte of each connection. */
  let firstBytes: (number | undefined)[];

  beforeEach(async () => {
    firstBytes = [];
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.once('data', (data: Buffer) => {
        firstBytes.push(data[0]);
        socket.destroy();
      });
    });
    cleanUp(() => server.close());
    markAsRelay(server);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    place = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    sentinel = await startFakeSentinel(place.port);
  });

  it.each(Object.entries(WAYS))('every connection begins with a handshake: %s', async (_, way) => {
    const connection = way(place, sentinel) as Connection;
    const { locks } = await startContext({ lock: { connection, shutdownGrace: 0 } });
    await eventually(async () => {
      await locks.acquire('a', { wait: 100, backendWait: 100 }).catch(() => undefined);
      return firstBytes.length >= 3;
    });
    expect(new Set(firstBytes)).toEqual(new Set([HANDSHAKE]));
  });

  it.each(Object.entries(REFUSED))('the app does not start if ioredis would connect without it: %s', async (_, way) => {
    const connection = way(place, sentinel) as Connection;
    const error = await rejection(startContext({ lock: { connection } }));
    expect(error).toMatchObject({ code: 'LOCK_OPTIONS', message: expect.stringMatching(/tls/iu) });
    expect(firstBytes).toEqual([]);
  });
});
