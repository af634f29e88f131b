import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { startRelay } from '../../../support/relay.js';
import { untilDistantReplicaFollows } from '../../../support/until-followed.js';
import { startIndependentServers } from './independent-servers.js';
import { startCluster } from './redis-cluster.js';
import { startSentinels } from './redis-sentinel.js';
import type { Topology } from './topology.js';

/** Redis writes each change to its file before it replies, so a killed process loses nothing. */
const KEEPS_DATA = ['appendonly yes', 'appendfsync no'];

interface ServerOptions {
  /** Ignored with Sentinels, whose servers always have a password. */
  readonly password?: string | undefined;
  /** Adds a replica to the single server, with this round-trip time between them. The replica never takes over. */
  readonly replicaRoundTripMs?: number | undefined;
}

async function startSingleServer({ password, replicaRoundTripMs }: ServerOptions = {}): Promise<
  Topology & { readonly connection: string }
> {
  const node = await startRedis({ settings: [...KEEPS_DATA, 'repl-diskless-sync-delay 0'], password });
  const replica = replicaRoundTripMs === undefined ? undefined : await startReplica(node, replicaRoundTripMs);
  const untilSettled = async (): Promise<void> => replica && untilDistantReplicaFollows(node, replica);
  await untilSettled();
  return {
    nodes: [node],
    connection: node.url,
    masters: async () => [node],
    ownersOf: async () => [node],
    untilSettled,
  };
}

async function startReplica({ host, port, password }: RedisServer, roundTripMs: number): Promise<RedisServer> {
  const relayPort = await startRelay(port, { roundTripMs });
  return startRedis({ settings: [`replicaof ${host} ${relayPort}`, `masterauth "${password ?? ''}"`] });
}

/** Starts the servers of each topology. After `downAfterMs` of silence, a replica takes over. */
export const STARTS = {
  single: (_downAfterMs?: number, options?: ServerOptions) => startSingleServer(options),
  sentinel: (downAfterMs?: number) => startSentinels(downAfterMs),
  cluster: (nodeTimeoutMs = 1_000, { password }: ServerOptions = {}) => startCluster({ nodeTimeoutMs, password }),
  quorum: (_downAfterMs?: number, { password }: ServerOptions = {}) => startIndependentServers(3, password),
} as const;

export type TopologyName = keyof typeof STARTS;
export const TOPOLOGIES = Object.keys(STARTS) as TopologyName[];

export type TopologyOf<Name extends TopologyName> = Awaited<ReturnType<(typeof STARTS)[Name]>>;
