import { startFaultProxy } from '../../../support/fault-proxy.ts';
import { STORED_PREFIX } from '../keys.mjs';
import { useClient } from './use-client.mjs';

/** One server, and a proxy for one of the workers. */
export async function openSingle({ topology, clients, keys }) {
  const [node] = topology.nodes;
  const proxy = await startFaultProxy(node.port);
  return {
    proxy,
    read: () => clients.of(node).mget(keys.map((key) => STORED_PREFIX + key)),
    use: (action) => useClient(node.url, action),
  };
}
