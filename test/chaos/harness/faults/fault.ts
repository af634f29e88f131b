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
  /** Scales a fault's duration. The torture test picks a random factor each time it injects a fault. */
  scaled(ms: number): number;
}

/** What a fault may do to the locks on its servers. */
export interface Effects {
  /** How long the fault lasts in ms, before `scaled()`. */
  readonly lasts: number;
  /** If set, locks must work again after this many ms (before `scaled()`), even though the fault is still active. */
  readonly worksAfter?: number;
  /** True if every call must succeed in spite of the fault. */
  readonly isHarmless?: boolean;
  /** Set if all or some keys are lost, and holders cannot reclaim them. A lock may then be lost, or have two holders. */
  readonly losesData?: 'all' | 'some';
  /** How often apps find a restarted or another server. Each time, new locks wait for its grace period. */
  readonly serverChanges?: number;
  /** Set if the new server lacks all writes, or those since `prepare()`. Holders have to reclaim their locks. */
  readonly losesWrites?: 'all' | 'latest';
  /** True if a lock that was just acquired or renewed must still be held after the fault. */
  readonly keepsLocks?: boolean;
  /** Whether the fault blocks the app's event loop. */
  readonly blocksProcess?: boolean;
  /** True if no connection breaks, so only the apps' check every 25 s detects the fault. Fault specs check sooner. */
  readonly isSilent?: boolean;
  /** Set if Redis refuses locks, so `backendWait` does not help. `all`: no call may succeed, as renewals would fail. */
  readonly refuses?: 'some' | 'all';
  /** Whether the server's address now leads to another server, while open connections stay on the old one. */
  readonly movesAddress?: boolean;
  /** Whether the fault causes a failover. */
  readonly isTakenOver?: boolean;
}

/** A fault that tests can inject. `needs` says what a test must provide for it, such as a proxy. */
export interface Fault extends Effects {
  readonly name: string;
  /** The topologies on which it can happen. Default: all of them. */
  readonly on?: readonly TopologyName[];
  /** What a test must provide to inject the fault. `names`: apps in this process that look up the proxies by DNS. */
  readonly needs?: 'proxy' | 'names' | 'login' | 'block';
  /** Set if the fault makes a replica take over, where there is one: after a failure (`abrupt`), or on request. */
  readonly takeover?: 'abrupt' | 'planned';
  /** Stops saving or replicating writes, some time before the fault begins. */
  prepare?(server: RedisServer): Promise<unknown>;
  /** Begins the fault. May return a function that ends it. */
  begin(place: Place): unknown;
}
