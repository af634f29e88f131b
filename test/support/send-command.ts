import { Redis } from 'ioredis';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';

/** Sends one command to the server at `url` over a new connection, so that the test's own clients are not involved. */
export async function sendCommand(url: string, ...[name, ...args]: [string, ...(string | number)[]]): Promise<unknown> {
  const client: Redis = new Redis(url, { retryStrategy: () => null, commandTimeout: HANG_TIMEOUT_MS });
  client.on('error', () => undefined);
  try {
    return await client.call(name, ...args);
  } finally {
    if (client.status !== 'end') client.disconnect();
  }
}
