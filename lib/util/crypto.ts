/*
 * Hashes and random names, which must stay distinct under the mocks of an app's tests. Apps spy on `createHash()`,
 * `randomBytes()` and `randomUUID()` to get constants, so this file calls other functions. They also mock the whole
 * module, which would affect an import, but not `process.getBuiltinModule()`.
 */

let callCount = 0;

export function digest(algorithm: 'sha1' | 'sha256', text: string, encoding: 'hex' | 'base64' | 'base64url'): string {
  return process.getBuiltinModule('node:crypto').hash(algorithm, text, encoding);
}

/** Returns `size` random bytes (at least 4). Mixes in a counter, so results differ even if a test mocks randomness. */
export function uniqueBytes(size: number): Buffer {
  const bytes = Buffer.alloc(size);
  process.getBuiltinModule('node:crypto').randomFillSync(bytes);

  callCount += 1;
  bytes.writeInt32BE(bytes.readInt32BE() ^ callCount);
  return bytes;
}
