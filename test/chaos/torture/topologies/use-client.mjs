import { Redis } from 'ioredis';

/** A frozen node accepts the connection and does not answer. */
const TIMEOUT_MS = 10_000;

/** Runs `action` with its own connection. No command is sent twice. */
export async function useClient(url, action) {
  const client = new Redis(url, {
    lazyConnect: true,
    retryStrategy: () => null,
    maxRetriesPerRequest: 0,
    disconnectTimeout: 100,
  });
  client.on('error', () => undefined); // Commands fail too.
  // Commands under way fail with their connection.
  const hangTimer = setTimeout(() => client.disconnect(), TIMEOUT_MS);
  try {
    await client.connect();
    return await action(client);
  } finally {
    clearTimeout(hangTimer);
    client.disconnect();
  }
}
