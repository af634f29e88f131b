import { startUnder } from '../../harness/servers/conditions.ts';
import { TOPOLOGIES } from '../../harness/servers/start-topology.ts';
import { openCluster } from './cluster.mjs';
import { NodeClients } from './node-clients.mjs';
import { openQuorum } from './quorum.mjs';
import { openSentinel } from './sentinel.mjs';
import { openSingle } from './single.mjs';
import { useClient } from './use-client.mjs';

export { TOPOLOGIES };

const OPENERS = { single: openSingle, sentinel: openSentinel, cluster: openCluster, quorum: openQuorum };

/**
 * Starts the servers of a run. On each topology, `read()` returns the values of all keys, and `use()` lets another
 * program change them. `workerOptions` has the module's options for each worker.
 */
export async function startServers(name, { history, keys, processes, conditions = {} }) {
  const { topology, optionsFor } = await startUnder(name, conditions);
  const clients = new NodeClients(topology.nodes);
  const servers = {
    ...{ name, topology, clients, connection: topology.connection },
    /** Returns the connection for a worker's index, before TLS and latency are added. */
    connectionOf: () => topology.connection,
    isFailingOver: false,
    isReadyForFault: async () => true,
    isTakenOverBy: () => undefined,
    /** Runs `action` on each master, and returns all answers. */
    everywhere: async (action) => Promise.all((await topology.masters()).map(({ url }) => useClient(url, action))),
  };
  const opened = Object.assign(servers, await OPENERS[name]({ servers, topology, clients, history, keys, processes }));

  const connections = Array.from({ length: processes }, (_, index) => opened.connectionOf(index));
  return Object.assign(opened, { workerOptions: await Promise.all(connections.map(optionsFor)) });
}
