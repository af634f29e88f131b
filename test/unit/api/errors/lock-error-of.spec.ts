import { describe, expect, it } from '@jest/globals';
import { lockErrorOf } from '../../../../lib/api/errors/lock-error-of.js';
import { LockLostError } from '../../../../lib/api/errors/lock-lost.error.js';
import { LockNotAcquiredError } from '../../../../lib/api/errors/lock-not-acquired.error.js';

const loss = new LockLostError({ key: 'k', reason: 'expired' });
const because = (cause: unknown): Error => new Error('failed', { cause });

/** An error whose causes never end. */
class Endless extends Error {
  override get cause(): unknown {
    return new Endless();
  }
}

function circle(...others: unknown[]): Error {
  const error = new AggregateError(others);
  error.cause = because(error);
  return error;
}

const throwing = Object.defineProperty(new Error('other'), 'cause', {
  get: (): never => {
    throw new Error('a getter');
  },
});

/** `test/docs/error-responses.long.spec.ts` covers a loss that is wrapped in Node's `AbortError`. */
describe('lockErrorOf()', () => {
  it.each<[string, unknown]>([
    ['the cause of a cause', because(because(loss))],
    ['a SuppressedError', Object.assign(new Error('disposal'), { error: new Error('other'), suppressed: loss })],
    ['one of a cycle', circle(loss)],
    ['beside a getter that throws', new AggregateError([throwing, loss])],
  ])('finds the loss: %s', (_, error) => {
    expect(lockErrorOf(error)).toBe(loss);
  });

  it.each<[string, unknown]>([
    ['nothing', undefined],
    [
      'a taken lock behind an error of the app',
      because(new LockNotAcquiredError({ key: 'k', waitedMs: 1, retryAfterMs: 1 })),
    ],
    ['a cycle', circle()],
    ['causes without end', new Endless()],
  ])('finds no lock error in %s', (_, error) => {
    expect(lockErrorOf(error)).toBeUndefined();
  });
});
