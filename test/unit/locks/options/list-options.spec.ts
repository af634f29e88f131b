import { describe, expect, it } from '@jest/globals';
import { toListQuery } from '../../../../lib/locks/options/list-options.js';
import { refusalOf } from '../../../support/refusal.js';

describe('the options of list()', () => {
  it('select a thousand locks with any key by default', () => {
    expect(toListQuery({})).toEqual({ prefix: '', limit: 1_000 });
  });

  it.each([
    {
      option: 'prefix',
      accepted: ['', 'a'.repeat(512), 'ä'.repeat(256)],
      rejected: [1, 'a'.repeat(513), 'ä'.repeat(257), 'a\n', '\ud800'],
    },
    { option: 'limit', accepted: [1, 100_000], rejected: [0, 1.5, 100_001, Infinity] },
  ])('have a range for $option', ({ option, accepted, rejected }) => {
    for (const value of accepted) expect(toListQuery({ [option]: value })).toMatchObject({ [option]: value });
    for (const value of rejected) expect(refusalOf(() => toListQuery({ [option]: value })).option).toBe(option);
  });
});
