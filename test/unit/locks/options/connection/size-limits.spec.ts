import { describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { resolveOptions } from '../../../../../lib/locks/options/module-options.js';
import { parseArguments } from '../../../../../lib/ops/cli/arguments.js';
import { UsageError } from '../../../../../lib/ops/cli/report.js';
import { refusalOf } from '../../../../support/refusal.js';
import { check, READERS, UNITS } from './long-texts.js';

const host = 'a.test';

const text = (length: number): string => 'x'.repeat(length);
const nodes = (length: number): object[] => Array.from({ length }, (_, index) => ({ host: `n${index}.test`, port: 1 }));

describe('the size of a module option', () => {
  it.each<[option: string, limit: number, make: (size: number) => unknown]>([
    ['keyPrefix', 512, (size) => check({ keyPrefix: text(size) })],
    ['name', 512, (size) => resolveOptions({}, text(size))],
    ['defaults.ttl', 16_384, (size) => check({ defaults: { ttl: '5s'.padEnd(size) } })],
    ['connection', 16_384, (size) => check({ connection: `redis://:${text(size - 11)}@a` })],
    ['connection', 512, (size) => check({ connection: { host, [text(size)]: 1 } })],
    ['connection.host', 512, (size) => check({ connection: `redis://${text(size)}` })],
    ['connection.keyPrefix', 512, (size) => check({ connection: `redis://a?keyPrefix=${text(size)}` })],
    [
      'connection.keyPrefix',
      512,
      (size) => check({ connection: new Redis({ host, keyPrefix: text(size), lazyConnect: true }) }),
    ],
    ['connection.password', 16_384, (size) => check({ connection: { host, password: text(size) } })],
    ['connection.cluster', 1_000, (size) => check({ connection: { cluster: nodes(size) } })],
    ['connection.cluster.host', 512, (size) => check({ connection: { cluster: [{ host: text(size) }] } })],
  ])('%s may be %i, but no more', (option, limit, make) => {
    expect(() => make(limit)).not.toThrow();

    const error = refusalOf(() => make(limit + 1));
    expect(error).toMatchObject({ option, message: expect.stringContaining(String(limit)) });
    expect(error.message).not.toContain(text(100));
  });

  it('has no limit for certificates and scripts, and the options may be circular', () => {
    const file = text(300_000);
    const connection = { host, tls: { ca: [file], cert: file }, scripts: { long: { lua: file } }, self: {} };
    connection.self = connection;

    expect(() => check({ connection })).not.toThrow();
  });

  it('does not apply to the rest of a shared configuration, which is not even read', () => {
    const queue = {
      get secret(): never {
        throw new Error('not configured');
      },
    };
    const connection = { host, caCert: text(300_000), cache: { warm: nodes(2_000) }, queue };

    expect(() => check({ connection })).not.toThrow();
  });
});

describe('the CLI', () => {
  it.each([
    [
      ['list', '--url', text(16_384)],
      ['list', '--url', text(16_385)],
    ],
    [
      ['list', ...Array<string>(999).fill('--url=a:1')],
      ['list', ...Array<string>(1_000).fill('--url=a:1')],
    ],
  ])('accepts arguments up to the limit (%#)', (accepted, refused) => {
    expect(() => parseArguments(accepted)).not.toThrow();
    expect(() => parseArguments(refused)).toThrow(UsageError);
  });
});

it.each(UNITS)('the refusal of a long run of %j is short', (unit) => {
  for (const length of [10_000, 100_000]) {
    for (const read of Object.values(READERS)) read(unit.repeat(length));
  }
});
