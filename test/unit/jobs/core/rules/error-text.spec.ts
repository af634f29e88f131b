import { describe, expect, it } from '@jest/globals';
import { errorTextOf, fitErrorText, MAX_ERROR_LENGTH } from '../../../../../lib/jobs/core/rules/error-text.js';

const textOf = (error: unknown): string => errorTextOf({ recordsErrorMessage: true }, error);
const wrap = (message: string, cause: unknown): Error => new Error(message, { cause });

const REASON = 'Unique constraint failed on the fields: (`number`)';
const CODE_FRAME = '\n  41     const number = await this.numbers.next();'.repeat(5);
const ORM_ERROR = new Error(`\nInvalid \`prisma.invoice.create()\` invocation in${CODE_FRAME}\n${REASON}`);

function cycle(): Error {
  const inner = new Error('inner');
  inner.cause = wrap('outer', inner);
  return inner.cause as Error;
}

function endless(depth = 0): object {
  return {
    message: `level ${depth}`,
    get cause() {
      return endless(depth + 1);
    },
  };
}

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

describe('the recorded text of an error', () => {
  it.each<[title: string, error: unknown, text: string]>([
    ['its cause', new TypeError('fetch failed', { cause: new Error('reset') }), 'TypeError: fetch failed: reset'],
    ['the cause of its cause', wrap('a', wrap('b', new Error('c'))), 'Error: a: b: c'],
    ['a cause that is a string', wrap('a', 'b'), 'Error: a: b'],
    ['nothing of a cause without a message', wrap('a', { token: 'secret' }), 'Error: a'],
    ['the first error of an aggregate', wrap('a', new AggregateError([new Error('b'), new Error('c')])), 'Error: a: b'],
    ['a quoted cause once', wrap('No export: disk full', new Error('disk full')), 'Error: No export: disk full'],
    ['each error of a cycle once', cycle(), 'Error: outer: inner'],
    ['what comes before an unreadable cause', wrap('a', wrap('b', revoked())), 'Error: a: b'],
    ['no indentation', new Error('\n  a\n\n    b\n'), 'Error: a b'],
  ])('has %s', (_, error, text) => {
    expect(textOf(error)).toBe(text);
  });

  it.each([
    ['message', ORM_ERROR, 'Error: Invalid `prisma.invoice.create()`'],
    ['cause', wrap('No export', ORM_ERROR), 'Error: No export: Invalid `prisma.invoice.create()`'],
    ['query', wrap(`Failed query: insert ${'?, '.repeat(5_000)}`, new Error(REASON)), 'Error: Failed query: insert'],
  ])('keeps the beginning and the reason, despite a long %s', (_, error, beginning) => {
    const text = textOf(error);

    expect([text.slice(0, beginning.length), text.slice(-REASON.length)]).toEqual([beginning, REASON]);
  });

  it.each<[title: string, create: () => unknown]>([
    ['endless causes', endless],
    ['huge messages', () => wrap('a '.repeat(5e6), new Error('b\n'.repeat(5e6)))],
    ['a huge name', () => Object.assign(new Error('a'), { name: 'N'.repeat(1e6) })],
    ['billions of errors', () => ({ errors: Object.assign([], { length: 2 ** 32 - 1 }) })],
    ['surrogate pairs at both cuts', () => new Error('🔒'.repeat(500))],
    ['control characters', () => wrap('a\u001B[2J', 'b\0')],
    ['an unreadable object', revoked],
    ['null', () => null],
  ])('is one printable line within the limit, which reading does not change: %s', (_, create) => {
    const text = textOf(create());

    expect(text).toMatch(/^[^\p{Cc}\p{Cs}]+$/u);
    expect(text.length).toBeLessThanOrEqual(MAX_ERROR_LENGTH);
    expect(fitErrorText(text)).toBe(text);
  });

  it('has no message at all unless the job asks for it', () => {
    const error = new AggregateError([new Error('secret')], 'secret', { cause: new Error('secret') });

    expect(errorTextOf({ recordsErrorMessage: false }, error)).toBe('AggregateError');
  });
});
