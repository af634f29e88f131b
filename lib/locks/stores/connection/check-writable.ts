import type { Redis } from 'ioredis';
import { withKind } from '../../../api/errors/failure-kind.js';
import { isNoMaster, isReply, toStoreFailure } from './redis-failure.js';

/**
 * Errors after which no command can succeed: the login has failed, or the server is about to close the connection
 * because it has too many clients or is in protected mode (`DENIED`).
 */
const UNUSABLE = /\b(?:max number of clients|DENIED|NOAUTH|WRONGPASS|invalid password)\b/u;

/**
 * The default handshake of a connection. Checks that the server accepts writes, by deleting a key that never exists.
 * That needs no permission beyond those for locks. Rejects if the server is not a master, refuses the database, or lets
 * no command succeed. Other error replies are ignored, because the callers' own commands will report them.
 *
 * Resolves with `'impaired'` if an ignored error is transient, such as `BUSY` or `CLUSTERDOWN`.
 */
export async function checkWritable(client: Redis, missingKey: string): Promise<'working' | 'impaired'> {
  // A server that closes the connection only gives its reason to the first command. So that one is sent without delay.
  const { db } = client.options;
  if (db) await checkDatabase(client, db);

  try {
    await client.eval("return redis.call('DEL', KEYS[1])", 1, missingKey);
  } catch (error) {
    if (!isReply(error) || isNoMaster(error)) throw error;
    if (UNUSABLE.test((error as Error).message)) throw error;
    if (toStoreFailure(error).transient) return 'impaired';
  }
  return 'working';
}

/** Selects the database again, because ioredis silently stays in database 0 if the server rejects `SELECT`. */
async function checkDatabase(client: Redis, db: number): Promise<void> {
  await client.select(db).catch((reason: unknown) => {
    const error = reason as Error;
    error.message = `the server refuses database ${db}: ${error.message}`;
    throw withKind('database', error);
  });
}
