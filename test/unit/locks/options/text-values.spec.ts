import { describe, expect, it } from '@jest/globals';
import { checkLockOptions } from '../../../../lib/locks/options/lock-options.js';
import { resolveOptions } from '../../../../lib/locks/options/module-options.js';
import type {
  ClusterEndpoint,
  QuorumEndpoint,
  RedisEndpoint,
} from '../../../../lib/locks/stores/connection/endpoint.js';
import { refusalOf } from '../../../support/refusal.js';

const SECRET = 'hunter2';

const resolve = (options: object) => resolveOptions(options);
const read = (connection: unknown) => (resolve({ connection }).endpoint as RedisEndpoint).read();
const errorFor = (options: object) => refusalOf(() => resolve(options)).message;

/** The forms in which a value may arrive from an unparsed env file: with quotes, spaces or a carriage return. */
const spellingsOf = (text: string): string[] => [text, `"${text}"`, `'${text}'`, ` ${text} `, `"${text}"\r`];

describe('a duration', () => {
  it.each([
    ['500ms', 500],
    ['30s', 30_000],
    ['30S', 30_000],
    ['30 s', 30_000],
    ['250MS', 250],
    ['1.5m', 90_000],
    ['.5s', 500],
    ['1.1h', 3_960_000],
    ['6h', 21_600_000],
    ['2d', 172_800_000],
    ['1w', 604_800_000],
    ['15000', 15_000],
    ['0', 0],
    ['Infinity', Infinity],
    ['INFINITY', Infinity],
  ])('%j is %d ms', (text, ms) => {
    for (const wait of spellingsOf(text)) expect(resolve({ defaults: { wait } }).defaults.wait).toBe(ms);
  });

  it.each([
    '30 sec',
    '5x',
    's',
    '-5s',
    '1,5s',
    '150.000',
    '1e3',
    '0x100',
    '100.5ms',
    '99ms',
    '4w',
    '1h30m',
    'Infinity',
  ])('%j is rejected as a ttl, with the value and the remedy', (ttl) => {
    expect(errorFor({ defaults: { ttl } })).toContain(
      `Option "defaults.ttl" is "${ttl}": pass an integer number of milliseconds from 100 to 2147483647; a duration such as '500ms'`,
    );
  });

  it('is rejected if it could mean months', () => {
    expect(errorFor({ defaults: { ttl: '1M' } })).toMatch(/is "1M": .*minutes or months, so write 'm' for minutes/u);
  });

  it('is converted in each call, and the options of the caller stay as they are', () => {
    const options = Object.freeze({ ttl: '30s', shared: 'false', permits: '2' } as const);
    for (const _ of [1, 2]) expect(checkLockOptions(options)).toEqual({ ttl: 30_000, shared: false, permits: 2 });
    expect(refusalOf(() => checkLockOptions({ shared: 'true', permits: '2' })).option).toBe('permits');
  });

  it('is converted if it is inherited, or comes from a getter', () => {
    class Settings {
      readonly #ttl = '30s';
      get ttl(): '30s' {
        return this.#ttl;
      }
    }
    for (const options of [new Settings(), Object.create({ ttl: '30s' }) as Settings]) {
      expect(checkLockOptions(options).ttl).toBe(30_000);
      expect(resolve({ defaults: options }).defaults.ttl).toBe(30_000);
    }
  });
});

it('options that need no conversion are not copied', () => {
  const options = { ttl: 5_000, release: 'sent', metadata: '30s' } as const;
  expect(checkLockOptions(options)).toBe(options);
});

describe('a string in the module options', () => {
  it('is converted to the type of its option', () => {
    const options = {
      defaults: { ttl: '15000', backendWait: '1s', maxHold: '1h', minHold: '2s', renew: 'FALSE', release: '"Sent"' },
      quantum: { handOvers: '10', ms: '5ms' },
      shutdownGrace: '20s',
      commandTimeout: '0.5s',
      maxWaiters: '100',
      minReplicas: '1',
    };
    expect(resolve(options)).toMatchObject({
      defaults: { ttl: 15_000, backendWait: 1_000, maxHold: 3_600_000, minHold: 2_000, renew: false, release: 'sent' },
      quantum: { handOvers: 10, ms: 5 },
      shutdownGrace: 20_000,
      commandTimeout: 500,
      maxWaiters: 100,
      minReplicas: 1,
    });
  });

  it.each([
    [true, ['true', 'TRUE', 'yes', 'On', '1']],
    [false, ['false', 'False', 'no', 'OFF', '0']],
  ])('is %p for %j', (renew, texts) => {
    for (const text of texts.flatMap(spellingsOf)) {
      expect(resolve({ defaults: { renew: text } }).defaults.renew).toBe(renew);
    }
  });

  it.each(['shutdownGrace', 'maxWaiters', 'minReplicas', 'exceptionFilter'])('is rejected if %s is empty', (name) => {
    for (const text of spellingsOf('')) {
      expect(errorFor({ [name]: text })).toMatch(/: pass .*; check that its environment variable is set/u);
    }
    expect(errorFor({ [name]: 'undefined' })).toContain(`Option "${name}" is "undefined": pass `);
  });

  it('stays unchanged in usernames, passwords and prefixes, which may contain any character', () => {
    const connection = { host: 'a', username: '"1"', password: ' "true" ', keyPrefix: '"a"' };
    expect(read(connection)).toEqual(connection);
    expect(resolve({ keyPrefix: '"app:"' }).keyPrefix).toBe('"app:"');
  });
});

describe('a string in the connection', () => {
  const TEXT = { host: '"a"\r', port: '"6380"', db: '2\r', tls: 'False', family: '6', enableReadyCheck: 'false' };
  const READ = { host: 'a', port: 6_380, db: 2, tls: false, family: 6, enableReadyCheck: false };

  it('is converted for a server, and for each server of a quorum', () => {
    expect(read({ ...TEXT, connectTimeout: '5s' })).toEqual({ ...READ, connectTimeout: 5_000 });
    const connection = ['a', 'b', 'c'].map((host) => ({ ...TEXT, host }));
    const { nodes } = resolve({ connection }).endpoint as QuorumEndpoint;
    expect(nodes.map((node) => node.read())).toEqual(['a', 'b', 'c'].map((host) => ({ ...READ, host })));
  });

  it('does not hide that a quorum has one server twice', () => {
    const connection = [{ port: 1 }, { port: ' 1' }, { port: 2 }];
    expect(errorFor({ connection })).toMatch(/lead to the same server/u);
  });

  it('is converted for Sentinels', () => {
    const sentinels = [{ host: '"s"', port: '"26379"' }];
    const switches = { tls: 'false', sentinelTLS: 'false', enableTLSForSentinelMode: 'false', updateSentinels: 'no' };
    expect(read({ sentinels, name: '"main"', port: '', ...switches })).toEqual({
      sentinels: [{ host: 's', port: 26_379 }],
      name: 'main',
      tls: false,
      sentinelTLS: false,
      enableTLSForSentinelMode: false,
      updateSentinels: false,
    });
  });

  it.each([
    ['false', undefined],
    ['"TRUE"', {}],
  ])('is converted for a Cluster with tls: %j', (text, tls) => {
    const options = { useSRVRecords: 'false', redisOptions: { tls: text, noDelay: 'false' } };
    const connection = { cluster: [{ host: 'a', port: '7000', tls: 'false' }], options };
    const endpoint = resolve({ connection }).endpoint as ClusterEndpoint;
    expect(endpoint.startNodes).toEqual([{ host: 'a', port: 7_000 }]);
    expect(endpoint.read()).toEqual({ tls, noDelay: false });
    expect(endpoint.dnsOptions?.useSRVRecords).toBe(false);
  });

  it.each(spellingsOf(''))('counts as not set if it is %j', (empty) => {
    const unset = { tls: empty, family: empty, connectTimeout: empty, enableReadyCheck: empty, keepAlive: empty };
    const { endpoint } = resolve({ connection: { cluster: [{ host: 'a' }], options: { redisOptions: unset } } });

    expect(read({ host: 'a', ...unset })).toEqual({ host: 'a' });
    expect(read({ host: 'a', tls: { rejectUnauthorized: empty } }).tls).toEqual({});
    expect((endpoint as ClusterEndpoint).read()).toEqual({});
  });

  it('is converted in the options of TLS, and in the query of a URL', () => {
    expect(read({ host: 'a', tls: { rejectUnauthorized: 'TRUE' } }).tls).toEqual({ rejectUnauthorized: true });
    expect(read({ host: 'a', tls: 'RedisCloudFixed' }).tls).toBe('RedisCloudFixed');
    expect(read('redis://a?tls=false&enableReadyCheck=FALSE')).toMatchObject({ tls: false, enableReadyCheck: false });
    expect(read({ host: 'a', ssl: '"false"' }).tls).toBeUndefined();
  });

  it.each<[object | string, RegExp]>([
    [{ tls: 'flase' }, /"connection.tls" is "flase": pass true or false/u],
    [{ tls: { rejectUnauthorized: 'x' } }, /"connection.tls.rejectUnauthorized" is "x": pass true or false/u],
    [{ tls: 'false', ssl: 'true' }, /"connection.ssl" is set, but tls is not/u],
    [{ port: '' }, /"connection.port" is "": pass a port from 1 to 65535/u],
    [{ port: '6379 # default' }, /"connection.port" is not a number: pass a port/u],
    [{ port: SECRET }, /"connection.port" is not a number: pass a port/u],
    [{ db: 'two' }, /"connection.db" is "two": pass an integer from 0/u],
    [{ db: `redis://:${SECRET}@a` }, /"connection.db" is "redis:..\*\*\*@a"/u],
    [{ enableReadyCheck: 'never' }, /"connection.enableReadyCheck" is "never": pass true or false/u],
    [`rediss://:${SECRET}@a?tls=false`, /whose scheme enables TLS, but whose query disables it/u],
  ])('is rejected, without the password: %j', (given, message) => {
    const connection = typeof given === 'string' ? given : { host: 'a', password: SECRET, ...given };
    expect(errorFor({ connection })).toMatch(message);
    expect(errorFor({ connection })).not.toContain(SECRET);
  });
});
