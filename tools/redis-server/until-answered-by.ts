import { Redis } from 'ioredis';

/** Long enough for a slow machine to start a server. */
const DEADLINE_MS = 60_000;
const RETRY_MS = 10;

/** Waits until the Redis process `pid` responds at `url`. Rejects if another process does, or if `failed` rejects. */
export async function untilAnsweredBy(pid: number, url: string, failed: Promise<never>): Promise<void> {
  const { port } = new URL(url);
  const client: Redis = new Redis(url, {
    retryStrategy: () => RETRY_MS,
    maxRetriesPerRequest: null,
    disconnectTimeout: RETRY_MS, // By default, the client keeps the process alive for two seconds if it never connected.
  });
  client.on('error', () => undefined);
  let deadline: NodeJS.Timeout | undefined;
  const expired = new Promise<never>((_, reject) => {
    deadline = setTimeout(
      () => reject(new Error(`Redis on port ${port} did not answer within ${DEADLINE_MS} ms.`)),
      DEADLINE_MS,
    );
  });
  try {
    const info = await Promise.race([client.info('server'), failed, expired]);
    if (!info.includes(`process_id:${pid}\r\n`)) throw new Error(`Port ${port} is already in use by another Redis.`);
  } finally {
    clearTimeout(deadline);
    client.disconnect();
  }
}
