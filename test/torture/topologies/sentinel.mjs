import { now } from '../../harness/clock.mjs';
import { failOver } from '../faults/fail-over.mjs';
import { STORED_PREFIX } from '../keys.mjs';
import { useClient } from './use-client.mjs';

const BY_ITSELF = { name: 'by itself', takeover: 'abrupt', begin: () => undefined };

/** A master, two replicas and three Sentinels. */
export async function openSentinel({ servers, topology, clients, history, keys }) {
  let master = await topology.master();
  /** When it was last known to be the only master. */
  let seenAt = now();

  /** Resolves with `undefined` while a failover is under way. */
  async function read() {
    if (servers.isFailingOver) return undefined;
    const client = clients.of(master);
    const askedAt = now();
    const [values, role] = await Promise.all([client.mget(keys.map((key) => STORED_PREFIX + key)), client.role()]);
    if (role[0] !== 'master') {
      await noticeFailOver();
      return undefined;
    }
    // Sentinels promote a replica long before they demote its master. `ROLE` lists the replicas that still follow.
    if (role[2].length === topology.nodes.length - 1) seenAt = askedAt;
    return servers.isFailingOver ? undefined : values;
  }

  /** On a busy machine, Sentinels may consider a running master dead. */
  async function noticeFailOver() {
    const actual = await topology.master();
    if (servers.isFailingOver || actual === master) return;
    await failOver({ server: servers, history, fault: BY_ITSELF, place: { server: master }, from: seenAt });
  }

  return {
    read,
    use: (action) => useClient(master.url, action),
    /** The master has all keys. */
    keysOf: async () => undefined,
    isTakenOverBy(next) {
      master = next;
      seenAt = now();
      servers.isFailingOver = false;
    },
  };
}
