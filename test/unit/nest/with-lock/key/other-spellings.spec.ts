import { describe, expect, it } from '@jest/globals';
import type { ModulesContainer } from '@nestjs/core';
import * as fc from 'fast-check';
import { callContext } from '../../../../../lib/nest/with-lock/key/key-context.js';
import { compileKey } from '../../../../../lib/nest/with-lock/key/key-template.js';
import { otherSpellingsOf } from '../../../../../lib/nest/with-lock/key/other-spellings.js';
import { KnownTemplates } from '../../../../../lib/nest/with-lock/method/known-templates.js';
import type { LockedMethod } from '../../../../../lib/nest/with-lock/method/locked-method.js';
import { SEED } from '../../../../support/seed.js';

const fill = (template: string, ...values: string[]): string =>
  compileKey(template).keysOf(callContext('test', values)) as string;
const plain = (template: string, ...values: string[]): string =>
  template.replace(/\{(\d)\}/gu, (_, index: string) => values[Number(index)] as string);

/** The keys that a replica with these templates locks for a key. */
function replica(...templates: string[]): (key: string) => string[] {
  const known = new KnownTemplates(new Map() as ModulesContainer, undefined);
  known.addMethod({ keys: compileKey(['unrelated', ...templates]) } as LockedMethod);
  return (key) => [...known.otherSpellingsOf(key), key];
}

describe('an ID with colons', () => {
  const IDS = [
    'acme:42',
    '42:07',
    'auth0:Ann@Example.com',
    'urn:isbn:0451450523',
    'arn:aws:s3:::bucket/a b',
    '2001:db8:85a3:0:0:8a2e:370:7334',
    '::1',
    'fe80::',
    '00:1A:2b:3c:4d:5e',
    '09:30',
  ];

  it.each([
    'k:{0}',
    'k:{0}:items',
    'k:{0}:{1}',
    'k:{1}:{0}',
    'k:{1}:{0}:{1}',
    'k:{1}:{1}:{0}:{1}',
    'k:{0}:of:{0}',
    'k-{0}',
    'k:{0}/{1}',
    '{0}:stock',
  ])('has one lock in %s and in a plain string', (template) => {
    const keysOf = replica(template, 'k:{0}');
    for (const id of IDS) expect(keysOf(plain(template, id, 'b'))).toContain(keysOf(fill(template, id, 'b'))[0]);
  });

  it('has one lock beside another ID with colons', () => {
    expect(replica('k:{0}:{1}')('k:a:b:urn:c:d')).toContain(fill('k:{0}:{1}', 'a:b', 'urn:c:d'));
  });

  it.each([
    ['order:7:items', ['order:{0}', 'order:{0}:items']],
    ['order:7:8', ['order:{0}', 'order:{0}:{1}']],
    ['order:all:items', ['order:{0}', 'order:all:items']],
    ['order:7:items', ['{0}', '{0}:{1}', 'customer:{0}']],
    ['order:7%3Aitems', ['order:{0}', 'order:{0}:items']],
  ])('is not assumed in %s with the templates %j', (key, templates) => {
    expect(replica(...templates)(key)).toEqual([key]);
  });

  it('has one lock beside a template without a word', () => {
    expect(replica('customer:{0}', '{0}:{1}:{2}')('customer:acme:42')).toContain('customer:acme%3A42');
  });

  it('waits in the queue of its canonical spelling', () => {
    const keysOf = replica('order:{0}');
    expect(keysOf('order:07:items')[0]).toBe(keysOf('order:7:items')[0]);
  });

  it('only follows the most specific template', () => {
    expect(replica('order:{0}', 'order:{0}:items')('order:a:b:items')).toEqual([
      'order:a%3Ab:items',
      'order:a:b:items',
    ]);
  });

  it('costs few locks, however many colons a client sends', () => {
    expect(replica('k:{0}:{1}:{2}:{3}')(`k${':a'.repeat(250)}`)).toHaveLength(5);
  });
});

it.each([
  ['file:{0}', ['Assets/Logo@2x.png']],
  ['file:{0}/{1}', ['Docs', 'ann@x.com']],
])('a path in %s is not an e-mail address', (template, values) => {
  const key = fill(template, ...values);
  expect(replica('file:{0}', template)(key)).toEqual([key]);
});

describe('any key', () => {
  const TEMPLATES = ['k:{0}', 'k:{0}:x', 'k:{0}:{1}', 'k:{0}:x:{1}', 'k:7:{0}', '{0}:x'];
  const templates = fc.shuffledSubarray(TEMPLATES);
  const pieces = (...choices: string[]) =>
    fc.array(fc.constantFrom(...choices), { minLength: 1, maxLength: 6 }).map((each) => each.join(''));
  const keys = pieces(...': : : x 7 07 A @x.com %3A % 1A2B3C4D5E6F7A8B'.split(' '), ' ').map((rest) => `k:${rest}`);
  const settings = { seed: SEED, numRuns: 1_000 };

  it('first locks a key without another spelling, whichever template became known first', async () => {
    const check = (key: string, known: string[]): void => {
      const [first = '', ...others] = replica(...known)(key);
      const literals = known.map((template) => template.split(/\{\d\}/u));

      expect(replica(...known)(first)).toEqual([first]);
      expect([...otherSpellingsOf(key, literals), key]).toEqual([first, ...others]);
    };
    await fc.assert(fc.property(keys, templates, check), settings);
  });

  it('locks nothing else if a template has made it from canonical values', async () => {
    const values = pieces(':', ':x', 'x', 'Z', 'z7', '%', ' z', '{');
    const check = (known: string[], template: string, one: string, other: string): void => {
      const key = fill(template, one, other);
      expect(replica(...known, template)(key)).toEqual([key]);
    };
    await fc.assert(fc.property(templates, fc.constantFrom(...TEMPLATES), values, values, check), settings);
  });

  it('meets its other spellings on a replica that knows other templates', async () => {
    const check = (here: string[], there: string[]): void => {
      const [one, other] = [replica(...here)('k:07:Ann@x.com:x'), replica(...there)('k:7:ANN@x.com:x')];
      expect(one.filter((key) => other.includes(key))).not.toEqual([]);
    };
    await fc.assert(fc.property(templates, templates, check), { ...settings, numRuns: 100 });
  });
});
