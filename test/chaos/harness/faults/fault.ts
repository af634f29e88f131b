import type { FaultProxy } from '../../../support/fault-proxy.js';
import type { RedisServer } from '../../../support/redis-server.js';
import type { TopologyName } from '../servers/start-topology.js';
import type { Topology } from '../servers/topology.js';

/** The duration of a long fault in ms. Short leases expire during it. */
export const LONG = 1_300;
/** The duration of a short fault in ms. It is meant to be shorter than a lease. */
export const SHORT = 400;

/** What a fault can strike. */
export interface Place {
  readonly topology: Topology;
  /** The server that the fault strikes. */
  readonly server: RedisServer;
  /** The proxy between the apps and this server. Only for faults with `needs: 'proxy'`. */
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
  /** How soon locks must work again while the fault goes on, in ms before `scaled()`. Default: only after its end. */
  readonly worksAfter?: number;
  /** Every call must succeed in spite of the fault. */
  readonly isHarmless?: boolean;
  /** Which keys vanish. Then there may be two holders, and a lock may be lost although Redis answers. */
  readonly losesData?: 'all' | 'some';
  /** A lock that was just acquired or renewed must outlive the fault. */
  readonly keepsLocks?: boolean;
  /** The event loop of the app is blocked. */
  readonly blocksProcess?: boolean;
  /** No connection breaks, so apps only notice the fault in a check every 25 s. `test/chaos/faults` speeds that up. */
  readonly isSilent?: boolean;
  /** Callers are rejected whatever their `backendWait`. `all`: nobody may get a lock, as it could not be renewed. */
  readonly refuses?: 'some' | 'all';
  /** The address leads to another server, while open connections stay on the old one. */
  readonly movesAddress?: boolean;
  /** Another server takes over. */
  readonly isTakenOver?: boolean;
}

/** Something that goes wrong for a while. Each test injects all faults whose `needs` it can provide. */
export interface Fault extends Effects {
  readonly name: string;
  /** The topologies on which it can happen. Default: all of them. */
  readonly on?: readonly TopologyName[];
  /** What the fault strikes, if not a server. `names` means this process's DNS lookups for the proxies. */
  readonly needs?: 'proxy' | 'names' | 'login' | 'block';
  /** If the server has replicas, one takes over: possibly without the last writes (`abrupt`), or with all data. */
  readonly takeover?: 'abrupt' | 'planned';
  /** Begins the fault. May return a function that ends it. */
  begin(place: Place): unknown;
}
