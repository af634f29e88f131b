import { describe, expect, it } from '@jest/globals';
import { printValue } from '../../lib/api/errors/print-value.js';
import { lockKey, RedisLockError, type LockKey } from '../../lib/index.js';
import { toKey, toKeys } from '../../lib/locks/options/lock-keys.js';
import { keyOf as storedKeyOf } from '../../lib/locks/stores/redis/redis-keys.js';
import { callContext } from '../../lib/nest/with-lock/key/key-context.js';
import { compileKey } from '../../lib/nest/with-lock/key/key-template.js';
import { expectLinear } from '../support/linear.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

/** Strings that are slow to match or to escape when they are repeated many times. */
const UNITS = ['/', '//@', 'redis://u:p@', ':', '%', '\ud83c', '🎉', '\0', ' ', '[object ', '_null'].map((unit) => ({
  unit,
  shape: JSON.stringify(unit),
}));

/** Checks that the result is a short key, or a `RedisLockError` with a short message. */
function expectBounded(run: () => unknown): void {
  const result = attempt(run);
  for (const text of [result].flat()) expect((text as string).length).toBeLessThan(600);
}

function attempt(run: () => unknown): unknown {
  try {
    return run();
  } catch (error) {
    expect(error).toBeInstanceOf(RedisLockError);
    return (error as Error).message;
  }
}

function keyOf(key: LockKey, ...args: unknown[]): unknown {
  return compileKey(key).keysOf(callContext('Shop.order', args));
}

describe('a million characters from a client', () => {
  it.each(UNITS)(
    'take linear time, and end up in a short key or message, wherever they are used: $shape',
    ({ unit }) => {
      expectLinear(unit, {
        'a key': (text) => expectBounded(() => toKey(text)),
        'one of several keys': (text) => expectBounded(() => toKeys(['a', text])),
        'the part of a template': (text) => expectBounded(() => keyOf('order:{0}', text)),
        'two parts, one of them a field': (text) => expectBounded(() => keyOf('{0.id}/{1}', { id: text }, text)),
        'the part of several templates': (text) => expectBounded(() => keyOf(['a:{0}', 'b:{0}'], text)),
        'the part of a tagged key': (text) => expectBounded(() => lockKey`order:${text}-${text}`),
        'what a key function returns': (text) => expectBounded(() => toKeys(keyOf(() => [text, `b:${text}`]))),
        'a message': (text) => expect(printValue(text).length).toBeLessThan(450),
      });
    },
  );

  it('a million keys and a long number are refused before they are read', () => {
    const keys = Array.from({ length: 1_000_000 }, () => 'a');
    expect(() => toKeys(keys)).toThrow(/1000000 keys are too many.*100/);
    expect(() => keyOf(() => keys)).toThrow(/1000000 keys are too many.*100/);
    expect(printValue(10n ** 100_000n)).toBe('a long bigint');
  });
});

it.each([
  ['redis://user:secret@host', '"redis://***@host"'],
  ['redis://user:s@cret@host', '"redis://***@host"'],
  [`redis://user:${'secret'.repeat(20)}@host`, '"redis://***…"'],
  [`redis://user:s@${'secret'.repeat(20)}@host`, '"redis://***…"'],
  ['a@b//c', '"a@b//c"'],
  ['a.. b', '"a.. b"'],
  ['x'.repeat(61), `"${'x'.repeat(60)}…"`],
])('printValue() prints %s as %s', (value, printed) => {
  expect(printValue(value)).toBe(printed);
});

// Finding a hash tag by brute force would take thousands of hashes per key, and so billions in this test.
it('keys with a stray brace do not make the process hang', () => {
  const KEYS = 200_000;
  const deadline = performance.now() + HANG_TIMEOUT_MS;

  let made = 0;
  while (made < KEYS && performance.now() < deadline) {
    storedKeyOf({ clientPrefix: '', prefix: 'lock:' }, `${made}}`, 'fence');
    made += 1;
  }

  expect(made).toBe(KEYS);
});
