import { describe, expect, it } from '@jest/globals';
import { endpointOf } from '../../../../../lib/locks/options/connection/connection-option.js';
import { refusalOf } from '../../../../support/refusal.js';

const resolve = (connection: unknown) => endpointOf({ connection: connection as string });
const master = (name: string, port: number) => ({ name, sentinels: [{ host: 'a.example', port }] });

describe('the servers of a quorum', () => {
  it.each([
    ['masters with different names behind one Sentinel', [master('a', 1), master('b', 1), master('c', 1)]],
    ['masters with one name behind different Sentinels', [master('a', 1), master('a', 2), master('a', 3)]],
    ['different sockets', [{ path: '/a.sock' }, { path: '/b.sock' }, { path: '/c.sock' }]],
  ])('may be %s', (_, connection) => {
    expect(resolve(connection).kind).toBe('quorum');
  });

  it.each([
    ['socket', { path: '/a.sock' }, { path: '/a.sock', db: 1 }],
    ['IPv6 address in two spellings', { host: '2001:db8::1' }, 'redis://[2001:db8:0:0:0:0:0:1]'],
  ])('must not include one %s twice', (_, first, second) => {
    const { message } = refusalOf(() => resolve([first, second, 'redis://c.example']));
    expect(message).toContain('connections 0 and 1 lead to the same server');
  });
});
