import { startFaultProxy } from '../../../support/fault-proxy.ts';
import { STORED_PREFIX } from '../keys.mjs';
import { useClient } from './use-client.mjs';

/** The index of the worker behind the proxy. It is even, so with `--other`, the network faults strike today's code. */
export const BEHIND_PROXY = 0;

/** One server, and a proxy for one of the workers. */
export async function openSingle({ topology, clients, keys }) {
  const [node] = topology.nodes;
  const proxy = await startFaultProxy(node.port);
  const proxyUrl = Object.assign(new URL(node.url), { port: new URL(proxy.url).port }).href;
  return {
    proxy,
    connectionOf: (index) => (index === BEHIND_PROXY ? proxyUrl : node.url),
    read: () => clients.of(node).mget(keys.map((key) => STORED_PREFIX + key)),
    use: (action) => useClient(node.url, action),
  };
}
