import { describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { createClient } from 'redis';
import { endpointOf } from '../../../../../lib/locks/options/connection/connection-option.js';
import { locationOf } from '../../../../../lib/locks/options/connection/lock-location.js';

const locate = (connection: unknown) => locationOf(endpointOf({ connection } as RedisLockModuleOptions), 'lock:');
const urlOf = (host: string): string => `rediss://secret-user:secret@${host}`;
const sentinels = [{ host: 'a.example' }, { host: 'b.example' }];

describe('the location of the locks', () => {
  it.each<[string, unknown, RegExp]>([
    ['a URL', urlOf('a.example:6380'), /^a\.example:6380$/u],
    ['a password in the query', 'redis://a.example?password=secret', /^a\.example:6379$/u],
    ['a database', urlOf('a.example/2'), /^a\.example:6379 .*2/u],
    ['IPv6', urlOf('[::1]'), /^\[::1\]:6379$/u],
    ['options without a host', { password: 'secret' }, /^localhost:6379$/u],
    ['a Unix socket', '/run/redis.sock?password=secret', /^\/run\/redis\.sock$/u],
    ['a socket of a systemd instance', { path: '/run/redis@a.sock' }, /^\/run\/redis@a\.sock$/u],
    ['Sentinels', { sentinels, name: 'shop', sentinelPassword: 'secret' }, /^shop .*a\.example:26379$/u],
    ['a Cluster', { cluster: [urlOf('a.example'), urlOf('b.example')] }, /^a\.example:6379 .*Cluster/u],
    ['a quorum', ['a', 'b', 'c'].map(urlOf), /^a:6379, b:6379, c:6379 .*quorum/u],
    ['a custom connector', { Connector: class {}, password: 'secret' }, /connector/u],
    ['memory', 'memory:', /memory/u],
    ['an ioredis client', new Redis(urlOf('a.example'), { lazyConnect: true }), /^a\.example:6379$/u],
    [
      'a node-redis client, which may select any database',
      createClient({ url: urlOf('a.example/1') }),
      /^a\.example:6379$/u,
    ],
    ['a client with a URL as its host', new Redis({ host: urlOf('a.example'), lazyConnect: true }), /malformed/u],
    ['a client that takes its URL for a path', new Redis('valkey://u:secret@a:1', { lazyConnect: true }), /malformed/u],
  ])('names the server, but no credential: %s', (_, connection, server) => {
    const location = locate(connection);

    expect(location).toEqual({ keyPrefix: 'lock:', server: expect.stringMatching(server) });
    expect(location.server).not.toContain('secret');
  });

  it("includes the client's own prefix", () => {
    expect(locate({ host: 'a.example', keyPrefix: 'staging:' }).keyPrefix).toBe('staging:lock:');
  });
});
