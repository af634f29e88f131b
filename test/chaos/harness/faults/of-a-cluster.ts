import type { TestCluster } from '../servers/redis-cluster.js';
import { named } from '../../../support/named.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { SHORT, type Fault } from './fault.js';

/** The maximum number of slots that move at the same time. */
const SLOTS = 15;

export const OF_A_CLUSTER: readonly Fault[] = named({
  'slots that move': {
    on: ['cluster'],
    // Kept short, because holders lose their locks unless this time plus the move's steps is under half their `ttl`.
    lasts: SHORT / 2,
    keepsLocks: true,
    isHarmless: true,
    begin: async ({ topology, server }) => {
      const cluster = topology as TestCluster;
      const [source, target] = (await cluster.masters()).sort((one, other) => one.port - other.port);
      // Only one master gives slots away. With moves to several masters at once, nodes may never agree on the owners.
      if (server !== source || target === undefined) return undefined;
      const slots = await slotsInUse(cluster, server);
      // The slots move in parallel to keep the move short, because a lock cannot be renewed while its slot moves.
      const moves = await Promise.all(slots.map((slot) => cluster.reshard(slot, target)));
      // Moves one key per slot now and the rest when the fault ends, so callers are redirected in both directions.
      await Promise.all(moves.map((move) => move.moveKeys(1)));
      return async () => void (await Promise.all(moves.map((move) => move.finish())));
    },
  },
});

async function slotsInUse(cluster: TestCluster, master: RedisServer): Promise<number[]> {
  const keys = (await master.command('KEYS', 'lock:*')) as string[];
  const slots = await Promise.all(keys.slice(0, 2 * SLOTS).map((key) => cluster.slotOf(key)));
  return [...new Set(slots)].slice(0, SLOTS);
}
