import { describe, expect, it } from '@jest/globals';
import { Cluster } from 'ioredis';
import { createClient, createSentinel } from 'redis';
import { resolveOptions } from '../../../../lib/locks/options/module-options.js';
import { refusalOf } from '../../../support/refusal.js';

const resolve = (options: object) => resolveOptions(options);
const errorFor = (options: unknown) => refusalOf(() => resolve(options as object));
const SECRET = 'hunter2';

describe('the options of the module', () => {
  it.each([
    { option: 'keyPrefix', accepted: ['', 'app:', '{tag}:'], rejected: [1, null, true, {}], remedy: /pass a string/ },
    { option: 'keyPrefix', accepted: [], rejected: ['a\u001fb:', '\n'], remedy: /control characters/ },
    { option: 'minReplicas', accepted: [0, 5], rejected: [-1, 0.5, Infinity, '1.5', null], remedy: /integer from 0/ },
    {
      option: 'commandTimeout',
      accepted: [50],
      rejected: [49, Infinity, '49ms', null],
      remedy: /milliseconds from 50/,
    },
    { option: 'shutdownGrace', accepted: [0, 60_000], rejected: [-1, Infinity, '5x', null], remedy: /milliseconds/ },
    { option: 'maxWaiters', accepted: [0, Infinity], rejected: [-1, NaN, null], remedy: /integer from 0, or Infinity/ },
    { option: 'name', accepted: [], rejected: ['', 1, null], remedy: /pass a non-empty string/ },
    { option: 'ttl', accepted: [], rejected: [1_000], remedy: /^Unknown option/ },
    { option: 'url', accepted: [], rejected: [`redis://:${SECRET}@host`], remedy: /^Unknown option/ },
  ])('$option accepts $accepted, and rejects $rejected', ({ option, accepted, rejected, remedy }) => {
    for (const value of accepted) expect(resolve({ [option]: value })).toMatchObject({ [option]: value });
    for (const value of rejected) {
      const error = errorFor({ [option]: value });
      expect(error.option).toBe(option);
      expect(error.message).toMatch(remedy);
      expect(error.message).not.toContain(SECRET);
    }
  });

  it.each(['host', 'port', 'url', 'password', 'tls', 'db', 'sentinels', 'sentinelPassword', 'cluster', 'client'])(
    '%s is rejected with an example of connection, and without its value',
    (option) => {
      const error = errorFor({ keyPrefix: 'app:', retryStrategy: () => 1, [option]: SECRET });

      expect(error.option).toBe(option);
      expect(error.message).toContain('connection:');
      expect(error.message).not.toContain(SECRET);
    },
  );

  it('a setting of Redis that is undefined is ignored, like any other unknown option', () => {
    expect(resolve({ connection: 'memory:', password: undefined }).endpoint.kind).toBe('memory');
  });

  it('minReplicas is rejected on a Cluster, unless it is 0', () => {
    const cluster = new Cluster([{ port: 1 }], { lazyConnect: true });
    for (const connection of [cluster, { cluster: [{ port: 1 }] }]) {
      expect(errorFor({ connection, minReplicas: 1 })).toMatchObject({
        option: 'minReplicas',
        message: expect.stringMatching(/Cluster.*min-replicas-to-write/u),
      });
      expect(resolve({ connection, minReplicas: 0 }).minReplicas).toBe(0);
    }
    cluster.disconnect();
    const client = createClient();
    const sentinel = createSentinel({ name: 'mymaster', sentinelRootNodes: [{ host: 'localhost', port: 1 }] });
    for (const connection of [client, sentinel]) expect(resolve({ connection, minReplicas: 1 }).minReplicas).toBe(1);
  });

  it.each([
    [
      ['redis://a', 'redis://b', 'redis://c'],
      'it only works with one master, not with a quorum; leave it out, ' +
        'because a quorum already keeps each lock on a majority of its servers',
    ],
    ['memory:', "locks in memory have no replicas; leave it out, or pass 0, if the connection is 'memory:'"],
  ])('minReplicas is rejected with advice that fits %j', (connection, remedy) => {
    expect(errorFor({ connection, minReplicas: 1 }).message).toBe(`Option "minReplicas" is 1: ${remedy}.`);
  });

  it('defaults are checked like the options of a call', () => {
    expect(resolve({ defaults: { ttl: 5_000 } }).defaults).toMatchObject({ ttl: 5_000, wait: 10_000 });
    expect(errorFor({ defaults: { ttl: 5 } })).toMatchObject({ option: 'defaults.ttl' });
    expect(errorFor({ defaults: { signal: new AbortController().signal } }).option).toBe('defaults.signal');
    expect(errorFor({ defaults: { ticket: SECRET } }).message).toMatch(
      /^Option "defaults.ticket" is a ticket: pass it/u,
    );
    expect(errorFor({ defaults: null })).toMatchObject({ option: 'defaults' });
    expect(errorFor({ defaults: 5 })).toMatchObject({ option: 'defaults' });
  });
});
