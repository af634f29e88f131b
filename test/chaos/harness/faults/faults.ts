import { TOPOLOGIES, type TopologyName } from '../servers/start-topology.js';
import type { Effects, Fault } from './fault.js';
import { OF_A_CLUSTER } from './of-a-cluster.js';
import { OF_PROCESSES } from './of-processes.js';
import { OF_THE_NETWORK } from './of-the-network.js';
import { OF_THE_SERVER } from './of-the-server.js';

const FAULTS: readonly Fault[] = [...OF_THE_NETWORK, ...OF_PROCESSES, ...OF_THE_SERVER, ...OF_A_CLUSTER];

/** The faults that can happen on this topology. */
export const faultsOn = (topology: TopologyName): Fault[] =>
  FAULTS.filter(({ on = TOPOLOGIES }) => on.includes(topology));

export function faultNamed(name: string): Fault {
  const fault = FAULTS.find((one) => one.name === name);
  if (fault === undefined) throw new Error(`No fault is named ${name}.`);
  return fault;
}

/** What the fault may do to locks on this topology. */
export function effectsOn(topology: TopologyName, fault: Fault): Effects {
  if (fault.needs !== undefined || topology === 'single') return fault;
  // On a quorum, the fault strikes one server, and the others still have every lock.
  if (topology === 'quorum') return { lasts: fault.lasts, isHarmless: true, keepsLocks: true };
  if (fault.takeover === undefined) return fault;

  // Sentinels leave a master writable after a planned failover, so it may grant locks that the new one never sees.
  const hasTwoMasters = topology === 'sentinel' && fault.takeover === 'planned';
  return { lasts: fault.lasts, isTakenOver: true, serverChanges: 1, ...(hasTwoMasters && { losesData: 'some' }) };
}
