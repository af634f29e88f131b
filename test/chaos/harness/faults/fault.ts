import type { FaultProxy } from '../../../support/fault-proxy.js';
import type { RedisServer } from '../../../support/redis-server.js';
import type { TopologyName } from '../servers/start-topology.js';
import type { Topology } from '../servers/topology.js';

/** Longer than the leases that a fault is meant to end. */
export const LONG = 1_300;
/** Shorter than all leases. */
export const SHORT = 400;

/** What a fault can strike. */
export interface Place {
  readonly topology: Topology;
  /** The server that the fault strikes. */
  readonly server: RedisServer;
  /** Between the apps and this server. Only for faults with `needs: 'proxy'`. */
  readonly proxy?: FaultProxy;
  /** Blocks the event loop of an app for this long. Only for faults with `needs: 'block'`. */
  block?(ms: number): unknown;
  /** Changes the Redis user in the clients of the apps. Only for faults with `needs: 'login'`. */
  logIn?(user: string): void;
  /** Varies the length of a fault. The torture draws a factor for each strike. */
  scaled(ms: number): number;
}

/** What a fault may do to the locks on its servers. */
export interface Effects {
  /** How long the fault lasts in ms, before `scaled()`. */
  readonly lasts: number;
  /** When there are locks again although the fault goes on, in ms before `scaled()`. Default: only after its end. */
  readonly worksAfter?: number;
  /** Every call must succeed in spite of the fault. */
  readonly isHarmless?: boolean;
  /** Which keys vanish. Then there may be two holders, and a lock may be lost although Redis answers. */
  readonly losesData?: 'all' | 'some';
  /** A lock that was just acquired or renewed must outlive the fault. */
  readonly keepsLocks?: boolean;
  /** The event loop of the app is blocked. */
  readonly blocksProcess?: boolean;
  /** Nothing breaks, so apps have to look. They do that every 25 s, and in `test/chaos/faults` several times a second. */
  readonly isSilent?: boolean;
  /** Refuses callers however long they would wait. `all`: nobody may get a lock, because its holder could not keep it. */
  readonly refuses?: 'some' | 'all';
  /** The address leads to another server, while open connections stay on the old one. */
  readonly movesAddress?: boolean;
  /** Another server takes over. */
  readonly isTakenOver?: boolean;
}

/** Something that goes wrong for a while. Every test that has what the fault needs plays it. */
export interface Fault extends Effects {
  readonly name: string;
  /** The topologies on which it can happen. Default: all of them. */
  readonly on?: readonly TopologyName[];
  /** What the fault strikes, if not a server. `names`: those of the proxies, in this process. */
  readonly needs?: 'proxy' | 'names' | 'login' | 'block';
  /** If the server has replicas, one of them takes over: without the last writes, or with all data. */
  readonly takeover?: 'abrupt' | 'planned';
  /** Begins the fault. May return a function that ends it. */
  begin(place: Place): unknown;
}
