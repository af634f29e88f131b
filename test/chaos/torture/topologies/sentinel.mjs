import { now } from '../../harness/clock.mjs';
import { startFaultProxy } from '../../../support/fault-proxy.ts';
import { failOver } from '../faults/fail-over.mjs';
import { STORED_PREFIX } from '../keys.mjs';
import { NodeClients } from './node-clients.mjs';
import { useClient } from './use-client.mjs';

/** The old master is healthy, so it stays writable as after a planned failover. */
const BY_ITSELF = { name: 'by itself', takeover: 'planned', begin: () => undefined };

/** A master, two replicas and three Sentinels. Each worker reaches each Sentinel through a proxy of its own. */
export async function openSentinel({ servers, topology, clients, history, keys, processes }) {
  const { sentinels, connection } = topology;
  const startProxies = () => Promise.all(sentinels.map(({ port }) => startFaultProxy(port)));
  const proxies = await Promise.all(Array.from({ length: processes }, startProxies));
  const sentinelClients = new NodeClients(sentinels);

  let master = await topology.master();
  /** When `master` was last known to be the only master. An unplanned failover is dated from then. */
  let seenAt = now();
  /** Aborted at a failover, to disconnect foreign programs. A frozen old master would grant them locks on resuming. */
  let takeover = new AbortController();

  /** Reads the value of each key from the master. Resolves with `undefined` while a failover is under way. */
  async function read() {
    if (servers.isFailingOver) return undefined;
    const client = clients.of(master);
    const askedAt = now();
    const [values, role] = await Promise.all([client.mget(keys.map((key) => STORED_PREFIX + key)), client.role()]);
    // Also asks the Sentinels, as an old master keeps its role for about 10 s. Overlaps would go unchecked that long.
    if (role[0] !== 'master' || (await isAnotherNamed())) {
      await noticeFailOver();
      return undefined;
    }
    // Sentinels promote a replica long before they demote the master. If `ROLE` lists all replicas, none was promoted.
    if (role[2].length === topology.nodes.length - 1) seenAt = askedAt;
    return servers.isFailingOver ? undefined : values;
  }

  /** Whether any Sentinel reports another of `topology.nodes` as master. Servers outside that list are ignored. */
  async function isAnotherNamed() {
    const running = sentinels.filter(({ state }) => state === 'running');
    const ask = (sentinel) => sentinelClients.of(sentinel).call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', connection.name);
    const named = (await Promise.all(running.map(ask))).map(([, port]) => Number(port));
    return topology.nodes.some((node) => node !== master && named.includes(node.port));
  }

  function connectionOf(index) {
    const addresses = proxies[index].map(({ url }) => ({ host: '127.0.0.1', port: Number(new URL(url).port) }));
    // Otherwise the worker would discover the real addresses of the Sentinels, and get around the proxies.
    const natMap = Object.fromEntries(sentinels.map(({ host, port }, place) => [`${host}:${port}`, addresses[place]]));
    return { ...connection, sentinels: addresses, natMap };
  }

  /** Records a failover that the test did not cause. On a busy machine, Sentinels may replace a healthy master. */
  async function noticeFailOver() {
    const actual = await topology.master();
    if (servers.isFailingOver || actual === master) return;
    await failOver({ server: servers, history, fault: BY_ITSELF, place: { server: master }, from: seenAt });
  }

  return {
    read,
    connectionOf,
    /** The proxies between this worker and the Sentinels. */
    sentinelProxiesOf: ({ index }) => proxies[index],
    isReadyForFault: async () => !servers.isFailingOver,
    use: (action) => useClient(master.url, action, takeover.signal),
    /** `undefined` means all keys, because there is only one master. */
    keysOf: async () => undefined,
    isTakenOverBy(next) {
      takeover.abort();
      takeover = new AbortController();
      master = next;
      seenAt = now();
      servers.isFailingOver = false;
    },
  };
}
