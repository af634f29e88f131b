import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import type { RedisNode } from './redis-node.js';

/** For apps that reach the servers at other addresses than those that the servers report. */
export type NatMap = Record<string, { host: string; port: number }>;

/** The servers of one topology. They end with this process at the latest. */
export interface Topology {
  readonly nodes: readonly RedisNode[];
  /** For the option `connection` of the module. It is plain data, so it can be sent to other processes. */
  readonly connection: NonNullable<RedisLockModuleOptions['connection']>;
  /** The running masters, or all running servers of a quorum. */
  masters(): Promise<RedisNode[]>;
  /** The servers that store this key of Redis. */
  ownersOf(stored: string): Promise<RedisNode[]>;
  /** Lets a replica take over from this master without losing data. Only if there are replicas. */
  replace?(master: RedisNode): Promise<void>;
  /** Waits until another server has taken over from `master`. Only if there are replicas. */
  untilPromoted?(master: RedisNode): Promise<RedisNode>;
  /** Waits until the servers have recovered, so that the next fault may happen. */
  untilSettled(): Promise<void>;
}
