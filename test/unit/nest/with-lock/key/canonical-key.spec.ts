import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { canonicalKey, isPlainKey, splitsSegments } from '../../../../../lib/nest/with-lock/key/canonical-key.js';
import { keyPattern } from '../../../../../lib/nest/with-lock/key/key-parts.js';
import { SEED } from '../../../../support/seed.js';

const UUID = '3f2b8c1e-9d4a-4b7e-a1c5-6e0f2d7b9a34';

/** One upper-case letter at each place where the UUID has a letter. */
const MIXED_CASE = [...UUID.matchAll(/[a-f]/gu)].map(
  ({ 0: letter, index }) => UUID.slice(0, index) + letter.toUpperCase() + UUID.slice(index + 1),
);

const textsOf = (template: string): string[] => template.split(/\{\d\}/u);
const fail = (): Error => new Error('No key.');
const fill = (template: string, ...values: unknown[]): string => keyPattern(textsOf(template), [], fail)(values, fail);
const canonical = (key: string, ...templates: string[]): string => canonicalKey(key, templates.map(textsOf));

describe('the canonical spelling', () => {
  const TEMPLATES = ['k:{0}', 'k:{0}:x', 'k-{0}', 'k{0}.json', 'k:{0}-{1}', 'k:{1}:{0}', 'all k:{0}', '{0}'];

  it.each([
    ...['07', '007', '+7', '7.0', '7.', '7e0', '0.7e1', '0x7', '0b111', ' 7', '7\u00a0'].map((text) => [text, '7']),
    ['-0', '0'],
    ['-07', '-7'],
    [UUID.toUpperCase(), UUID],
    [`urn ${UUID.toUpperCase()}`, `urn ${UUID}`],
    ...[
      'Ann@Example.com',
      'ann@example.COM',
      "Ann.O'Brien+News@mail.example.co.UK",
      'Änne@bücher.example',
      'иван@пример.РФ',
      'ann@XN--E1AFMKFD.XN--P1AI',
      'A%b#{C}D@example.com',
      '"Ann Lee"@example.com',
      'mailto:Ann@example.com',
      '6B2739F428237E5837DDF2FF',
      '00F067AA0BA902B7',
      UUID.replaceAll('-', '').toUpperCase(),
      '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed',
      '0X5aaeb6053f3e94c9b9a09f33669435e7ef1beaed',
      `sha256:${'A1'.repeat(32)}`,
      'usr_6B2739F428237E5837DDF2FF',
    ].map((text) => [text, text.toLowerCase()]),
    ['Ann <Ann@example.com>', 'Ann <ann@example.com>'],
    ['Ann@example.com/AbC', 'ann@example.com/AbC'],
  ])('of the value %p is that of %p, in each template', (written, meant) => {
    for (const template of TEMPLATES) {
      expect(canonical(fill(template, written, 'b'), template)).toBe(fill(template, meant, 'b'));
    }
  });

  it.each([
    ['export:{0}', 'Acme Ltd'],
    ['export:{0}', 'Re: hello'],
    ['export:{0}', 'Acme Ltd:pdf'],
    ['export:{0}', ':a b'],
    ['export:{0}', '://{0}'],
    ['export:{0}', 'https://example.com:8080/a'],
    ['export:{0}', '2027-01-04T09:30:00+01:00'],
    ['export:{0}', '100%'],
    ['export:{0}', 'caf%C3%A9'],
    ['export:{0}', 'a%20b c'],
    ['export:{0}', '{42}'],
    ['export:{0}:pdf', 'a:b c'],
    ['export of {0}', 'a b'],
    ['{0}', 'Acme Ltd'],
    ['{0}:stock', 'a b'],
    ['trip:{0}-to-{1}', 'Baden-Baden'],
    ['export:{0}', 'a b'.repeat(150)],
  ])('of a plain string like %s with the value %p is the key of that template', (template, value) => {
    const plain = template.replace('{0}', () => value).replace('{1}', 'Ulm');
    const key = fill(template, value, 'Ulm');

    expect(canonical(plain, template).slice(0, 64)).toBe(key.slice(0, 64));
    expect(Buffer.byteLength(canonical(plain, template))).toBeLessThanOrEqual(512);
  });

  it.each([
    ['export:Acme Ltd', 'export:Acme%20Ltd'],
    ['order:07:items', 'order:7:items'],
    ['tenant:7:import:Q4 sales.csv', 'tenant:7:import:Q4%20sales.csv'],
    ['slot:2027-01-04T09:30:00Z', 'slot:2027-01-04T09%3A30%3A00Z'],
    ['{07}:stock', '{7}:stock'],
    [`order-${UUID.toUpperCase()}`, `order-${UUID}`],
    ['07', '7'],
    ['Signup:Ann@Example.com:Mail', 'Signup:ann@example.com:Mail'],
  ])('of %p is %p without a template that fits', (key, expected) => {
    expect([canonical(key), canonical(key, 'order:{0}', 'tenant:{0}')]).toEqual([expected, expected]);
  });

  it('follows the most specific template', () => {
    expect(canonical('export:a b:pdf', 'export:{0}', 'export:{0}:pdf')).toBe('export:a%20b:pdf');
    expect(canonical('seat:07-03', 'seat:{0}', 'seat:{0}-{1}')).toBe('seat:7-3');
  });

  it.each([
    'order:7',
    'order:-7',
    'order:0',
    'order:7.5',
    'order:09007199254740993',
    'order:7:items',
    `order:${UUID}`,
    'order:6b2739f428237e5837ddf2ff',
    'user:ann@example.com',
    'link:aBcDeFgHiJkLmNoPqRsTuV',
    'link:V1StGXR8_Z5jdHi6B-myT',
    'link:AbCdEf012345678',
    'link:AbCdEf0123456789AbCdEfg',
    'package:Left-Pad@1.2.3',
    'handle:@Ann.Lee',
    fill('order:{0}', 'https://example.com/AbC/Logo@2x.png'),
    'day:2027-01-04',
    'ip:10.0.0.1',
    'export:Acme%20Ltd',
    'export:%20',
    'file:2027%,01',
    '{42}:stock',
    '{user:7}:cart',
    'a::b:',
    'nightly report',
    'export:all customers',
    fill('order:{0}', '07 '.repeat(200)),
  ])('of %p is the key itself', (key) => {
    expect(canonical(key, 'order:{0}', 'export:all customers')).toBe(key);
  });

  it('is never missed by the quick test, and has no further spelling', async () => {
    const ofIds = '@ @x.com @x.É É " X 0X 1a2b3c4d 1a2b3c4d5e6f7a8'.split(' ');
    const piece = fc.oneof(
      fc.constantFrom(...'0 1 7 - + . e x A : : % %20 # { } T09 // a'.split(' '), ' ', ...MIXED_CASE),
      fc.constantFrom(...ofIds, 'A'),
    );
    const keys = fc.array(piece, { minLength: 1, maxLength: 7 }).map((pieces) => `k:${pieces.join('')}`);
    const templates = ['k:{0}', 'k:{0}:{1}'];
    expect(templates.map(textsOf).filter(splitsSegments)).toEqual([]);

    const check = (key: string): void => {
      const spelt = canonical(key, ...templates);
      if (isPlainKey(key)) expect(spelt).toBe(key);
      expect(canonical(spelt, ...templates)).toBe(spelt);
    };
    await fc.assert(fc.property(keys, check), { seed: SEED, numRuns: 5_000 });
    expect(MIXED_CASE.filter((uuid) => isPlainKey(`k:${uuid}`))).toEqual([]);
  });
});
