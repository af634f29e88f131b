import { inspect } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { Redis, type RedisOptions } from 'ioredis';
import { endpointOf } from '../../../../../lib/locks/options/connection/connection-option.js';
import { refusalOf } from '../../../../support/refusal.js';

const SECRET = 'hunter2';

/** Returns `${name}`, as it appears in a config file whose variables were not expanded. */
const variable = (name: string): string => `\${${name}}`;

const read = (connection: unknown): RedisOptions => {
  const endpoint = endpointOf({ connection: connection as string });
  if (endpoint.kind !== 'server') throw new Error(endpoint.kind);
  return endpoint.read() as RedisOptions;
};

/** The options that decide to which server a client connects, and how it logs in. */
function addressOf(options: RedisOptions): object {
  const made: RedisOptions = new Redis({ ...(options as object), lazyConnect: true }).options;
  const { host, port, path, db, username, password, family, keyPrefix, tls } = made;
  return { host, port, path, db, username, password, family, keyPrefix, isEncrypted: Boolean(tls) };
}

describe('the address of Redis', () => {
  it.each([
    'rediss://user:pass@host:6380/3',
    'redis://user@host',
    'redis://user:with:colon@host',
    'redis://user:with@sign@host',
    'redis://[::1]:6379',
    'rediss://host?family=4',
    'redis://host/1?keyPrefix=5',
    'redis://host_1.example-2.com',
    'redis://?host=other',
    'redis://host?password=a?b@c',
    'redis://host?clientInfoTag=app@1&client_name=me%40pod',
    '//host:1/2',
    'host:1',
    'localhost',
    '[::1]:6380',
    'user:pass@host:1',
    '6380',
    '/var/run/redis.sock',
    '/var/run/redis.sock?db=2',
  ])('%s leads to the same address as in ioredis', (text) => {
    const theirs = new Redis(text, { lazyConnect: true }).options;
    expect(addressOf(read(text))).toEqual(addressOf(theirs));
  });

  it.each([
    ['a port', 6380, 'localhost:6380'],
    ['quotes of an env-file', '"redis://host"', 'redis://host'],
    ['a byte-order mark', '\uFEFFredis://host', 'redis://host'],
    ['spaces and line ends', '  redis://host:1/2\r\n', 'redis://host:1/2'],
    ['a scheme in capitals', 'REDIS://host', 'redis://host'],
    ['Valkey', 'valkey://host:1', 'redis://host:1'],
    ['Valkey with TLS', 'Valkeys://host:1', 'rediss://host:1'],
    ['an IPv6 address without brackets', '::1', '[::1]'],
    ['a database behind host and port', 'host:1/2', 'redis://host:1/2'],
    ['white space after the host', 'redis://host \r:1', 'redis://host:1'],
    ['a comment after the port', 'redis://host:1 # cache', 'redis://host:1'],
    ['an empty option', 'rediss://host?tls=', 'rediss://host'],
  ])('may be written with %s', (_, typed, meant) => {
    expect(addressOf(read(typed))).toEqual(addressOf(new Redis(meant, { lazyConnect: true }).options));
  });

  it('may have numbers and booleans in its query, but names stay strings', () => {
    const query = 'connectTimeout=5000&enableReadyCheck=false&connectionName=7';
    expect(read(`redis://host?${query}`)).toEqual({
      host: 'host',
      connectTimeout: 5_000,
      enableReadyCheck: false,
      connectionName: '7',
    });
  });

  it.each([
    'unix:///run/redis.sock',
    'unix:/run/redis.sock',
    'redis+unix:///run/redis.sock?db=1',
    'redis-socket:///run/redis.sock',
    'redis:///run/redis.sock',
    'file:///run/redis.sock',
    './redis.sock',
    '~/redis.sock',
  ])('of a Unix socket must be a plain path, as the error for %j explains', (connection) => {
    expect(refusalOf(() => read(connection)).message).toContain('/run/redis.sock');
    expect(read('/run/redis.sock')).toEqual({ path: '/run/redis.sock' });
  });

  it.each([
    'redis+sentinel://host:26379/main',
    'redis-cluster://host:6379',
    'host1:6379,host2:6379',
    'redis://host1,host2',
    'redis://host1:6379,redis://host2:6379',
    'redis://host1:6379/0,host2:6379/0',
  ])('cannot name several servers, as %j does', (connection) => {
    expect(refusalOf(() => read(connection)).option).toBe('connection');
  });

  it.each([' a\tb ', 'a\\b^"[c]|', 'pä€ss', 'a+b=c&d,e;f'])('keeps the unencoded password %j', (password) => {
    expect(read(`redis://:${password}@host`)).toEqual({ host: 'host', username: '', password });
  });

  it('may have an @ in the value of an option, and any letters in its host', () => {
    expect(read('redis://host??db=3')).toEqual({ host: 'host', db: 3 });
    expect(read('redis://bücher.test?password=a@b')).toEqual({ host: 'bücher.test', password: 'a@b' });
  });

  it.each([
    ['', /an empty string.*variable/],
    ['undefined', /host is "undefined".*variable/],
    ['undefined:6379', /host is "undefined"/],
    ['redis://null', /host is "null"/],
    ['redis://undefined.cache.example:6379', /host is "undefined.cache.example"/],
    ['redis://[object Object]:6379', /malformed/],
    ['redis://', /without a host/],
    [`redis://:${SECRET}@:6379`, /malformed.*host/],
    ['redis://host:undefined', /malformed.*port.*variable/],
    ['redis://host:', /malformed.*port.*variable/],
    ['host:/2', /malformed.*port.*variable/],
    ['redis://host:0', /port is 0/],
    ['host:65536', /malformed.*65535/],
    ['redis://:undefined@host', /password is "undefined"/],
    ['redis://host/undefined', /database is undefined/],
    ['redis://host/$REDIS_DB', /database is an unexpanded variable/],
    ['redis://host?db=undefined', /db is "undefined"/],
    [variable('REDIS_URL'), /unexpanded variable/],
    ['$REDIS_URL', /unexpanded variable/],
    [`redis://${variable('REDIS_HOST')}:6379`, /unexpanded variable/],
    [`redis://:${variable('REDIS_PASSWORD')}@host`, /unexpanded variable/],
    ['redis://<host>:6379', /malformed.*expanded/],
    [SECRET, /not a Redis URL/],
    [`${SECRET}$`, /host is not a valid host name/],
    [`a b%${SECRET}`, /malformed/],
    [`http://user:${SECRET}@host`, /http:/],
    ['constructor://host', /scheme/],
    [`redis:default:${SECRET}@host`, /without its \/\//],
    [`redis:/user:${SECRET}@host`, /without its \/\//],
    [`redis-cli --tls -u redis://user:${SECRET}@host`, /./],
    [`redis://user:with/${SECRET}@host`, /encode/],
    [`redis://user:1?${SECRET}@host`, /encode/],
    [`redis://user:1?${SECRET}=x@host`, /encode/],
    [`redis://user:1/${SECRET}?x=y@host`, /encode/],
    [`redis://user:1#${SECRET}@host`, /encode/],
    [`redis://user:100%${SECRET}@host`, /encode/],
    [`redis://user:with@${SECRET}@ho st`, /host is/],
    [`redis://user:with//${SECRET}@host:x`, /encode/],
    [`redis://user:${SECRET}`, /malformed.*port/],
    [`redis://host:no-port?password=${SECRET}`, /malformed.*port/],
    [`host.example:6380,password=${SECRET},ssl=True`, /malformed.*port/],
  ])('must not be %j; the error says why, without a password', (connection, reason) => {
    const error = refusalOf(() => read(connection));
    expect(error).toMatchObject({ option: 'connection', message: expect.stringMatching(reason) });
    expect(inspect(error)).not.toContain(SECRET);
  });

  it.each([
    [{ host: 'undefined' }, /"connection.host" is "undefined".*variable/],
    [{ host: '' }, /"connection.host" is ""/],
    [{ host: variable('REDIS_HOST') }, /"connection.host".*variable/],
    [{ host: 'rediss://host' }, /"connection.host".*URL/],
    [{ host: 'host:6379' }, /"connection.host".*port/],
    [{ host: 'host', port: NaN }, /"connection.port" is NaN/],
    [{ host: 'host', port: '' }, /"connection.port" is ""/],
    [{ host: 'host', port: 'tcp://10.0.0.1:6379' }, /"connection.port" is not a number: pass a port/],
    [{ host: 'host', db: NaN }, /"connection.db" is NaN: pass a database number/],
    [{ host: 'host', db: '' }, /"connection.db" is ""/],
    [{ host: 'host', password: 'undefined' }, /"connection.password" is "undefined"/],
    [{ host: 'host', username: variable('REDIS_USER') }, /"connection.username"/],
    [{ cluster: [{ host: 'a' }, { host: 'undefined' }] }, /"connection.cluster.host" is "undefined"/],
    [{ cluster: ['redis://undefined:1'] }, /"connection.cluster" is .*host is "undefined"/],
    [
      { cluster: ['a:1'], options: { redisOptions: { password: 'undefined' } } },
      /"connection.options.redisOptions.password" is "undefined"/,
    ],
    [{ cluster: [undefined] }, /"connection.cluster" is/],
    [{ sentinels: [{ host: 'undefined', port: 1 }], name: 'main' }, /"connection.sentinels.host" is "undefined"/],
    [{ sentinels: [{ host: undefined, port: 1 }], name: 'main' }, /"connection.sentinels.host" is undefined/],
    [{ sentinels: [], name: 'main' }, /"connection.sentinels".*at least one/],
    [{ sentinels: ['host:1'], name: 'main' }, /"connection.sentinels"/],
    [{ sentinels: [{ port: 1 }] }, /"connection.name" is undefined/],
  ])('must not come from a variable that is not set: %j', (connection, reason) => {
    expect(() => endpointOf({ connection: connection as object })).toThrow(reason);
  });

  it.each([0, 65_536, NaN, -1, 1.5])('must not have the port %p', (connection) => {
    expect(() => read(connection)).toThrow(`Option "connection.port" is ${connection}: pass a port from 1 to 65535`);
  });

  it('may have brackets, spaces or a zone in the option host', () => {
    expect(read({ host: '[::1]', port: '6379' })).toMatchObject({ host: '::1' });
    expect(read({ host: ' host\n' })).toEqual({ host: 'host' });
    expect(read({ host: 'fe80::1%eth0' })).toEqual({ host: 'fe80::1%eth0' });
  });
});
