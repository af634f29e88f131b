import type { TlsOptions } from 'node:tls';
import { contentOf, makeCertificates } from '../../../support/certificates.js';
import { cleanUpSince } from '../../../support/clean-up.js';
import { startRelay } from '../../../support/relay.js';
import { STARTS, type TopologyName } from './start-topology.js';
import type { NatMap, Topology } from './topology.js';

const PASSWORD = 'of-the-servers';

/** Production conditions, such as TLS and latency. Unlike faults, they last for the whole run and relax no check. */
export interface Conditions {
  /** Whether apps connect with TLS, and the servers require a password. */
  readonly tls?: boolean | undefined;
  /** The added round-trip time between an app and each server or Sentinel. */
  readonly roundTripMs?: number | undefined;
  /** Gives a single server a replica with this round-trip time, and makes apps set `minReplicas: 1`. */
  readonly replicaRoundTripMs?: number | undefined;
}

/** Options of the module. They are plain data, so they can be sent to other processes. */
export interface AppOptions {
  readonly connection: Topology['connection'];
  readonly minReplicas?: number;
}

export interface Setup {
  /** `topology.connection` connects directly, without TLS or added latency. */
  readonly topology: Topology;
  /** Returns module options that apply the conditions. `connection` is direct, or leads through fault proxies. */
  optionsFor(connection: Topology['connection']): Promise<AppOptions>;
}

/** Starts the servers of a topology. After `downAfterMs` of silence, a replica takes over. */
export async function startUnder(name: TopologyName, conditions: Conditions, downAfterMs?: number): Promise<Setup> {
  const { tls = false, roundTripMs, replicaRoundTripMs } = conditions;
  const hasReplica = replicaRoundTripMs !== undefined;
  if (hasReplica && name !== 'single') throw new Error('Only the topology "single" can have a distant replica.');

  const topology = await STARTS[name](downAfterMs, { password: tls ? PASSWORD : undefined, replicaRoundTripMs });
  const ends = tls ? await makeTlsEnds() : undefined;
  const relay: Relay = async ({ host, port }) => ({
    host,
    port: await startRelay(port, { roundTripMs, tls: ends?.server }),
  });

  const needsRelays = tls || roundTripMs !== undefined;
  return {
    topology,
    optionsFor: async (connection) => ({
      connection: needsRelays ? await throughRelays(connection, topology, relay, ends?.client) : connection,
      ...(hasReplica && { minReplicas: 1 }),
    }),
  };
}

type Address = NatMap[string];
/** Starts a relay to this address, and returns the relay's address. */
type Relay = (to: Address) => Promise<Address>;

/** Creates TLS options for the relays and the apps. A fixed `servername` makes the certificate fit any host. */
async function makeTlsEnds(): Promise<{ readonly server: TlsOptions; readonly client: object }> {
  const removeFiles = cleanUpSince();
  const { ca, elsewhere } = makeCertificates();
  const ends = { server: contentOf(elsewhere), client: { ca: String(contentOf(ca).cert), servername: 'localhost' } };
  await removeFiles();
  return ends;
}

/** The same connection, with a relay in front of each address that an app may dial. */
async function throughRelays(connection: any, { nodes }: Topology, relay: Relay, tls: object | undefined) {
  const toServer = async (url: string) => {
    const { hostname, port, password } = new URL(url);
    return { ...(await relay({ host: hostname, port: Number(port) })), ...(password && { password }), tls };
  };
  if (typeof connection === 'string') return toServer(connection);
  if (Array.isArray(connection)) return Promise.all(connection.map(toServer));

  // Sentinels and Cluster nodes report each other's real addresses, which would lead an app around the relays.
  const { sentinels, options } = connection;
  const given: NatMap = connection.natMap ?? options?.natMap ?? {};
  const natMap: NatMap = {};
  const relays = new Map<number, Address>();
  const relayOf = async (to: Address): Promise<Address> => {
    const address = relays.get(to.port) ?? (await relay(to));
    relays.set(to.port, address);
    return address;
  };
  const seeds: Address[] = sentinels ?? connection.cluster;
  const direct = [...nodes, ...seeds].map(({ host, port }) => [`${host}:${port}`, { host, port }] as const);
  for (const [reported, to] of [...direct, ...Object.entries(given)]) natMap[reported] = await relayOf(to);

  const relayedSeeds = await Promise.all(seeds.map(relayOf));
  return sentinels === undefined
    ? { cluster: relayedSeeds, options: { natMap, redisOptions: { ...options?.redisOptions, tls } } }
    : { ...connection, sentinels: relayedSeeds, natMap, tls, sentinelTLS: tls };
}
