import { MARKER, STORED_PREFIX } from '../keys.mjs';
import { useClient } from './use-client.mjs';

const MAJORITY = 2;

/** When the quarantine in this marker ends. `NaN` if the server has no marker. */
const opensAt = (marker) => Number(/ opens (\d+)/.exec(marker)?.[1]);

/** Three independent servers. A majority decides who has a lock. */
export async function openQuorum({ topology, clients, keys }) {
  const stored = keys.map((key) => STORED_PREFIX + key);
  /** Reads the keys on each server that grants locks. Skips servers that are quarantined after a data loss. */
  const ask = async (names) => {
    const running = topology.nodes.filter(({ state }) => state === 'running');
    const asked = running.map((node) => clients.of(node).mget(MARKER, ...names));
    const answers = await Promise.all(asked.map((answer) => answer.catch(() => [])));
    return answers.filter(([marker]) => opensAt(marker) <= Date.now()).map(([, ...values]) => values);
  };

  return {
    isQuorum: true,
    /** A lock is free if a majority of the nodes could grant it. Otherwise it counts as held by one caller. */
    async read() {
      const values = await ask(stored);
      const absentAt = (index) => values.filter((list) => list[index] === null).length;
      return keys.map((_, index) => (absentAt(index) >= MAJORITY ? null : 'a holder'));
    },
    /** Whether all servers grant locks. Only then may a fault strike one of them. */
    isReadyForFault: async () => (await ask([])).length === topology.nodes.length,
    isQuarantined: async (node) => opensAt(await clients.of(node).get(MARKER)) > Date.now(),
    everywhere: (action) => Promise.all(topology.nodes.map(({ url }) => useClient(url, action))),
    async use(action) {
      for (const { url } of topology.nodes) await useClient(url, action);
    },
  };
}
