import { Redis } from 'ioredis';

const TIMEOUT_MS = 10_000;

/** @throws when no Redis responds at `url`. */
export async function ping(url: string): Promise<void> {
  const client: Redis = new Redis(url, {
    retryStrategy: () => null,
    connectTimeout: TIMEOUT_MS,
    commandTimeout: TIMEOUT_MS,
  });
  let cause: unknown;
  client.on('error', (error) => (cause = error));
  try {
    await client.ping();
  } catch (error) {
    // oxlint-disable-next-line preserve-caught-error -- the client emits the cause
    throw new Error(`REDIS_URL is set, but no Redis answers at ${new URL(url).host}.`, { cause: cause ?? error });
  } finally {
    if (client.status !== 'end') client.disconnect();
  }
}
