import { describe, expect, it } from '@jest/globals';
import { Cluster, Redis } from 'ioredis';
import { Cluster as Cluster5 } from 'ioredis5';
import { createClientPool, createClient, createCluster, createSentinel } from 'redis';
import {
  createClient as createClient5,
  createCluster as createCluster5,
  createSentinel as createSentinel5,
} from 'redis5';
import { endpointOf } from '../../../../../lib/locks/options/connection/connection-option.js';
import type { ClusterEndpoint, RedisEndpoint } from '../../../../../lib/locks/stores/connection/endpoint.js';
import { refusalOf } from '../../../../support/refusal.js';

const SENTINEL = { name: 'main', sentinelRootNodes: [{ host: 'h', port: 1 }] };

const resolve = (connection: unknown) => endpointOf({ connection: connection as string });
const optionsOf = (connection: unknown) => (resolve(connection) as RedisEndpoint).read();

describe('the connection option', () => {
  it('accepts undefined options if there is a host or a port', () => {
    for (const connection of [
      { host: 'h', password: undefined, path: undefined },
      { port: 1, tls: undefined },
    ])
      expect(resolve(connection).kind).toBe('server');
  });

  it.each<[string, () => { readonly options: object }, move: (options: any) => void]>([
    [
      'ioredis',
      () => new Redis({ host: 'h', port: 1, username: 'app', lazyConnect: true }),
      (options) => Object.assign(options, { host: 'other', port: 2 }),
    ],
    [
      'node-redis',
      () => createClient({ socket: { host: 'h', port: 1 }, username: 'app' }),
      (options) => (options.socket = { host: 'other', port: 2 }),
    ],
  ])(
    'keeps the first address of a client of %s, which may change it later, but reads its current login',
    (_, make, move) => {
      const client = make();
      const endpoint = resolve(client) as RedisEndpoint;
      expect(endpoint.read()).toMatchObject({ host: 'h', port: 1, username: 'app' });
      expect(endpoint.read()).not.toHaveProperty('lazyConnect');
      move(client.options);
      Object.assign(client.options, { password: 'new' });
      expect(endpoint.read()).toMatchObject({ host: 'h', port: 1, username: 'app', password: 'new' });
    },
  );

  it('reads the login of a user of node-redis without a password', () => {
    expect(optionsOf(createClient({ username: 'app' }))).toMatchObject({ username: 'app', password: '' });
  });

  it('accepts a hash tag in the keyPrefix, whatever follows it', () => {
    expect(optionsOf({ host: 'h', keyPrefix: '{app}{}' })).toMatchObject({ keyPrefix: '{app}{}' });
  });

  it('reads the database of a client of ioredis that has not connected yet', () => {
    expect(optionsOf(new Redis({ db: 3, lazyConnect: true }))).toMatchObject({ db: 3 });
  });

  it('reads the addresses of a Cluster of ioredis in each of their forms', () => {
    const client = new Cluster(['127.0.0.1:1', 'redis://127.0.0.1:2', 3, { port: 4 }], { lazyConnect: true });
    const { startNodes } = resolve(client) as ClusterEndpoint;
    expect(startNodes.map(({ port }) => port)).toEqual([1, 2, 3, 4]);
  });

  it('accepts a client of node-redis', () => {
    for (const client of [createClient(), createClient5({ url: 'redis://h/2' }), createClient().duplicate()])
      expect(resolve(client)).toMatchObject({ kind: 'server', isAppClient: true, client });
  });

  it('accepts a Cluster or Sentinel of node-redis, and reads its options', () => {
    const login = { username: 'app', password: 'secret' };
    const cluster = { rootNodes: [{ url: 'redis://h' }], defaults: login, keyPrefix: 'app:' };
    for (const client of [createCluster(cluster), createCluster5(cluster), createCluster(cluster).duplicate()]) {
      expect(resolve(client)).toMatchObject({ kind: 'cluster', isAppClient: true });
      expect(optionsOf(client)).toMatchObject({ ...login, keyPrefix: 'app:' });
    }
    expect(optionsOf(createSentinel(SENTINEL))).toMatchObject({ name: 'main', sentinels: SENTINEL.sentinelRootNodes });
  });

  it('accepts options of ioredis, and recognises its clients by their shape', () => {
    const redis = new Redis({ lazyConnect: true });
    expect(optionsOf({ host: 'h', port: 1 })).toEqual({ host: 'h', port: 1 });
    expect(resolve(Object.assign(Object.create(null), { host: 'h' })).kind).toBe('server');
    expect(resolve({ sentinels: [{ port: 1 }], name: 'm' }).kind).toBe('server');
    expect(resolve({ cluster: [{ port: 1 }] }).kind).toBe('cluster');
    expect(resolve(redis)).toMatchObject({ kind: 'server', isAppClient: true });
    redis.disconnect();
  });

  it.each([Cluster, Cluster5])('accepts a Cluster of ioredis, and reads its options', (ClusterOf) => {
    const redisOptions = { username: 'app', password: 'secret' };
    const client = new ClusterOf([{ port: 1 }], { lazyConnect: true, keyPrefix: 'app:', redisOptions });
    expect(resolve(client)).toMatchObject({ kind: 'cluster', isAppClient: true });
    expect(optionsOf(client)).toMatchObject({ ...redisOptions, keyPrefix: 'app:' });
    client.disconnect();
  });

  // With most of these values, ioredis would silently connect to localhost.
  it.each([
    ['null', null, /redis:\/\/ URL/],
    ["'memory:' with more text", 'memory:stock', /'memory:' with text after it/],
    ["'memory:' in a quorum", ['redis://a', 'MEMORY:', 'redis://b'], /array with 'memory:' in it/],
    ['a function', Redis, /redis:\/\/ URL/],
    ['a pool', createClientPool(), /pass a client that createClient\(\) returns/],
    ['an instance of something else', new Map(), /not an ioredis or node-redis client/],
    [
      'a wrapper around a client',
      new (class Wrapper {
        readonly redis = {};
      })(),
      /not an ioredis or node-redis client/,
    ],
    ['options of node-redis', { socket: { host: 'h' }, password: 'secret' }, /which ioredis does not know/],
    ['a URL of node-redis', { url: 'redis://h', db: 1 }, /which ioredis does not know/],
    ['an empty array', [], /at least 3 independent servers/],
    ['four servers', ['redis://a', 'redis://b', 'redis://c', 'redis://d'], /pass 3 or 5/],
    [
      'an undefined host in a quorum',
      ['redis://a', { host: undefined }, 'redis://c'],
      /"connection.host" is undefined/,
    ],
    ['options without a server', { lazyConnect: true }, /none of host, port/],
    ['empty braces in the keyPrefix of the client', { host: 'h', keyPrefix: '{}' }, /braces are empty/],
    [
      'an open brace in the redisOptions.keyPrefix of a Cluster',
      { cluster: [{ port: 1 }], options: { redisOptions: { keyPrefix: '{{' } } },
      /unclosed brace/,
    ],
    [
      'a client with an open brace in its keyPrefix',
      new Redis({ lazyConnect: true, keyPrefix: '}a{b' }),
      /unclosed brace/,
    ],
    ['undefined', undefined, /"connection" is undefined/],
    ['undefined sentinels', { sentinels: undefined, name: 'main' }, /"connection.sentinels" is undefined/],
    ['nothing but an undefined password', { password: undefined }, /none of host, port/],
    ['a Cluster without nodes', { cluster: [] }, /at least one node/],
    [
      'a Sentinel of node-redis 5, whose options cannot be read',
      createSentinel5({ name: 'main', sentinelRootNodes: [{ host: 'h', port: 1 }] }),
      /pass \{ sentinels: .* or update redis to version 6/,
    ],
    [
      'a Cluster of node-redis with TLS only for its root nodes',
      createCluster({ rootNodes: [{ url: 'rediss://h' }] }),
      /defaults: \{ socket: \{ tls: true/,
    ],
    [
      'a Cluster of node-redis in a quorum',
      ['redis://a', 'redis://b', createCluster({ rootNodes: [{ url: 'redis://h' }] })],
      /not a single server/,
    ],
    [
      'one master by two Sentinels of node-redis and ioredis',
      [createSentinel(SENTINEL), { name: 'main', sentinels: SENTINEL.sentinelRootNodes }, 'redis://c'],
      /lead to the same server/,
    ],
    [
      'TLS options that node-redis ignores',
      createClient({ socket: { tls: {} as true, host: 'h' } }),
      /socket: \{ tls: true/,
    ],
    [
      'two clients of node-redis for one server',
      [createClient({ url: 'redis://h/1' }), createClient({ url: 'redis://h/2' }), 'redis://c'],
      /lead to the same server/,
    ],
    [
      'one server by three spellings',
      ['redis://127.0.0.1/1', 'redis://127.1/2', 'redis://127.0.1/3'],
      /lead to the same server/,
    ],
    [
      'one server by its name with and without the final dot',
      ['redis://a.example.', 'redis://b.example', 'redis://a.example'],
      /connections 0 and 2 lead to the same server \(a\.example:6379\)/,
    ],
    ['empty braces after a word in the keyPrefix', { host: 'h', keyPrefix: 'app:{}' }, /braces are empty/],
    ['a word behind an open brace in the keyPrefix', { host: 'h', keyPrefix: '{app:' }, /unclosed brace/],
    ['a password that ends with a line break', { host: 'h', password: 'secret\n' }, /remove the line break/],
    ['an IP version that does not exist', { host: 'h', family: '5' }, /pass 4 for IPv4/],
    ['a missing Sentinel among others', { name: 'main', sentinels: [{ host: 'h' }, undefined] }, /each Sentinel as/],
    ['a Cluster with a node instead of an array', { cluster: { port: 1 } }, /at least one node/],
    [
      'a Cluster with options in the wrong place',
      { cluster: [{ port: 1 }], keyPrefix: 'x' },
      /Pass ioredis options as \{ cluster, options \}/,
    ],
  ])('rejects %s', (_, connection, remedy) => {
    const error = refusalOf(() => resolve(connection));
    expect(error.option).toMatch(/^connection/);
    expect(error.message).toMatch(remedy);
  });

  it.each(['a{', '}a{', '{a}b{c', 'a}b', '{a}:'])(
    'accepts the keyPrefix %j of a client, because all keys of a lock are in one slot',
    (keyPrefix) => {
      expect(resolve({ host: 'h', keyPrefix }).kind).toBe('server');
    },
  );
});
