import { describe, expect, it } from '@jest/globals';
import { createClient, createCluster, createSentinel } from 'redis';
import { toNodeRedisEndpoint } from '../../../../../lib/locks/options/connection/node-redis-option.js';
import type { ClusterEndpoint } from '../../../../../lib/locks/stores/connection/endpoint.js';

const NODE = { host: '127.0.0.1', port: 1 };

describe('the options of node-redis', () => {
  it('of a client keep their database, TLS and prefix', () => {
    const client = createClient({ socket: { ...NODE, tls: true, ca: 'a CA' }, database: 3, keyPrefix: 'app:' });

    expect(toNodeRedisEndpoint(client)?.read()).toMatchObject({
      ...NODE,
      db: 3,
      tls: { ca: 'a CA' },
      keyPrefix: 'app:',
    });
  });

  it('of a Sentinel keep the credentials and the socket for the Sentinels', () => {
    const credentialsProvider = { type: 'async-credentials-provider', credentials: () => Promise.resolve({}) } as const;
    const sentinelClientOptions = { credentialsProvider, socket: { noDelay: false } };
    const client = createSentinel({ name: 'main', sentinelRootNodes: [NODE], sentinelClientOptions });

    expect(toNodeRedisEndpoint(client)?.read()).toMatchObject({
      sentinelCredentials: credentialsProvider,
      sentinelSocket: { noDelay: false },
    });
  });

  it('of a Cluster apply their defaults to each root node, unless its URL has a login', () => {
    const client = createCluster({
      rootNodes: [{ socket: NODE }, { url: 'redis://127.0.0.1:2' }, { url: 'redis://:own@127.0.0.1:3' }],
      defaults: { password: 'common' },
    });
    const endpoint = toNodeRedisEndpoint(client) as ClusterEndpoint;

    expect(endpoint.isAppClient).toBe(true);
    expect(endpoint.read()).toMatchObject({ password: 'common' });
    expect(endpoint.startNodes).toMatchObject([
      { ...NODE, password: 'common' },
      { ...NODE, port: 2, password: 'common' },
      { ...NODE, port: 3, password: 'own' },
    ]);
  });
});
