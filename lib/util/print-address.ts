export const MALFORMED_ADDRESS = '<malformed address>';

/**
 * Hides a host or socket path that is really a URL or a connection string, which may contain a password. The options of
 * the app's own client are not validated, and ioredis treats a URL with an unknown scheme as a socket path.
 */
export function printAddress(address: string): string {
  return /(?:^|:)\/\/|password=|^[^:]*:.*@/isu.test(address) ? MALFORMED_ADDRESS : address;
}
