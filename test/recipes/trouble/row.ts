import type { INestApplication, ModuleMetadata } from '@nestjs/common';
import type { RedisLockService } from 'nestjs-redis-lock';
import type { Pool } from 'pg';
import type { Reply, Run, Work } from './journal.js';

/** What a replica gives to a row's stand-ins, such as its bank or its printer. */
export interface World {
  readonly db: Pool;
  readonly app: () => INestApplication;
  readonly locks: () => RedisLockService;
  /** The number of the current request. Each row counts its requests from 0. */
  readonly task: () => number;
  /**
   * Takes a moment, or for as long as the spec pauses this replica, and records that in the journal. By default, the ID
   * is the current task, and the whole row has one resource. Rejects if `signal` aborts.
   */
  readonly work: (work?: Partial<Work>, signal?: AbortSignal) => Promise<void>;
  /** Work in a BullMQ job. A shutdown waits for it without a limit, so its pause also ends soon after SIGTERM. */
  readonly queueWork: World['work'];
}

/** The runs and replies that one row has recorded during one kind of trouble. */
export interface History {
  readonly runs: readonly Run[];
  readonly replies: readonly Reply[];
  readonly db: Pool;
  readonly queueUrl: string;
  /** Whether replicas had to exit before their work was done. */
  readonly outlastsGrace: boolean;
}

/** Returns a line for each violation. */
export type Check = (history: History) => string[] | Promise<string[]>;

export interface RouteCall {
  readonly path: string;
  readonly headers?: Record<string, string>;
  readonly body?: object;
}

/** A recipe under load. A row without `route` and `call` starts its own work. */
export interface Row {
  readonly name: string;
  /** Relative to `docs`. */
  readonly page: string;
  /** SQL that runs before the replicas start. */
  readonly tables?: string;
  /** The recipe's classes, and the stand-ins for what they call. */
  readonly module: (world: World) => ModuleMetadata;
  /** Returns the HTTP request that a client sends for this task. For a recipe that is a controller. */
  readonly route?: (task: number) => RouteCall;
  /** Calls the recipe for this task, inside an HTTP request. For a recipe that is a provider. */
  readonly call?: (task: number, world: World) => Promise<unknown>;
  /** Whether the row has finished its background work, such as queued jobs. */
  readonly isIdle?: (history: History) => boolean | Promise<boolean>;
  readonly checks: readonly Check[];
}
