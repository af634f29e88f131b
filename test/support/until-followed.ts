import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';
import type { RedisServer } from './redis-server.js';

type Server = Pick<RedisServer, 'command'>;

/** The key that is written to the master to test whether replication works. */
const MARK = 'followed';

/** How long to wait for a write to reach a distant replica. After that, the link may have broken, so write again. */
const DISTANT_WRITE_MS = 1_000;

/** Waits until all replicas receive new writes from the master. */
export async function untilFollowed(master: Server, replicas: readonly Server[]): Promise<void> {
  await eventually(() => tryReplicate(master, replicas), HANG_TIMEOUT_MS);
}

/** Like `untilFollowed()`, for a replica that gets each write some milliseconds late. */
export async function untilDistantReplicaFollows(master: Server, replica: Server): Promise<void> {
  await eventually(async () => {
    // Wait for the link first. An earlier write would arrive with the initial full sync, and so prove nothing.
    if (!(await hasReached(replica, 0))) return false;

    const written = await write(master, MARK);
    return eventually(() => hasReached(replica, written), DISTANT_WRITE_MS);
  }, HANG_TIMEOUT_MS);
}

/**
 * Writes to the master, and returns whether all replicas already have that write. The link status is not enough: after
 * a full sync, both sides report a working link up to a second before the first write arrives.
 *
 * @param key - on a Cluster, a key in a slot of this master.
 */
export async function tryReplicate(master: Server, replicas: readonly Server[], key = MARK): Promise<boolean> {
  const written = await write(master, key);
  return (await Promise.all(replicas.map((replica) => hasReached(replica, written)))).every(Boolean);
}

/** Resolves with the master's replication offset after the write. */
async function write(master: Server, key: string): Promise<number> {
  await master.command('EVAL', "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1])", 1, key);
  const [, offset] = (await master.command('ROLE')) as [role: string, offset: number];
  return offset;
}

/** True if the replica's replication offset is at least `wanted`. Without a link to its master, the offset is -1. */
async function hasReached(replica: Server, wanted: number): Promise<boolean> {
  const [role, , , , offset] = (await replica.command('ROLE')) as [string, string, number, string, number];
  return role === 'slave' && offset >= wanted;
}

/** Makes a server a replica of another one, and waits until it receives new data. */
export async function follow(replica: Server, master: RedisServer): Promise<void> {
  await replica.command('REPLICAOF', '127.0.0.1', master.port);
  await untilFollowed(master, [replica]);
}
