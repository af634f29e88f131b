import { hostname } from 'node:os';

/** Strings that must never reach a client: lock owner tokens, full Redis keys, and the secrets in test keys. */
const SECRETS = ['a stranger', `${hostname()}:`, `:${process.pid}:`, 'lock:', 'secret'];

/**
 * Checks that a client's response contains no lock key, owner token or error cause, and returns the response.
 *
 * @param keys - further texts that must not be in it.
 * @throws {Error} if the response contains any of these. The error names the leaks.
 */
export function withoutLeak<T>(response: T, ...keys: readonly string[]): T {
  const text = serialised(response);
  const leaked = [...SECRETS, ...keys].filter((secret) => text.toLowerCase().includes(secret.toLowerCase()));
  if (text.includes('"cause"')) leaked.push('a cause');
  if (leaked.length > 0) throw new Error(`A client received ${leaked.join(', ')}: ${text}`);
  return response;
}

/** Serialises everything that a transport or exception filter could send, including error messages. */
function serialised(response: unknown): string {
  return JSON.stringify(response, (_, value: unknown) =>
    value instanceof Error ? { ...value, message: value.message } : value,
  );
}
