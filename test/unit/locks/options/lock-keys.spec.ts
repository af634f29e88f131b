import { describe, expect, it } from '@jest/globals';
import { LockKeyError } from '../../../../lib/api/errors/lock-key.error.js';
import { toKey, toKeys } from '../../../../lib/locks/options/lock-keys.js';

describe('keys', () => {
  it.each(['a', ' ', 'order:42', '{a}', 'ключ🔒', 'x'.repeat(512), 'é'.repeat(256), '0'])('may be %j', (key) => {
    expect(toKey(key)).toBe(key);
    expect(toKeys(key)).toEqual([key]);
    expect(toKeys([key])).toEqual([key]);
  });

  it.each<[unknown, RegExp]>([
    [undefined, /The key is undefined\. Pass a string/],
    [null, /The key is null\. Pass a string/],
    [42, /The key is 42\. Pass a string/],
    [42n, /The key is 42n\. Pass a string/],
    [NaN, /Pass a string/],
    [true, /Pass a string/],
    [{}, /The key is an object\. Pass a string/],
    [() => 'a', /The key is a function\. Pass a string/],
    [Symbol('s'), /Pass a string/],
    [Object('boxed'), /Pass a string/],
    ['', /The key is empty/],
    ['x'.repeat(513), /513 bytes long; the limit is 512/],
    ['é'.repeat(257), /514 bytes long; the limit is 512/],
    ['€'.repeat(171), /513 bytes long; the limit is 512/],
  ])('may not be %p', expectRefusal);

  it('must not be an array if the method takes a single key', () => {
    expect(() => toKey(['a', 'b'])).toThrow(/an array of 2\. Pass one string/u);
  });

  it.each([
    ['a\nb', /The key "a\\nb" has control characters/],
    ['\0', /control characters/],
    ['\u001f', /control characters/],
    ['a\u007f', /control characters/],
    ['\ud800', /half of a surrogate pair/],
    ['a\udc00b', /half of a surrogate pair/],
  ])('may not be %j', expectRefusal);

  it.each([
    `order:${undefined}`,
    `order-${undefined}-items`,
    `${null}/items`,
    `${NaN}`,
    'order:[object Object]:items',
    'order:[object Map]',
  ])('may not contain a missing value or an object: %j', (key) => {
    expectRefusal(key, /may come from a missing value or an object\. .*lockKey/u);
  });

  it.each([
    'null-safety',
    'undefined-behaviour',
    'a:null-safety',
    'order:nullable',
    'a:null@b.de',
    'what is null',
    '_null_',
  ])('may contain such a word: %j', (key) => expect(toKeys(key)).toEqual([key]));

  function expectRefusal(key: unknown, message: RegExp): void {
    for (const run of [() => toKey(key), () => toKeys(key), () => toKeys(['fine', key])]) {
      expect(run).toThrow(LockKeyError);
      expect(run).toThrow(message);
    }
  }

  it('are sorted and without duplicates, in a new array', () => {
    const given = ['b', 'a', 'c', 'a'];
    expect(toKeys(given)).toEqual(['a', 'b', 'c']);
    expect(given).toEqual(['b', 'a', 'c', 'a']);
    expect(toKeys(['a', 'B', 'é', 'z'])).toEqual(toKeys(['z', 'é', 'B', 'a']));
  });

  it('must not be an empty array, or one with arrays or holes', () => {
    expect(() => toKeys([])).toThrow(/array is empty/);
    expect(() => toKeys([['a']])).toThrow(LockKeyError);
    // Without this check, a hole in a sparse array would lock the key "undefined".
    expect(() => toKeys(Object.assign(['a'], { length: 2 }))).toThrow(LockKeyError);
  });

  it('are at most a hundred', () => {
    const keys = Array.from({ length: 101 }, (_, index) => `key ${index}`);
    expect(toKeys(keys.slice(1))).toHaveLength(100);
    expect(() => toKeys(keys)).toThrow(LockKeyError);
    expect(() => toKeys(keys)).toThrow(
      /101 keys are too many for one lock; the limit is 100\b.*new Set.*smaller batches/,
    );
  });

  it('are shortened in messages', () => {
    const isShort = expect.objectContaining({ message: expect.stringMatching(/^.{1,200}$/su) });
    expect(() => toKey('x'.repeat(10_000))).toThrow(isShort);
  });
});
