import dns, { lookup, resolveSrv } from 'node:dns';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import { addressOf, reachable } from '../../connection/address.js';
import { clientFactoryWith, type ClientFactory } from '../../connection/client-factory.js';
import type { ClusterEndpoint, ServerOptions } from '../../connection/endpoint.js';
import type { CreateClient } from '../../connection/session.js';

/** How to reach the nodes of a Cluster. */
export class ClusterClientFactory {
  constructor(private readonly endpoint: ClusterEndpoint) {}

  /** What the user set. All nodes have only the first database. */
  get options(): ClientFactory['options'] {
    return this.#clientsFor({}).options;
  }

  /** Makes connections to the nodes in the options. Rejects if their names cannot be resolved. */
  async startNodes(): Promise<readonly CreateClient[]> {
    const { startNodes, names } = this.endpoint;
    const nodes = await Promise.all(startNodes.map((node) => resolve(node, names)));
    return nodes.flat().map((node) => this.#clientsFor(node).route);
  }

  /** Makes connections to the node at this `host:port`. */
  clientsAt(address: string): ClientFactory {
    const place = addressOf(address);
    const own = this.endpoint.startNodes.find(({ host, port }) => host === place.host && port === place.port);
    return this.#clientsFor({ ...own, ...place });
  }

  /** The address of a node from here. `address`: the `host:port` that the node reports. */
  reachable(address: string): string {
    return reachable(address, this.endpoint.addressMap);
  }

  #clientsFor(node: ServerOptions): ClientFactory {
    const { isLent, read } = this.endpoint;
    const readAll = (): ServerOptions => {
      const { keyPrefix, db, ...shared } = read();
      return { ...shared, ...node, keyPrefix, db };
    };
    return clientFactoryWith({ kind: 'server', isLent, read: readAll });
  }
}

/**
 * Resolves the name of a start node as ioredis does: by the records of a service, or by a function of the app. Other
 * names stay as they are, because certificates are for names.
 */
async function resolve(node: ServerOptions, names: ClusterEndpoint['names'] = {}): Promise<readonly ServerOptions[]> {
  const { host } = node;
  if (!host || isIP(host) !== 0) return [node];
  const { useSRVRecords, dnsLookup = lookup } = names;
  const records = useSRVRecords
    ? await promisify(names.resolveSrv ?? resolveSrv)(host)
    : [{ name: host, port: node.port }];
  // A tracer may have replaced the function of the system.
  const isOfSystem = dnsLookup === lookup || dnsLookup === dns.lookup;
  // Called as by ioredis: `promisify()` would make an object of some answers.
  const find = (name: string): Promise<string | undefined> =>
    new Promise((resolve, reject) => dnsLookup(name, (error, address) => (error ? reject(error) : resolve(address))));
  const toAddress = isOfSystem ? (name: string) => name : find;
  return Promise.all((records ?? []).map(async ({ name, port }) => ({ ...node, port, host: await toAddress(name) })));
}
