import { describe, expect, it } from '@jest/globals';
import { Cluster, Redis } from 'ioredis';
import { createCluster, createSentinel } from 'redis';
import { endpointOf } from '../../../../../lib/locks/options/connection/connection-option.js';
import { refusalOf } from '../../../../support/refusal.js';

const NODE = { host: '127.0.0.1', port: 1 };
const SENTINELS = { name: 'main', sentinels: [NODE] };
const ENCRYPTED = 'rediss://127.0.0.1:1';

const resolve = (connection: unknown) => endpointOf({ connection: connection as string });

describe('the options for TLS', () => {
  it.each<[string, () => object]>([
    ['a password for the Sentinels without any TLS', () => ({ ...SENTINELS, sentinelPassword: 'secret' })],
    ['tls for the master behind Sentinels that have no password', () => ({ ...SENTINELS, tls: {} })],
    ['sentinelTLS with a tls that is explicitly undefined', () => ({ ...SENTINELS, sentinelTLS: {}, tls: undefined })],
    [
      'sentinelTLS with enableTLSForSentinelMode: false',
      () => ({ ...SENTINELS, sentinelTLS: {}, enableTLSForSentinelMode: false }),
    ],
    ['an option of another client beside tls', () => ({ ...NODE, tls: {}, ssl: true })],
    [
      'a client behind Sentinels that uses its tls',
      () => new Redis({ ...SENTINELS, tls: {}, enableTLSForSentinelMode: true, lazyConnect: true }),
    ],
    [
      'a Cluster by rediss:// that uses TLS',
      () => new Cluster([ENCRYPTED], { redisOptions: { tls: {} }, lazyConnect: true }),
    ],
  ])('accept %s', (_, make) => {
    expect(() => resolve(make())).not.toThrow();
  });

  it.each<[string, () => object, RegExp]>([
    [
      'a Cluster of node-redis in which only one of the root nodes has TLS',
      () => createCluster({ rootNodes: [{ url: 'redis://127.0.0.1:2' }, { url: ENCRYPTED }] }),
      /TLS only on its root nodes/u,
    ],
    ...['nodeClientOptions', 'sentinelClientOptions'].map((option): [string, () => object, RegExp] => [
      `a Sentinel of node-redis that ignores the tls of its ${option}`,
      () => createSentinel({ name: 'main', sentinelRootNodes: [NODE], [option]: { socket: { tls: {} } } }),
      /socket\.tls is not true/u,
    ]),
  ])('reject %s', (_, make, reason) => {
    expect(refusalOf(() => resolve(make())).message).toMatch(reason);
  });
});
