import { Redis } from 'ioredis';

/** Limits each use of a client, because a frozen node accepts the connection and never replies. */
const TIMEOUT_MS = 10_000;

/** Runs `action` with its own connection, which `signal` closes. No command is sent twice. */
export async function useClient(url, action, signal) {
  const client = new Redis(url, {
    lazyConnect: true,
    retryStrategy: () => null,
    maxRetriesPerRequest: 0,
    disconnectTimeout: 100,
  });
  client.on('error', () => undefined); // The commands report the same errors.
  // Disconnecting rejects the pending commands.
  const close = () => client.disconnect();
  const hangTimer = setTimeout(close, TIMEOUT_MS);
  signal?.addEventListener('abort', close);
  try {
    await client.connect();
    return await action(client);
  } finally {
    clearTimeout(hangTimer);
    signal?.removeEventListener('abort', close);
    close();
  }
}
