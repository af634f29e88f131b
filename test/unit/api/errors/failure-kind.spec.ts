import { expect, it } from '@jest/globals';
import { kindOf, withKind } from '../../../../lib/api/errors/failure-kind.js';

it('finds the kind of a wrapped failure', () => {
  const cause = new Error('wrapper', { cause: withKind('tls', new Error('failure')) });
  expect(kindOf(new Error('outer', { cause }))).toBe('tls');
});

it("finds no kind in an app's error that is its own cause", () => {
  const error = new Error('no credentials');
  error.cause = error;
  expect(kindOf(error)).toBeUndefined();
});
