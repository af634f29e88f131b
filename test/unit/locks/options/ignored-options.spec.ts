import { describe, expect, it } from '@jest/globals';
import { Cluster, Redis } from 'ioredis';
import { Cluster as Cluster5, Redis as Redis5 } from 'ioredis5';
import { createClient } from 'redis';
import {
  findSettings,
  findSettingsBesideFactory,
  ignoredAmong,
} from '../../../../lib/locks/options/ignored-options.js';

const findIgnoredConnectionOptions = (connection: unknown) => ignoredAmong(findSettings(connection));
const findIgnoredAsyncOptions = (options: object) => ignoredAmong(findSettingsBesideFactory(options));

const SECRET = 'pa55word';
const host = '127.0.0.1';
const node = { host, port: 1 };
const sentinels = { sentinels: [node], name: 'main' };

const naming = (...names: string[]): unknown => ({
  asymmetricMatch: (text: string) => names.every((name) => text.includes(`"${name}"`)),
});

describe('an ignored option in the connection', () => {
  it.each<[string, string, unknown]>([
    ['one server', 'connection', { ...node, pass: SECRET }],
    ['a URL', 'connection', `redis://:${SECRET}@${host}?pass=${SECRET}`],
    ['the path of a socket', 'connection', `/run/redis.sock?pass=${SECRET}`],
    ['a master behind Sentinels', 'connection', { ...sentinels, pass: SECRET }],
    ['a Sentinel', 'connection.sentinels', { ...sentinels, sentinels: [node, { ...node, pass: SECRET }] }],
    ['a node', 'connection.cluster', { cluster: [1, node, { ...node, pass: SECRET }] }],
    ['the URL of a node', 'connection.cluster', { cluster: [`redis://${host}?pass=${SECRET}`] }],
    ['a Cluster', 'connection.options', { cluster: [node], options: { pass: SECRET } }],
    ['all nodes', 'connection.options.redisOptions', { cluster: [node], options: { redisOptions: { pass: SECRET } } }],
    ['the last server of a quorum', 'connection', [1, node, { ...node, pass: SECRET }]],
    ['each server of a quorum', 'connection', [1, 2, 3].map((port) => ({ port, pass: SECRET }))],
  ])('is found once in %s, without its value', (_, path, connection) => {
    const ignored = findIgnoredConnectionOptions(connection);

    expect(ignored).toMatchObject([{ option: naming('pass', path) }]);
    expect(JSON.stringify(ignored)).not.toContain(SECRET);
  });

  it.each([
    ['database', 'db'],
    ['DB', 'db'],
    ['user', 'username'],
    ['auth_pass', 'password'],
    ['hostname', 'host'],
    ['key_prefix', 'keyPrefix'],
    ['pasword', 'password'],
    ['passsword', 'password'],
    ['passwort', 'password'],
    ['prot', 'port'],
    ['tsl', 'tls'],
    ['sentinel', 'sentinels'],
    ['minReplicas', 'connection'],
    ['ttl', 'defaults'],
  ])('with the name %s has a remedy that names %s', (name, meant) => {
    expect(findIgnoredConnectionOptions({ host, [name]: 1 })).toEqual([
      { option: naming(name), remedy: naming(meant) },
    ]);
  });

  it.each<[string, string, object]>([
    ['password', 'sentinelPassword', { ...sentinels, sentinels: [{ ...node, password: SECRET }] }],
    ['db', 'connection', { ...sentinels, sentinels: [{ ...node, db: 1 }] }],
    ['database', 'db', { cluster: [node], options: { database: 1 } }],
    ['defaults', 'tls', { cluster: [node], options: { defaults: {} } }],
    ['tls', 'sentinelTLS', { ...sentinels, sentinels: [{ ...node, tls: {} }] }],
    ['options', 'tls', { host, options: { tls: {} } }],
    ['url', 'host', { cluster: [{ url: `redis://${host}` }] }],
    ['host', 'connection.cluster', { cluster: [{ socket: { host } }] }],
  ])('with the name %s in the wrong place has a remedy that names %s', (name, meant, connection) => {
    expect(findIgnoredConnectionOptions(connection)).toEqual([{ option: naming(name), remedy: naming(meant) }]);
  });

  it.each(['x'.repeat(1_000_000), 'a\nb\u001b[2J\u202e', 'constructor', `redis://:${SECRET}@${host}`])(
    'is printed on one short line, whatever its name (%#)',
    (name) => {
      const [ignored] = findIgnoredAsyncOptions({ [name]: 1 });

      expect(`${ignored!.option}${ignored!.remedy}`).toMatch(/^[ -~…]{1,200}$/u);
      expect(ignored!.option).not.toContain(SECRET);
    },
  );
});

describe('an option of a cache or a queue', () => {
  const remediesFor = (name: string): string[] =>
    [
      findIgnoredAsyncOptions({ [name]: 300 }),
      findIgnoredConnectionOptions({ host, [name]: 300 }),
      findIgnoredConnectionOptions(`redis://${host}?${name}=300`),
      findIgnoredConnectionOptions({ cluster: [node], options: { [name]: 300 } }),
    ].map(([ignored]) => ignored?.remedy ?? '');

  it.each([
    ['ttl', /lease.*milliseconds.*"defaults"/u],
    ['wait', /milliseconds.*"defaults"/u],
    ['renew', /locks.*"defaults"/u],
    ['prefix', /locks.*"keyPrefix"/u],
    ['namespace', /locks.*"keyPrefix"/u],
  ])('with the name %s has a remedy that names the effect before the new place', (name, expected) => {
    for (const remedy of remediesFor(name)) expect(remedy).toMatch(expected);
  });

  it.each(['shared', 'permits', 'signal', 'ticket'])('is not advised for defaults, which refuse %s', (name) => {
    expect(remediesFor(name).join()).not.toContain('defaults');
  });
});

describe('nothing is ignored in', () => {
  const lazily = { ...node, lazyConnect: true };
  const credentialsProvider = { type: 'async-credentials-provider' };

  it.each<[string, () => unknown]>([
    ['the default', () => undefined],
    ['the memory', () => 'memory:'],
    ['a URL with options of ioredis', () => `rediss://a:b@${host}:1/2?family=6&connectionName=locks`],
    ['options that are not set', () => ({ host, database: undefined, user: null })],
    ['the options of a client of ioredis 6', () => new Redis(lazily).options],
    ['the options of a client of ioredis 5', () => new Redis5(lazily).options],
    [
      'the options of a Cluster of ioredis 6',
      () => ({ cluster: [1], options: new Cluster([], { lazyConnect: true }).options }),
    ],
    [
      'the options of a Cluster of ioredis 5',
      () => ({ cluster: [1], options: new Cluster5([], { lazyConnect: true }).options }),
    ],
    ['a login for all nodes', () => ({ cluster: [node], options: { username: 'a', password: 'b', tls: {} } })],
    ['options that also serve a Cluster', () => ({ host, retryDelayOnFailover: 100 })],
    ['an option of a later ioredis', () => ({ host, somethingNew: true })],
    ['options that only this package reads', () => ({ host, credentialsProvider })],
    ['options for a custom Connector', () => ({ Connector: Object, tunnel: 'a' })],
    ['clients of the app', () => [new Redis(lazily), new Redis5(lazily), createClient({ socket: node, database: 3 })]],
  ])('%s', (_, connection) => {
    expect(findIgnoredConnectionOptions(connection())).toEqual([]);
  });
});

describe('an ignored option of forRootAsync()', () => {
  it.each([
    ['global', 'isGlobal'],
    ['import', 'imports'],
    ['keyprefix', 'keyPrefix'],
    ['host', 'connection'],
    ['ttl', 'defaults'],
  ])('with the name %s has a remedy that names %s', (name, meant) => {
    expect(findIgnoredAsyncOptions({ [name]: 1 })).toEqual([{ option: naming(name), remedy: naming(meant) }]);
  });

  it('is found if it is inherited', () => {
    const options = Object.create({ keyPrefix: 'a:', describe: () => '' }) as object;

    expect(findIgnoredAsyncOptions(options)).toMatchObject([{ option: naming('keyPrefix') }]);
  });
});
