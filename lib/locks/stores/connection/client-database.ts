import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeRedisClient } from '../../../api/interfaces/redis-client.interface.js';
import { isForbidden } from './redis-failure.js';

/** How often `CLIENT INFO` may break the app's own connection before we give up. Some proxies disconnect on it. */
const MAX_DISCONNECTS = 2;

const RETRY_DELAY_MS = 100;

/** How long a connection attempt waits for the app's client to answer `CLIENT INFO`. Most clients reply at once. */
const REPLY_TIMEOUT_MS = 500;

/** An error that the server has sent begins with a code, such as `BUSY`. */
const ERROR_CODE = /^[A-Z]{3,} /u;

const NO_REPLY =
  'the client that you passed has not answered CLIENT INFO, so its database is unknown; ' +
  'it is still connecting, or is waiting in a blocking command such as BLPOP: pass client.duplicate() instead. ' +
  'Give it the same database';

/**
 * Finds the database that a node-redis client uses. The client does not expose what `select()` has chosen, so this
 * sends `CLIENT INFO` through it, and falls back to the client's options.
 *
 * A client that is still connecting sends the command after any `select()` that it has queued. A client that waits in a
 * blocking command only replies after that command.
 */
export async function databaseOfNodeRedis(client: NodeRedisClient): Promise<number | undefined> {
  const { database: configured } = (client.options ?? {}) as { readonly database?: number };

  let disconnects = 0;
  while (client.isOpen && disconnects < MAX_DISCONNECTS) {
    const wasReady = client.isReady === true;
    try {
      const [, selected] = / db=(\d+)/u.exec(String(await client.sendCommand(['CLIENT', 'INFO']))) ?? [];
      return selected === undefined ? configured : Number(selected);
    } catch (error) {
      const { message } = error as Error;
      if (isForbidden({ message })) return configured;

      // Any other error reply is transient, so retry. An error without a code means that the connection broke.
      if (wasReady && !ERROR_CODE.test(message)) disconnects += 1;
      await sleep(RETRY_DELAY_MS, undefined, { ref: false });
    }
  }
  return configured;
}

/** Rejects after a delay. Raced against `databaseOfNodeRedis()`, its error explains why connecting is stuck. */
export async function rejectAfterTimeout(): Promise<never> {
  await sleep(REPLY_TIMEOUT_MS, undefined, { ref: false });
  throw new Error(NO_REPLY);
}
