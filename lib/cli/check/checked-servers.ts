import { randomUUID } from 'node:crypto';
import { SlotMap } from '../../stores/redis/cluster/slot-map.js';
import { ClusterClientFactory } from '../../stores/redis/cluster/cluster-client-factory.js';
import { clientFactoryFor } from '../../stores/connection/client-factory.js';
import type { ClusterEndpoint, ServerEndpoint } from '../../stores/connection/endpoint.js';
import { keyOf, slotOfKey } from '../../stores/redis/redis-keys.js';
import type { Target } from '../target.js';
import type { CheckedServer } from './probe.js';

/** Enough to find a key for a master with a single slot. If the prefix has a hash tag, all keys lead to one master. */
const MAX_TRIED_KEYS = 100_000;

/** The servers that may get locks. Rejects with a `StoreFailure` if a Cluster does not name its masters. */
export async function findServers({ endpoint, keyPrefix }: Target): Promise<CheckedServer[]> {
  const nodes = endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint];
  const found = nodes.map(async (node) =>
    node.kind === 'cluster' ? findMasters(node, keyPrefix) : [toCheckedServer(node, keyPrefix)],
  );
  return (await Promise.all(found)).flat();
}

function toCheckedServer(endpoint: ServerEndpoint, prefix: string): CheckedServer {
  const clients = clientFactoryFor(endpoint);
  const space = { clientPrefix: clients.options.keyPrefix, prefix };

  const { host, port, path, sentinels, name } = endpoint.read();
  const address = path ?? `${host ?? 'localhost'}:${port ?? 6379}`;
  return { name: sentinels ? `master ${name ?? ''}` : address, clients, space, key: trialKey(), isOfCluster: false };
}

async function findMasters(endpoint: ClusterEndpoint, prefix: string): Promise<CheckedServer[]> {
  const nodes = new ClusterClientFactory(endpoint);
  const space = { clientPrefix: nodes.options.keyPrefix, prefix };
  const map = new SlotMap(nodes, space);
  await map.refresh();

  const { size } = map.masters;
  const keys = new Map<string, string>();
  for (let tried = 0; tried < MAX_TRIED_KEYS && keys.size < size; tried += 1) {
    const key = trialKey();
    const address = map.masterOf(slotOfKey(keyOf(space, key, 'key')));
    if (address !== undefined) keys.set(address, key);
  }
  if (keys.size === 0) throw new Error('the Cluster has no master with slots for this prefix');

  return [...keys]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, key]) => ({ name, clients: nodes.clientsAt(name), space, key, isOfCluster: true }));
}

function trialKey(): string {
  return `nestjs-redis-lock-check:${randomUUID()}`;
}
