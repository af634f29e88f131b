// The main guarantee: one second after a reachable Sentinel names a new master, the old master grants no more locks.
import type { Sentinel, Server } from './hosts.js';
import type { World } from './world.js';

export const FORMER_MASTER = 'a former master has granted a lock';

const MAX_AGE_MS = 1_000;

/** How long a process remembers a Sentinel's reply. Meanwhile, its choice of master may differ from a new process's. */
export const MEMORY_MS = 30_000;

/** Within this time, a process reconnects to a Sentinel that has come back. Its longest backoff is 1.25 s. */
const REDIAL_MS = 2_000;

/** Returns a Sentinel that should have made the process leave this server. The guarantee only holds with epochs. */
export function findWitness(world: World, process: string, server: Server): Sentinel | undefined {
  if (!world.showsEpochs) return undefined;

  const epoch = epochOf(world, process, server);
  return world.upSentinels.find((sentinel) => {
    const hasNamedSuccessor = sentinel.opinion.epoch > epoch;
    const knownFor = performance.now() - sentinel.switchedAt;
    return hasNamedSuccessor && knownFor > MAX_AGE_MS && isReachable(world, process, sentinel);
  });
}

/**
 * The epoch that a new master must exceed to replace this server. It only differs from `promotedIn` after all Sentinels
 * were replaced, because new Sentinels count epochs from 0. To a process that still remembers the old epochs, a new
 * Sentinel seems to have missed failovers, so the process must not follow it to another master.
 */
function epochOf({ sentinels }: World, process: string, server: Server): number {
  const remembered = sentinels
    .flatMap(({ told }) => told.get(process) ?? [])
    .filter(({ master, at }) => master === server && performance.now() - at <= MEMORY_MS + MAX_AGE_MS);
  return Math.max(server.promotedIn, ...remembered.map(({ epoch }) => epoch));
}

/** A process can find a Sentinel that its options list, or that has replied to it before. */
function isReachable({ listing }: World, process: string, { since, told }: Sentinel): boolean {
  const isKnown = listing === 'addresses' || listing === 'names' || told.has(process);
  return isKnown && performance.now() - since > REDIAL_MS;
}
