// oxlint-disable no-template-curly-in-string -- the mistake that is tested
import { describe, expect, it } from '@jest/globals';
import {
  canMake,
  foreignPlaceholderIn,
  hasOwnSeparator,
  isMisspelt,
  isUnusual,
  placeholderInKey,
} from '../../../../lib/with-lock/diagnostics/key-spelling.js';
import { keyPattern } from '../../../../lib/with-lock/key/key-parts.js';

const textsOf = (template: string): string[] => template.split(/\{\d\}/u);
const fail = (): Error => new Error('No key.');
const fill = (template: string, ...values: unknown[]): string => keyPattern(textsOf(template), [], fail)(values, fail);

describe('a key that was built without escaping', () => {
  it.each([
    ['export:{0}', 'export:Acme Ltd'],
    ['export:{0}', 'export:Re: hello'],
    ['export:{0}', 'export:Acme Ltd:pdf'],
    ['export:{0}', 'export::a b'],
    ['export:{0}', 'export:https://example.com/a b'],
    ['export:{0}', 'export:100%'],
    ['export:{0}', 'export:caf%C3%A9'],
    ['export:{0}', 'export:a%3ab'],
    ['export:{0}', 'export:a%2Fb'],
    ['export:{0}', 'export:a%20b c'],
    ['export:{0}', 'export:{42}'],
    ['export:{0}:pdf', 'export:a b:pdf'],
    ['export:{0}:pdf', 'export:a:b c:pdf'],
    ['export:{0}:{1}', 'export:a b:c'],
    ['export:{0}:{1}', 'export:a:b#c'],
    ['export of {0}', 'export of a b'],
    ['{0}', 'Acme Ltd'],
    ['{0}:stock', 'a b:stock'],
    ['seat:{0}-{1}', 'seat:-1-2'],
    ['trip:{0}-to-{1}', 'trip:Baden-Baden-to-Ulm'],
  ])('is misspelt for %s: %s', (template, key) => {
    expect(isMisspelt(textsOf(template), key)).toBe(true);
    expect(canMake(textsOf(template), key)).toBe(false);
    expect(isUnusual(key) || hasOwnSeparator(textsOf(template))).toBe(true);
  });

  it.each([
    ['export:{0}', 'export:acme'],
    ['export:{0}', 'export:Müller@example.com/a'],
    ['export:{0}', 'export:a:b'],
    ['export:{0}', 'export::b:'],
    ['export:{0}', 'export:a%20b:pdf'],
    ['export:{0}', 'export:7:import:Q4 sales.csv'],
    ['export:{0}', 'export:a%20b:Re: 100%'],
    ['export:{0}:{1}', 'export:7:import:Q4 sales.csv'],
    ['export:{0}', 'export:{user:7}:a b'],
    ['export:{0}', 'export:{42}:pdf'],
    ['export:{0}', 'export:{user:7}'],
    ['export:{0}', 'export:'],
    ['export:{0}', 'exports:a b'],
    ['export:{0}:pdf', 'export:a b:csv'],
    ['export:{0}:pdf', 'export:pdf'],
    ['export:{0}:{1}', 'export:a b'],
    ['export of {0}', 'export of a'],
    ['nightly report', 'nightly report'],
    ['nightly report', 'nightly report 2'],
    ['{0}', '{user:7}:cart'],
    ['{0}:stock', '{42}:stock'],
    ['seat:{0}-{1}', 'seat:A-1-B'],
  ])('is no mistake for %s: %s', (template, key) => {
    expect(isMisspelt(textsOf(template), key)).toBe(false);
  });

  it('is misspelt for exactly the characters that templates escape, except for the colon', () => {
    const wrong = [];
    // Try all characters up to U+3000, plus U+FEFF, to cover all white space. Keys cannot have control characters.
    for (const code of [...Array(0x3001).keys(), 0xfeff, 0x1f600].filter((each) => each >= 0x20 && each !== 0x7f)) {
      const value = `a${String.fromCodePoint(code)}z`;
      const key = `k:${value}`;
      const differs = fill('k:{0}', value) !== key && value !== 'a:z';
      if ((isUnusual(key) && isMisspelt(['k:', ''], key)) !== differs) wrong.push(key);
    }
    expect(wrong).toEqual([]);
  });
});

describe('a key that a template has made', () => {
  const VALUES = ['a', 'a b', 'a:b', '-1', '100%', '%20', '{0}', 'a,b', '2', 'A', '😀 é', ['a b', 'c'], ['a', '']];

  it.each([
    '{0}:{1}',
    'k:{0}-{1}.json',
    'k {0} of {1}',
    'k:{0},{1}',
    'k:{0}2{1}',
    'k:{0}A{1}',
    'k:{0}😀{1}',
    '{0}#{1}',
  ])('is spelt right: %s', (template) => {
    const literals = textsOf(template);
    const keys = VALUES.flatMap((one) => VALUES.map((other) => fill(template, one, other)));
    expect(keys.filter((key) => !canMake(literals, key) || isMisspelt(literals, key))).toEqual([]);
  });

  it('is spelt right if a value was hashed', () => {
    expect(canMake(['k:', ''], fill('k:{0}', 'a b'.repeat(200)))).toBe(true);
  });
});

describe('a placeholder', () => {
  it.each([
    ['o:{0}', '{0}'],
    ['{42}:o:{0.id}', '{0.id}'],
    ['o:{1.name}:x', '{1.name}'],
    ['o:{body.id}', '{body.id}'],
    ['o:{params.slug}', '{params.slug}'],
    ['o:{headers.x-tenant}', '{headers.x-tenant}'],
    ['o:{ip}', '{ip}'],
    ['o:{id}', '{id}'],
    ['o:{lineItemId}', '{lineItemId}'],
    ['o:{order_id}', '{order_id}'],
    ['o:${id}', '${id}'],
    ['o:${name.trim()}', '${name.trim()}'],
    ['o/:id', ':id'],
    ['o/:orderId/items', ':orderId'],
    [':id', ':id'],
  ])('is found in the key %s', (key, placeholder) => {
    expect(placeholderInKey(key)).toBe(placeholder);
    expect(isUnusual(key)).toBe(true);
  });

  it.each([
    '{user:7}:cart',
    '{42}',
    'user:{1}:cart',
    '{orders}:7',
    '{paid}:7',
    '{data}:7',
    '{user.7}:cart',
    '{10.0.0.1}:rate',
    '{example.com}:crawl',
    '{V1StGXR8Z5jdHi6BmyId}:cart',
    'order:id',
    'a::b',
    'order::id',
    'dir:/tmp/:write',
    'price:$5',
  ])('is not found in the key %s', (key) => {
    expect(placeholderInKey(key)).toBeUndefined();
  });

  it.each([
    ['o/:id', ':id'],
    ['o/:slug/{0}', ':slug'],
    [':id', ':id'],
    ['o:${0}', '${0}'],
    ['o:{0}:${body.id}', '${body.id}'],
    ['o:{0}', undefined],
    ['o:{0}:id', undefined],
    ['o/:{0}', undefined],
    ['a::b', undefined],
    ['$o:{0}$', undefined],
  ])('of another syntax in the template %s is %s', (template, placeholder) => {
    expect(foreignPlaceholderIn(template)).toBe(placeholder);
  });
});
