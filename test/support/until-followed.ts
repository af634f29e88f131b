import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';
import type { RedisServer } from './redis-server.js';

type Server = Pick<RedisServer, 'command'>;

/** Written to see whether it is replicated. */
const MARK = 'followed';

/** Waits until the replicas receive new data. The master may report a replica as online up to a second earlier. */
export async function untilFollowed(master: Server, replicas: readonly Server[]): Promise<void> {
  await eventually(() => master.command('SET', MARK, '1'), HANG_TIMEOUT_MS);
  const hasIt = async (replica: Server): Promise<boolean> => (await replica.command('EXISTS', MARK)) === 1;
  await eventually(async () => (await Promise.all(replicas.map(hasIt))).every(Boolean), HANG_TIMEOUT_MS);
  await master.command('DEL', MARK);
}

/** Makes a server a replica of another one, and waits until it receives new data. */
export async function follow(replica: Server, master: RedisServer): Promise<void> {
  await replica.command('REPLICAOF', '127.0.0.1', master.port);
  await untilFollowed(master, [replica]);
}
