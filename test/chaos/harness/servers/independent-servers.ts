import { startRedis } from '../../../support/redis-server.js';
import type { Topology } from './topology.js';

export interface IndependentServers extends Topology {
  readonly connection: readonly string[];
}

/** Starts independent servers for a quorum. After a kill, `restart()` brings a server back without its data. */
export async function startIndependentServers(count = 3, password?: string): Promise<IndependentServers> {
  const nodes = await Promise.all(Array.from({ length: count }, () => startRedis({ password })));
  return {
    nodes,
    connection: nodes.map(({ url }) => url),
    masters: async () => nodes.filter(({ state }) => state === 'running'),
    ownersOf: async () => [...nodes],
    untilSettled: async () => undefined,
  };
}
