import { randomUUID } from 'node:crypto';
import { clientFactoryFor } from '../../../locks/stores/connection/client-factory.js';
import type { ClusterEndpoint, ServerEndpoint } from '../../../locks/stores/connection/endpoint.js';
import { keyOf, slotOfKey } from '../../../locks/stores/redis/redis-keys.js';
import { findMasters } from '../cluster/masters.js';
import type { ProbedServer } from '../probe.js';
import type { Target } from '../target.js';

/**
 * One server that is checked. Its `key` is random, so no app uses it. On a Cluster, the key is in one of this server's
 * slots.
 */
export interface CheckedServer extends ProbedServer {
  readonly name: string;
}

export interface CheckedServers {
  readonly servers: readonly CheckedServer[];
  /** Set if slots of a Cluster have no master. */
  readonly gap?: string | undefined;
}

/** The servers that may get locks. Rejects with a `StoreFailure` if a Cluster does not name its masters. */
export async function findServers({ endpoint, keyPrefix }: Target): Promise<CheckedServers> {
  if (endpoint.kind === 'cluster') return findCheckedMasters(endpoint, keyPrefix);

  // The module rejects a quorum with a Cluster in it.
  const nodes = (endpoint.kind === 'quorum' ? endpoint.nodes : [endpoint]) as readonly ServerEndpoint[];
  return { servers: nodes.map((node) => toCheckedServer(node, keyPrefix)) };
}

/** The name of a server in the findings. */
export function nameOf(endpoint: ServerEndpoint): string {
  const { host, port, path, sentinels, name } = endpoint.read();
  return sentinels ? `master ${name ?? ''}` : (path ?? `${host ?? 'localhost'}:${port ?? 6379}`);
}

function toCheckedServer(endpoint: ServerEndpoint, prefix: string): CheckedServer {
  const clients = clientFactoryFor(endpoint);
  const space = { clientPrefix: clients.options.keyPrefix, prefix };
  return { name: nameOf(endpoint), clients, space, key: trialKey() };
}

async function findCheckedMasters(endpoint: ClusterEndpoint, prefix: string): Promise<CheckedServers> {
  const { map, space, masters, gap } = await findMasters(endpoint, prefix);

  const keys = new Map<string | undefined, string>();
  while (masters.some(({ address }) => !keys.has(address))) {
    const key = trialKey();
    keys.set(map.masterOf(slotOfKey(keyOf(space, key, 'key'))), key);
  }

  const servers = masters.map(({ address, clients }) => {
    return { name: address, clients, space, key: keys.get(address) ?? '', isOfCluster: true };
  });
  return { servers, gap };
}

function trialKey(): string {
  return `nestjs-redis-lock-check:${randomUUID()}`;
}
