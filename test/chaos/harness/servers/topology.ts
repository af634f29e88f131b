import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import type { RedisServer } from '../../../support/redis-server.js';

/** Maps the `host:port` that a server reports to the address at which apps actually reach that server. */
export type NatMap = Record<string, { host: string; port: number }>;

/** The servers of one topology. They end with this process at the latest. */
export interface Topology {
  readonly nodes: readonly RedisServer[];
  /** The module's `connection` option. It is plain data, so it can be sent to other processes. */
  readonly connection: NonNullable<RedisLockModuleOptions['connection']>;
  /** The running masters, or all running servers of a quorum. */
  masters(): Promise<RedisServer[]>;
  /** The servers that store this Redis key, which includes its prefix. */
  ownersOf(stored: string): Promise<RedisServer[]>;
  /** Requests a planned failover from this master to a replica. Missing on topologies without replicas. */
  replace?(master: RedisServer): Promise<void>;
  /** Waits until another server has taken over from `master`. Missing on topologies without replicas. */
  untilPromoted?(master: RedisServer): Promise<RedisServer>;
  /** Waits until the servers have recovered, so that the next fault may happen. */
  untilSettled(): Promise<void>;
}
