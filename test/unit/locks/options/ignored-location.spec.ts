import { describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { assertLocation } from '../../../../lib/locks/options/ignored-location.js';
import { findSettingsBesideFactory } from '../../../../lib/locks/options/ignored-options.js';
import { resolveOptions } from '../../../../lib/locks/options/module-options.js';
import { UsageError } from '../../../../lib/ops/cli/report.js';
import { readTarget } from '../../../../lib/ops/cli/target.js';
import { refusalOf } from '../../../support/refusal.js';

const SECRET = 'pa55word';
// oxlint-disable-next-line no-template-curly-in-string -- an env file has left it so
const UNEXPANDED = '${APP_ENV}:';
const node = { host: 'a.test', port: 1 };
const url = `redis://:${SECRET}@a.test:1`;
const sentinels = { sentinels: [node], name: 'main' };
const cluster = [node];
const lazily = { ...node, lazyConnect: true };

/** Only reads the options, and connects to nothing. */
function check(options: object, beside: object = {}): void {
  const given = { connection: url, ...options };
  assertLocation(given, resolveOptions(given), findSettingsBesideFactory(beside));
}

describe('the connection', () => {
  it.each<[unknown, string, string]>([
    [{ ...node, database: 3 }, 'connection.database', 'database 3'],
    [{ ...node, db: 3, database: 0 }, 'connection.database', 'database 0'],
    [{ ...node, DB: '3' }, 'connection.DB', 'database 3'],
    [{ ...node, databse: 3 }, 'connection.databse', 'database 3'],
    [{ ...node, REDIS_DB: 3 }, 'connection.REDIS_DB', 'database 3'],
    [{ ...node, options: { db: 3 } }, 'connection.options', 'database 3'],
    [{ port: 1, hostname: 'b' }, 'connection.hostname', 'host "b"'],
    [{ port: 1, server: 'b' }, 'connection.server', 'host "b"'],
    [{ ...node, address: 'a.test:2' }, 'connection.address', 'port 2'],
    [{ host: 'a', prot: 2 }, 'connection.prot', 'port 2'],
    [{ ...node, socketPath: '/b.sock' }, 'connection.socketPath', '"/b.sock"'],
    [{ ...sentinels, masterName: 'other' }, 'connection.masterName', '"other"'],
    [{ ...node, connectionUrl: 'redis://b.test:1' }, 'connection.connectionUrl', 'host "b.test"'],
    [{ ...node, keyPrefix: 'shop:', lockPrefix: 'b:' }, 'connection.lockPrefix', '"b:"'],
    [{ ...node, sentinel: [{ host: 'b' }] }, 'connection.sentinel', 'host "b"'],
    [{ ...node, keyprefix: 'b:' }, 'connection.keyprefix', '"b:"'],
    [{ ...node, prefix: 'staging' }, 'connection.prefix', '"staging"'],
    [{ ...node, namespace: 'staging' }, 'connection.namespace', '"staging"'],
    [{ ...node, redisUrl: `${url}/3` }, 'connection.redisUrl', 'database 3'],
    [{ ...node, path: '/b.sock' }, 'connection.host', 'host "a.test"'],
    [{ ...sentinels, host: 'b' }, 'connection.host', 'host "b"'],
    [{ ...sentinels, sentinels: [{ ...node, db: 3 }] }, 'connection.sentinels.db', 'database 3'],
    [`${url}?database=3`, 'connection.database', 'database 3'],
    [`${url}/1?db=3`, 'connection.db', 'database 3'],
    [`${url}?db=3&db=1`, 'connection.db', 'database 3'],
    [`${url}?port=2`, 'connection.port', 'port 2'],
    [`${url}/staging`, 'connection', '"staging"'],
    ['run/redis.sock', 'connection', '"redis.sock"'],
    [`${url}/0/redis://user:${SECRET}`, 'connection', 'prefix'],
    [`${url}/0/staging`, 'connection', '"staging"'],
    [`${url}/0/staging?keyPrefix=shop:`, 'connection', '"staging"'],
    [{ cluster, options: { redisOptions: { db: 3 } } }, 'connection.options.redisOptions.db', 'database 3'],
    ['/a.sock?database=3', 'connection.database', 'database 3'],
    [{ cluster: [`${url}/3`] }, 'connection.cluster.db', 'database 3'],
    [{ cluster: [{ ...node, keyPrefix: 'b:' }] }, 'connection.cluster.keyPrefix', '"b:"'],
    [{ cluster: [{ url }] }, 'connection.cluster.url', 'host "a.test"'],
    [{ cluster: [{ socket: node }] }, 'connection.cluster.socket.host', 'host "a.test"'],
    [{ cluster, options: { db: 3 } }, 'connection.options.db', 'database 3'],
    [{ cluster, options: { redisOptions: { host: 'b' } } }, 'connection.options.redisOptions.host', 'host "b"'],
    [
      { cluster, options: { keyPrefix: 'a:', redisOptions: { keyPrefix: 'b:' } } },
      'connection.options.redisOptions.keyPrefix',
      '"b:"',
    ],
    [[{ host: 'b', db: 3 }, 'c:1', { ...node, database: 3 }], 'connection.database', 'database 3'],
    [{ ...node, keyPrefix: 'null:' }, 'connection.keyPrefix', '"null:"'],
  ])('%j is refused for %s', (connection, option, value) => {
    const error = refusalOf(() => check({ connection }));

    expect(error).toMatchObject({ option, message: expect.stringContaining(value) });
    expect(error.message).not.toContain(SECRET);
  });

  it.each<unknown>([
    { ...node, database: 0 },
    { ...node, db: 3, database: ' 3 ' },
    { ...node, database: '', DB: undefined, dbIndex: Number.NaN, hostname: null, sentinel: false },
    { ...node, hostname: 'A.test', address: 'a.test', db: 3 },
    { host: ' "A.test" ', port: '1', db: '03' },
    { host: '[::1]', hostname: 'localhost' },
    { ...node, keyprefix: 'lock:' },
    { ...node, ttl: 300, prefix: 'bull' },
    { ...node, prefix: 'queue', keyPrefix: 'shop:' },
    { ...node, name: 'cache', options: { ttl: 300, name: 'cache' } },
    { ...node, sentinel: 'false', masterName: 'main', REDIS_CLUSTER: '0', REDIS_CLIENT: 'ioredis' },
    { ...sentinels, sentinels: [{ ...node, name: 'sentinel-1' }] },
    { cluster, options: { redisOptions: { db: 0 } } },
    { ...sentinels, host: 'a.test', port: 6379 },
    { ...sentinels, host: '', port: 'tcp://a.test:2' },
    { ...sentinels, db: 3, sentinels: [{ ...node, db: 3 }] },
    new Redis({ path: '/a.sock', lazyConnect: true }).options,
    new Redis({ ...sentinels, lazyConnect: true }).options,
    `${url}/`,
    `${url}/3/?db=3&database=3`,
    `"${url}/3 # staging"`,
    '/run/redis/a.sock?db=3',
    '::1',
    '6380',
    6380,
    { cluster: [`${url}/0`, 2], options: { keyPrefix: 'a:', redisOptions: { keyPrefix: 'a:', host: 'b' } } },
    [{ host: 'b', db: 3, database: 3 }, 'c:1', node],
  ])('%j starts', (connection) => {
    expect(() => check({ connection })).not.toThrow();
  });
});

describe('beside the factory,', () => {
  it.each<object>([
    { connection: `${url}/3` },
    { connection: { ...node, db: 3 } },
    { connection: { cluster: ['b:1'] } },
    { connection: 'memory:' },
    { connection: SECRET },
    { connection: `redis://:${SECRET}/@b` },
    { connection: new Redis({ ...lazily, db: 3 }) },
    { client: createClient({ socket: node, database: 3 }) },
    { conection: 'b:1' },
    { url: `redis://b?password=${SECRET}` },
    { host: `user:${SECRET}` },
    { port: SECRET },
    { socket: { port: 2 } },
    { db: 3 },
    { keyPrefix: 'staging:' },
    { prefix: 'staging:' },
  ])('another place is refused, without a password (%#)', (beside) => {
    const { option, message } = refusalOf(() => check({}, beside));

    expect([option]).toEqual(Object.keys(beside));
    expect(message).not.toContain(SECRET);
  });

  it("a prefix is not taken for a cache's", () => {
    expect(refusalOf(() => check({ keyPrefix: 'shop:' }, { prefix: 'staging:' })).option).toBe('prefix');
  });

  it('the same Sentinels with another master are refused', () => {
    const beside = { connection: { ...sentinels, name: 'other' } };
    expect(refusalOf(() => check({ connection: sentinels }, beside)).message).toContain('"other"');
  });

  const circular: Record<string, unknown> = {};
  circular.options = circular;

  it.each<object>([
    { connection: url },
    { connection: { ...node, password: SECRET } },
    { connection: new Redis(lazily) },
    { connection: '', keyPrefix: '' },
    { keyPrefix: 'lock:', db: 0 },
    { password: SECRET, socket: { keepAlive: true }, defaults: { ttl: 300 }, global: true, cluster: false },
    circular,
  ])('the same place, or none, starts (%#)', (beside) => {
    expect(() => check({}, beside)).not.toThrow();
  });
});

describe('the keyPrefix', () => {
  it.each([
    'undefined:',
    'app:null:lock:',
    'undefined-locks:',
    'undefinedlock:',
    '{undefined}:',
    '[object Object]:',
    UNEXPANDED,
  ])('%j is refused, unless the locks are in memory', (keyPrefix) => {
    expect(refusalOf(() => check({ keyPrefix })).option).toBe('keyPrefix');
    expect(() => check({ keyPrefix, connection: 'memory:' })).not.toThrow();
  });

  it.each(['', 'nullable:', 'annulled:', 'null-safety:', 'NaNo:'])('%j starts', (keyPrefix) => {
    expect(() => check({ keyPrefix })).not.toThrow();
  });
});

describe('the CLI', () => {
  it.each([
    { url: [`${url}/staging`] },
    { url: [`${url}/0/staging`] },
    { url: [`${url}/1?db=3`] },
    { url: [`${url}/3`], cluster: true },
  ])('refuses %j', (flags) => {
    expect(() => readTarget(flags, {})).toThrow(UsageError);
  });

  it.each([{ url: [`${url}/3`] }, { url: [`${url}/0`], cluster: true }, { url: [url], prefix: 'undefined:' }])(
    'accepts %j',
    (flags) => {
      expect(() => readTarget(flags, {})).not.toThrow();
    },
  );
});

describe('a request for TLS that has no effect', () => {
  const login = { ...node, password: SECRET };
  const socket = { tls: true };
  const others = [2, 3].map((port) => ({ ...node, port, tls: {} }));

  it.each<[string, unknown, object?]>([
    ['connection.tsl', { ...login, tsl: true }],
    ['connection.tsl', `${url}?tsl=true`],
    ['connection.scheme', { ...login, scheme: 'tls' }],
    ['connection.options', { ...login, options: { tls: {} } }],
    ['connection.dsn', { ...login, dsn: `rediss://:${SECRET}@a.test:1` }],
    ['connection.cluster.socket.tls', { cluster: [{ ...login, socket }] }],
    ['connection.options.redisOptions.socket.tls', { cluster, options: { redisOptions: { socket } } }],
    ['connection.options.defaults', { cluster, options: { defaults: { socket } } }],
    ['connection.sentinels.ssl', { ...sentinels, sentinels: [{ ...node, ssl: true }], tls: {} }],
    ['connection.tsl', [...others, { ...login, tsl: true }]],
    ['tls', url, { tls: { passphrase: SECRET } }],
    ['ssl', [...others, login], { ssl: 'true' }],
  ])('is refused in %s, without a password (%#)', (path, connection, beside = {}) => {
    const { option, message } = refusalOf(() => check({ connection }, beside));

    expect(option).toBe(path);
    expect(message).not.toContain(SECRET);
  });

  it.each<[unknown, object]>([
    [{ ...login, ssl: false, tsl: 'false' }, { tls: '' }],
    [{ ...login, scheme: 'tcp' }, { ssl: 'false' }],
    [{ ...login, ssl: true, tsl: true, tls: {} }, { tls: {} }],
    [`rediss://a.test:1?tsl=true`, { ssl: true }],
    [{ cluster: [{ ...login, socket }], options: { redisOptions: { tls: {} } } }, {}],
    [{ ...sentinels, sentinels: [{ ...node, tls: {} }], sentinelTLS: {}, tls: false }, {}],
    [[...others, login], {}],
    [new Redis({ ...lazily, tls: {} }), { tls: {} }],
    ['memory:', { tls: {} }],
  ])('is accepted if it is off, or the connection needs no more TLS (%#)', (connection, beside) => {
    expect(() => check({ connection }, beside)).not.toThrow();
  });
});
