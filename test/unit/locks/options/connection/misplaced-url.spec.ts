import { describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { endpointOf } from '../../../../../lib/locks/options/connection/connection-option.js';
import { withoutCommand } from '../../../../../lib/locks/stores/connection/redis-failure.js';

describe('a URL in the place of a host or a socket path', () => {
  it.each([
    'connect ENOENT //user:secret@a:1',
    'connect ENOENT //secret@a:1',
    'connect ENOENT //user:secret',
    'connect ENOENT /run/redis.sock?password=secret',
    'getaddrinfo ENOTFOUND user:secret@a',
    'getaddrinfo EAI_AGAIN a:6380,password=secret,ssl=True',
  ])('is hidden in the error "%s"', (message) => {
    expect(withoutCommand(new Error(message)).message).toMatch(/^\w+ E\w+ (?!.*secret)/u);
  });

  it.each([
    'connect ECONNREFUSED ::1:6379',
    'connect ENOENT /run/redis@a.sock',
    'connect ENOENT /run//redis.sock',
    'getaddrinfo ENOTFOUND a.example',
    'token: connect ECONNREFUSED 127.0.0.1:8200, see https://a.example',
  ])('is not suspected in the error "%s"', (message) => {
    expect(withoutCommand(new Error(message)).message).toBe(message);
  });

  it('is hidden if a quorum has it twice', () => {
    const connection = [1, 2, 3].map(() => new Redis('valkey://user:secret@a:1', { lazyConnect: true }));
    expect(() => endpointOf({ connection })).toThrow(/^(?!.*secret).*same server/u);
  });
});
