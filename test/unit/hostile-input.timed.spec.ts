import { describe, expect, it } from '@jest/globals';
import { lockKey, RedisLockError, type LockKey } from '../../lib/index.js';
import { toKey, toKeys } from '../../lib/options/lock-keys.js';
import { printValue } from '../../lib/errors/print-value.js';
import { callContext } from '../../lib/with-lock/key/key-context.js';
import { compileKey } from '../../lib/with-lock/key/key-template.js';
import { expectLinear } from '../support/linear.js';
import { keyOf as storedKeyOf } from '../../lib/stores/redis/redis-keys.js';

/** Texts that are costly for some patterns and escapes. */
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

it('the names of the keys are made fast, even for a key that a client has chosen to be slow', () => {
  const { user: begin } = process.cpuUsage();
  for (let number = 0; number < 100; number += 1)
    storedKeyOf({ clientPrefix: '', prefix: 'lock:' }, `${number}}`, 'fence');
  // Milliseconds of processor time. Other keys take less than a hundredth of one.
  expect((process.cpuUsage().user - begin) / 1_000).toBeLessThan(300);
});
