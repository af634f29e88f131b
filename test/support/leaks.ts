import { hostname } from 'node:os';

/**
 * Texts that clients must never get: tokens of other programs and of this process, keys as Redis stores them, and the
 * secrets in the keys of tests.
 */
const NEVER = ['a stranger', `${hostname()}:`, `:${process.pid}:`, 'lock:', 'secret'];

/**
 * Returns the response that a client got, if it contains no key, no token and no cause.
 *
 * @param keys - further texts that must not be in it.
 * @throws {Error} if the response contains any of these. The error names the leaks.
 */
export function withoutLeak<T>(response: T, ...keys: readonly string[]): T {
  const text = serialised(response);
  const leaked = [...NEVER, ...keys].filter((secret) => text.toLowerCase().includes(secret.toLowerCase()));
  if (text.includes('"cause"')) leaked.push('a cause');
  if (leaked.length > 0) throw new Error(`A client received ${leaked.join(', ')}: ${text}`);
  return response;
}

/** Everything that a transport or filter could send, including the messages of errors. */
function serialised(response: unknown): string {
  return JSON.stringify(response, (_, value: unknown) =>
    value instanceof Error ? { ...value, message: value.message } : value,
  );
}
