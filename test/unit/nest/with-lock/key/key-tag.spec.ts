import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { LockKeyError } from '../../../../../lib/api/errors/lock-key.error.js';
import { RedisLockOptionsError } from '../../../../../lib/api/errors/redis-lock-options.error.js';
import { toKeys } from '../../../../../lib/locks/options/lock-keys.js';
import { callContext } from '../../../../../lib/nest/with-lock/key/key-context.js';
import { lockKey } from '../../../../../lib/nest/with-lock/key/key-tag.js';
import { compileKey } from '../../../../../lib/nest/with-lock/key/key-template.js';
import { SEED } from '../../../../support/seed.js';

/** Passes a value that the compiler would reject. */
const as = <T>(value: unknown): T => value as T;

describe('lockKey', () => {
  it('makes the same keys as a template', async () => {
    const part = fc.oneof(
      fc.string({ minLength: 1, unit: 'binary' }),
      fc.integer(),
      fc.boolean(),
      fc.bigInt(),
      fc.constantFrom('x'.repeat(600), ':/%#{}'),
    );
    const template = compileKey('order:{0}/{1}#{2}');
    const ofTemplate = (args: readonly unknown[]): unknown => {
      try {
        return template.keysOf(callContext('Shop.order', args));
      } catch (error) {
        return (error as LockKeyError).code;
      }
    };
    const ofTag = ([a, b, c]: readonly [string, string, string]): string => {
      try {
        return lockKey`order:${a}/${b}#${c}`;
      } catch (error) {
        return (error as LockKeyError).code;
      }
    };
    await fc.assert(
      fc.property(fc.tuple(part, part, part), (args) => ofTag(as(args)) === ofTemplate(args)),
      { seed: SEED, numRuns: 100 },
    );
  });

  /** `key-parts.spec.ts` covers the other kinds of invalid parts. */
  it('rejects a missing part, and names it', () => {
    expect(() => lockKey`order:${'a'}:${as<string>(undefined)}`).toThrow(/part 2 of the key "order:\{…\}:\{…\}"/);
  });

  it('rejects a template whose parts are not separated, each time', () => {
    const rejected = [
      (): string => lockKey`${'a'}${'b'}`,
      (): string => lockKey`order:${1}%${2}`,
      (): string => lockKey`order:${1}:%#${2}`,
      (): string => lockKey`order\n${1}`,
      (): string => lockKey`half \ud83c${1}`,
    ];
    for (const make of [...rejected, ...rejected]) expect(make).toThrow(RedisLockOptionsError);
    expect(() => lockKey``).toThrow(LockKeyError);
  });
});

describe('a key function', () => {
  const keyOf = (key: unknown) => compileKey(() => as<string>(key)).keysOf(callContext('Shop.order', []));

  /** `lock-keys.spec.ts` covers the other kinds of invalid keys. */
  it.each([`order:${undefined}`, ['fine', 'order:[object Object]']])(
    'must not return %p, which comes from a missing value',
    (key) => {
      expect(() => keyOf(key)).toThrow(LockKeyError);
      expect(() => keyOf(key)).toThrow(/Shop\.order.*may come from a missing value or an object/);
    },
  );

  it('may return a value that lockKey has checked, whatever it looks like', () => {
    const slugs = ['what-is-null', 'undefined:7'];
    const made = slugs.map((slug) => lockKey`article:${slug}`);
    expect(compileKey(() => made).keysOf(callContext('Articles.edit', []))).toEqual(made);
    expect(toKeys(made)).toEqual(['article:undefined%3A7', 'article:what-is-null']);
    expect(() => toKeys('article:why-null')).toThrow(LockKeyError);
  });
});
