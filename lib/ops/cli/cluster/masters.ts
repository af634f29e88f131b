import { quoted } from '../../../api/errors/print-value.js';
import type { ClusterEndpoint } from '../../../locks/stores/connection/endpoint.js';
import { ClusterClientFactory } from '../../../locks/stores/redis/cluster/cluster-client-factory.js';
import { SlotMap } from '../../../locks/stores/redis/cluster/slot-map.js';
import { NO_LOCK, type KeySpace } from '../../../locks/stores/redis/redis-keys.js';
import { isRejection, Probe, type ProbedServer } from '../probe.js';
import { lockSlotsOf } from './lock-slots.js';

export const TUNNEL_ADVICE =
  'If you use a tunnel, run the command inside the Cluster network instead: ' +
  'it needs the addresses that the nodes announce.';

/** The masters of a Cluster that may have locks with one prefix. */
export interface Masters {
  readonly map: SlotMap;
  readonly space: KeySpace;
  /** In the order of their addresses. */
  readonly masters: readonly Master[];
  /** Says how many slots have no master. Undefined if each has one. */
  readonly gap: string | undefined;
}

interface Master extends Pick<ProbedServer, 'clients'> {
  readonly address: string;
  /** A key in one of its slots. */
  readonly key: string;
}

/** Rejects with a `StoreFailure` if the Cluster does not name its masters. */
export async function findMasters(endpoint: ClusterEndpoint, prefix: string): Promise<Masters> {
  const nodes = new ClusterClientFactory(endpoint);
  const space = { clientPrefix: nodes.options.keyPrefix, prefix };
  const map = new SlotMap(nodes, space);
  await map.refresh();

  const { slots, keyIn } = lockSlotsOf(space);
  const slotByMaster = new Map(slots.map((slot) => [map.masterOf(slot), slot]));
  const masters = [...slotByMaster]
    .flatMap(([address, slot]) =>
      address === undefined ? [] : { address, clients: nodes.clientsAt(address), key: keyIn(slot) },
    )
    .sort((one, other) => (one.address < other.address ? -1 : 1));

  const uncovered = slots.filter((slot) => map.masterOf(slot) === undefined).length;
  const gap = uncovered === 0 ? undefined : `the Cluster has no master for ${uncovered} of its slots`;
  return { map, space, masters, gap };
}

/**
 * Rejects unless each slot has a master that replies and serves it. A scan alone does not show that: it skips slots
 * without a master, it may end at `--limit`, and a master that is cut off from the others still replies to it.
 */
export async function requireAllMasters(endpoint: ClusterEndpoint, prefix: string): Promise<void> {
  const { space, masters, gap } = await findMasters(endpoint, prefix);
  if (gap !== undefined) throw new Error(gap);

  const failures: { readonly address: string; readonly failure: Error }[] = [];
  await Promise.all(
    masters.map(({ address, clients, key }) =>
      new Probe({ clients, space, key: NO_LOCK })
        .runEmptyScript([key])
        .catch((failure: unknown) => failures.push({ address, failure: failure as Error })),
    ),
  );

  // While one master has failed, the others reply CLUSTERDOWN. The operator needs the address of that one.
  const unreachable = failures.filter(({ failure }) => !isRejection(failure));
  const down = failures.filter(({ failure }) => failure.message.includes('CLUSTERDOWN'));
  const reasons = (unreachable.length > 0 ? unreachable : down).map(
    ({ address, failure }) => `the Cluster master ${address} cannot be used: ${quoted(failure)}`,
  );
  const advice = unreachable.length > 0 ? `. Check that each master is running. ${TUNNEL_ADVICE}` : '';
  if (reasons.length > 0) throw new Error(reasons.join('; ') + advice);
}
