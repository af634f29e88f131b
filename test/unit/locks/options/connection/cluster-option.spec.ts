import { describe, expect, it } from '@jest/globals';
import { toCluster } from '../../../../../lib/locks/options/connection/cluster-option.js';

const CA = { ca: 'certificate' };

describe('the nodes of a Cluster', () => {
  it.each([
    ['a URL', { cluster: ['rediss://app:word@a:1'] }, { username: 'app', password: 'word', tls: {} }],
    ['one URL of several', { cluster: [{ host: 'b' }, 7_000, 'REDISS://a:1'] }, { tls: {} }],
    ['a URL, and a CA beside it', { cluster: ['rediss://a'], options: { redisOptions: { tls: CA } } }, { tls: CA }],
    ['one node', { cluster: [{ host: 'a', tls: CA, password: 'word' }] }, { password: 'word', tls: CA }],
    ['options instead of redisOptions', { cluster: ['a:1'], options: { tls: CA } }, { tls: CA }],
    ['redisOptions', { cluster: ['a:1'], options: { redisOptions: { keyPrefix: 'app:' } } }, { keyPrefix: 'app:' }],
    ['no options', { cluster: ['redis://:word@a:1'], options: null }, { password: 'word' }],
    [
      'redisOptions without a login',
      { cluster: ['redis://a:1'], options: { redisOptions: { family: 4 } } },
      { family: 4 },
    ],
  ])('share the options that come from %s', (_, connection, expected) => {
    expect(toCluster(connection).read()).toMatchObject(expected);
  });

  it('keep the options of a single node, but not those of a URL', () => {
    const ofA = { host: 'a', tls: { servername: 'a' } };
    const { startNodes } = toCluster({ cluster: [ofA, 'rediss://:word@b:1/0', 7_000] });
    expect(startNodes).toEqual([ofA, { host: 'b', port: 1, db: 0 }, { port: 7_000 }]);
  });
});
