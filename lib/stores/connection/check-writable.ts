import type { Redis } from 'ioredis';
import { isNoMaster, isReply } from './redis-failure.js';

/**
 * Errors of a login that failed. A server with as many clients as it accepts, or in protected mode (`DENIED`), says so
 * and closes the connection.
 */
const UNUSABLE = /\b(?:max number of clients|DENIED|NOAUTH|WRONGPASS|invalid password)\b/u;

/**
 * Finds out whether a server takes writes, by removing a key that never exists. It needs only rights that locks need
 * too. Any other error is an answer: the commands of callers will explain it.
 */
export async function checkWritable(client: Redis, missingKey: string): Promise<void> {
  await checkDatabase(client);
  try {
    await client.eval("return redis.call('DEL', KEYS[1])", 1, missingKey);
  } catch (error) {
    if (!isReply(error) || isNoMaster(error) || UNUSABLE.test((error as Error).message)) throw error;
  }
}

/**
 * Selects the database once more, because ioredis goes on in database 0 if the server refuses another one. So do all
 * clients on a Cluster that lacks it (`ERR`).
 */
async function checkDatabase(client: Redis): Promise<void> {
  const { db } = client.options;
  if (!db) return;
  await client.select(db).catch(async (reason: unknown) => {
    const refusal = reason as Error;
    // Every user may run HELLO.
    const about = (await client.call('HELLO').catch(() => [])) as unknown[];
    if (refusal.message.startsWith('ERR ') && about[about.indexOf('mode') + 1] === 'cluster') return;
    refusal.message = `the server refuses database ${db}: ${refusal.message}`;
    throw refusal;
  });
}
