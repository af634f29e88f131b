import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';
import type { RedisServer } from './redis-server.js';

type Server = Pick<RedisServer, 'command'>;

/** Written to see whether it is replicated. */
const MARK = 'followed';

/** Waits until the replicas receive new data. */
export async function untilFollowed(master: Server, replicas: readonly Server[]): Promise<void> {
  await eventually(() => tryReplicate(master, replicas), HANG_TIMEOUT_MS);
}

/**
 * Writes to the master, and returns whether all replicas have got that write. After a full synchronisation, master and
 * replica both report a working link up to a second before the first write arrives.
 *
 * @param key - on a Cluster, a key in a slot of this master.
 */
export async function tryReplicate(master: Server, replicas: readonly Server[], key = MARK): Promise<boolean> {
  await master.command('EVAL', "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1])", 1, key);
  const [, written] = (await master.command('ROLE')) as [role: string, offset: number];

  const hasIt = async (replica: Server): Promise<boolean> => {
    const [role, , , , offset] = (await replica.command('ROLE')) as [string, string, number, string, number];
    return role === 'slave' && offset >= written;
  };
  return (await Promise.all(replicas.map(hasIt))).every(Boolean);
}

/** Makes a server a replica of another one, and waits until it receives new data. */
export async function follow(replica: Server, master: RedisServer): Promise<void> {
  await replica.command('REPLICAOF', '127.0.0.1', master.port);
  await untilFollowed(master, [replica]);
}
