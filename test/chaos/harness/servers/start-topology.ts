import { startRedis } from '../../../support/redis-server.js';
import { startIndependentServers } from './independent-servers.js';
import { startCluster } from './redis-cluster.js';
import { startSentinels } from './redis-sentinel.js';
import type { Topology } from './topology.js';

/** Redis writes each change to its file before it replies, so a killed process loses nothing. */
const KEEPS_DATA = ['appendonly yes', 'appendfsync no'];

async function startSingleServer(): Promise<Topology & { readonly connection: string }> {
  const node = await startRedis({ settings: KEEPS_DATA });
  return {
    nodes: [node],
    connection: node.url,
    masters: async () => [node],
    ownersOf: async () => [node],
    untilSettled: async () => undefined,
  };
}

/** Starts the servers of each topology. After `downAfterMs` of silence, a replica takes over. */
export const STARTS = {
  single: (_downAfterMs?: number) => startSingleServer(),
  sentinel: (downAfterMs?: number) => startSentinels(downAfterMs),
  cluster: (nodeTimeoutMs = 1_000) => startCluster({ nodeTimeoutMs }),
  quorum: (_downAfterMs?: number) => startIndependentServers(),
} as const;

export type TopologyName = keyof typeof STARTS;
export const TOPOLOGIES = Object.keys(STARTS) as TopologyName[];

export type TopologyOf<Name extends TopologyName> = Awaited<ReturnType<(typeof STARTS)[Name]>>;
