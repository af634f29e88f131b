/*
 * Hashes and random names, which must stay distinct under the mocks of an app's tests. Apps spy on `createHash()`,
 * `randomBytes()` and `randomUUID()` to get constants, so this file calls other functions.
 */
import * as imported from 'node:crypto';
import { unmocked } from './builtin.js';

let callCount = 0;

export function digest(algorithm: 'sha1' | 'sha256', text: string, encoding: 'hex' | 'base64' | 'base64url'): string {
  const crypto = unmocked('node:crypto', imported);
  // Node 21.0 to 21.6 lacks `crypto.hash()`, so fall back to `createHash()` there.
  const { hash } = crypto as Partial<typeof crypto>;
  return hash?.(algorithm, text, encoding) ?? crypto.createHash(algorithm).update(text).digest(encoding);
}

/** Returns `size` random bytes (at least 4). Mixes in a counter, so results differ even if a test mocks randomness. */
export function uniqueBytes(size: number): Buffer {
  const bytes = Buffer.alloc(size);
  unmocked('node:crypto', imported).randomFillSync(bytes);

  callCount += 1;
  bytes.writeInt32BE(bytes.readInt32BE() ^ callCount);
  return bytes;
}
