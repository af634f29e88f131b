export const MALFORMED_ADDRESS = '<malformed address>';

/**
 * Hides a host or a socket path that is really a URL or a connection string, because it may contain a password. An
 * app's client is not validated, and ioredis takes a URL with an unknown scheme for a path.
 */
export function printAddress(address: string): string {
  return /(?:^|:)\/\/|password=|^[^:]*:.*@/isu.test(address) ? MALFORMED_ADDRESS : address;
}
