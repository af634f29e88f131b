import { describe, expect, it } from '@jest/globals';
import { printValue } from '../../../../lib/api/errors/print-value.js';
import {
  CALL_OPTION_RULES,
  checkLockOptions,
  DEFAULT_OPTIONS,
  LOCK_OPTION_RULES,
  mergeOptions,
} from '../../../../lib/locks/options/lock-options.js';
import { checkOptions } from '../../../../lib/locks/options/option-rules.js';
import { refusalOf } from '../../../support/refusal.js';

const check = (options: unknown, path = ''): void => checkOptions(options, LOCK_OPTION_RULES, path);

describe('the options of a lock', () => {
  it.each<[string, accepted: unknown[], rejected: unknown[], RegExp]>([
    [
      'ttl',
      [100, 2_147_483_647],
      [99, -1, 1_000.5, NaN, Infinity, 2_147_483_648, '1000', null, true, 100n],
      /integer number of milliseconds from 100 to 2147483647/,
    ],
    [
      'wait',
      [0, 2_147_483_647, Infinity],
      [-1, -Infinity, 2_147_483_648, '0', null, false],
      /integer number of milliseconds from 0 to 2147483647, or Infinity/,
    ],
    ['signal', [AbortSignal.abort(), AbortSignal.timeout(1)], [new AbortController(), {}, null], /AbortSignal/],
    ['renew', [true, false], [0, 1, 'yes', null], /true or false/],
    ['maxHold', [1, 60_000], [0, Infinity, null], /integer number of milliseconds from 1 to/],
    ['minHold', [0, 60_000], [-1, Infinity, null], /integer number of milliseconds from 0 to/],
    ['permits', [1, 250], [0, 251, 1.5, Infinity, null], /integer from 1 to 250/],
    ['shared', [true, false], [1, null], /true or false/],
    ['reentry', ['fail', 'share', 'wait'], ['', 'FAIL', true, null, 'toString'], /'fail' or 'share' or 'wait'/],
    ['release', ['confirmed', 'sent'], ['SENT', false, null], /'confirmed' or 'sent'/],
    [
      'metadata',
      ['', 'x'.repeat(256), 'ключ 🔒'],
      ['x'.repeat(257), 'line\nbreak', 'nul\0', 'del\u007f', 5, null, {}],
      /at most 256 characters without control characters/,
    ],
  ])('%s accepts what is in its range, and rejects everything else', (name, accepted, rejected, remedy) => {
    for (const value of [undefined, ...accepted]) expect(() => check({ [name]: value })).not.toThrow();
    for (const value of rejected) {
      const error = refusalOf(() => check({ [name]: value }, 'defaults.'));
      expect(error).toMatchObject({ code: 'LOCK_OPTIONS', option: `defaults.${name}` });
      expect(error.message).toMatch(remedy);
      expect(error.message).toContain(`Option "defaults.${name}" is ${printValue(value)}: `);
    }
  });

  it.each([
    [{ tll: 5 }, 'tll'],
    [{ retryCount: 5 }, 'retryCount'],
    [{ toString: 5 }, 'toString'],
    [{ constructor: 5 }, 'constructor'],
    [JSON.parse('{"__proto__": 5}'), '__proto__'],
  ])('do not include %j', (options, name) => {
    const error = refusalOf(() => check(options));
    expect(error.option).toBe(name);
    expect(error.message).toMatch(
      /^Unknown option .*ttl, wait, backendWait, signal, renew, maxHold, minHold, reentry, release, metadata/,
    );
  });

  it.each([null, 5, 'text', [], () => undefined, true])('must be an object, not %p', (options) => {
    expect(refusalOf(() => check(options)).message).toMatch(/pass an object/);
  });

  it.each([
    { name: 'maxHold', rejected: 0 },
    { name: 'metadata', rejected: 5 },
    { name: 'label', rejected: '' },
    { name: 'ticket', rejected: 5 },
  ])('of a call accept null for $name, and still reject $rejected', ({ name, rejected }) => {
    expect(() => checkOptions({ [name]: null }, CALL_OPTION_RULES)).not.toThrow();
    expect(refusalOf(() => checkOptions({ [name]: rejected }, CALL_OPTION_RULES)).option).toBe(name);
  });

  it('are checked at each call, even if the value has passed for another option', () => {
    checkLockOptions({ ttl: 5_000, wait: 0 });
    expect(refusalOf(() => checkLockOptions({ ttl: 0, wait: 0 })).option).toBe('ttl');
    expect(refusalOf(() => checkLockOptions({ renew: 5_000 as never })).option).toBe('renew');
    expect(refusalOf(() => checkLockOptions({ toString: Object.prototype.toString } as never)).option).toBe('toString');
    expect(refusalOf(() => checkLockOptions([] as never)).message).toMatch(/pass an object/);
    expect(() => checkLockOptions(Object.create({ tll: 5 }) as never)).not.toThrow();
  });

  it('are checked again if they are objects, because these may have changed', () => {
    const signal: { aborted: unknown; addEventListener: () => void } = { aborted: false, addEventListener: () => {} };
    checkLockOptions({ signal: signal as never });
    signal.aborted = undefined;
    expect(refusalOf(() => checkLockOptions({ signal: signal as never })).option).toBe('signal');
  });

  it('of a call replace the defaults, unless they are undefined', () => {
    const base = mergeOptions(DEFAULT_OPTIONS, { ttl: 5_000, renew: false, metadata: 'base' });
    const merged = mergeOptions(base, { ttl: undefined as never, wait: 0, metadata: '' });
    expect(merged).toMatchObject({ ttl: 5_000, wait: 0, renew: false, metadata: '' });
    expect(base.wait).toBe(10_000);
  });
});
