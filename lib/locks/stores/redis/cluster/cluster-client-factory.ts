import dns, { lookup, resolveSrv } from 'node:dns';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import { mapAddress, parseAddress } from '../../connection/address.js';
import { clientFactoryWith, type ClientFactory } from '../../connection/client-factory.js';
import type { ClusterEndpoint, ServerOptions } from '../../connection/endpoint.js';
import type { CreateClient } from '../../connection/session.js';

/** Creates a `ClientFactory` for any node of a Cluster, from the options that the nodes share. */
export class ClusterClientFactory {
  constructor(private readonly endpoint: ClusterEndpoint) {}

  /** The client options that the store itself needs. They are the same for all nodes. */
  get options(): ClientFactory['options'] {
    return this.#clientsFor({}).options;
  }

  /** Returns a client creator for each configured start node. Rejects if a host name cannot be resolved. */
  async startNodes(): Promise<readonly CreateClient[]> {
    const { startNodes, dnsOptions } = this.endpoint;
    const nodes = await Promise.all(startNodes.map((node) => resolveStartNode(node, dnsOptions)));
    return nodes.flat().map((node) => this.#clientsFor(node).createClient);
  }

  /** The factory for the node at this `host:port`. If the app's options list that node, its own options apply. */
  clientsAt(address: string): ClientFactory {
    const { host, port } = parseAddress(address);
    const startNode = this.endpoint.startNodes.find((node) => node.host === host && node.port === port);
    return this.#clientsFor({ ...startNode, host, port });
  }

  mapAddress(announced: string): string {
    return mapAddress(announced, this.endpoint.addressMap);
  }

  #clientsFor(node: ServerOptions): ClientFactory {
    const { isAppClient, read } = this.endpoint;
    const readForNode = (): ServerOptions => {
      // A node's own options cannot override `keyPrefix` or `db`, because a key must be the same on all nodes.
      const { keyPrefix, db, ...shared } = read();
      return { ...shared, ...node, keyPrefix, db };
    };
    return clientFactoryWith({ kind: 'server', isAppClient, read: readForNode });
  }
}

/**
 * Resolves the name of a node from the app's options as ioredis does: through SRV records, or through the app's
 * `dnsLookup`. With the system's DNS lookup, the host name is kept, because TLS certificates are issued for names.
 */
async function resolveStartNode(
  node: ServerOptions,
  dnsOptions: ClusterEndpoint['dnsOptions'] = {},
): Promise<readonly ServerOptions[]> {
  const { host } = node;
  if (!host || isIP(host) !== 0) return [node];

  const { useSRVRecords, dnsLookup = lookup } = dnsOptions;
  const records = useSRVRecords
    ? await promisify(dnsOptions.resolveSrv ?? resolveSrv)(host)
    : [{ name: host, port: node.port }];

  // A tracer may have replaced `dns.lookup` since it was imported.
  const isSystemLookup = dnsLookup === lookup || dnsLookup === dns.lookup;
  // Avoid `promisify()`: if a wrapper has copied the promisify symbol of `dns.lookup`, the result would be an object.
  const resolveAddress = (name: string): Promise<string | undefined> =>
    new Promise((resolve, reject) => dnsLookup(name, (error, address) => (error ? reject(error) : resolve(address))));
  const hostOf = isSystemLookup ? (name: string) => name : resolveAddress;

  return Promise.all((records ?? []).map(async ({ name, port }) => ({ ...node, port, host: await hostOf(name) })));
}
