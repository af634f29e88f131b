import { createHash } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { LockKeyError } from '../../../../../lib/api/errors/lock-key.error.js';
import { toKey } from '../../../../../lib/locks/options/lock-keys.js';
import { shortenLongKey } from '../../../../../lib/locks/options/shorten-long-key.js';
import { callContext } from '../../../../../lib/nest/with-lock/key/key-context.js';
import { keyPattern } from '../../../../../lib/nest/with-lock/key/key-parts.js';
import { compileKey } from '../../../../../lib/nest/with-lock/key/key-template.js';
import { SEED } from '../../../../support/seed.js';

const SEPARATORS = [':', '/', '-', '.', '_', '|', ', ', '::', ',', ';%,', 'a', '2', '#', 'é', '€', '🎉', '🎊', ' '];

/** Strings with many characters that have a meaning in keys. */
const tricky = fc.array(
  fc.constantFrom(...SEPARATORS, ...'%25A3#ab:', '%3A', 'F0%9F', '\ud83c', '\udf89', '\n', '{', '}'),
  { minLength: 1, maxLength: 6 },
);
const part = fc.oneof(
  tricky.map((pieces) => pieces.join('')),
  fc.string({ minLength: 1, maxLength: 8, unit: 'binary' }),
  fc.integer().map(String),
);
const parts = fc.tuple(part, part, part);

/** A part that is hashed, and texts that look like its hash. */
const LONG = `${'a'.repeat(63)}2${'x'.repeat(600)}`;
const BEGIN = LONG.slice(0, 64);
const HASH = createHash('sha256').update(LONG).digest('hex');
const HASHED = [LONG, `${LONG}!`, HASH, `${BEGIN}%#${HASH}`, `${BEGIN}#${HASH}`, `%#${HASH}`];

function keyOf(template: string, args: readonly string[]): string | undefined {
  try {
    return toKey(compileKey(template).keysOf(callContext('Shop.order', args)));
  } catch (error) {
    if (error instanceof LockKeyError) return undefined;
    throw error;
  }
}

describe.each(SEPARATORS)('different parts, separated by %p,', (separator) => {
  it(`never make the same key (SEED=${SEED})`, async () => {
    const template = ['{0}', '{1}', '{2}'].join(separator);
    await fc.assert(
      fc.property(parts, parts, (one, other) => {
        fc.pre(one.join('\0') !== other.join('\0'));
        const key = keyOf(template, one);
        return key === undefined || key !== keyOf(template, other);
      }),
      { seed: SEED, numRuns: 300 },
    );
  });

  it('never make the same key if some are wildcards, or so long that they are hashed', () => {
    const literals = [...new Set([separator, '%', ',', '2', '%,', '2,2', '2%2C', ...HASHED])];
    const lists = ['', ...literals].flatMap((a) => [...literals.map((b) => [a, b]), [a, a, a]]);
    const fail = (): Error => new Error('No key.');
    const fill = keyPattern(['', separator, ''], [], fail);
    const keys = [...literals, ...lists].flatMap((a) =>
      [...literals, ...lists.slice(0, 8)].map((b) => shortenLongKey(fill([a, b], fail))),
    );
    expect(new Set(keys).size).toBe(keys.length);
  });
});
