import type { INestApplication, ModuleMetadata } from '@nestjs/common';
import type { RedisLockService } from 'nestjs-redis-lock';
import type { Pool } from 'pg';
import type { Reply, Run, Work } from './journal.js';

/** What a replica provides to the mocks that a recipe calls, such as its bank or its printer. */
export interface World {
  readonly db: Pool;
  readonly app: () => INestApplication;
  readonly locks: () => RedisLockService;
  /** Returns the number of the current request. Requests are numbered from 0 for each recipe. */
  readonly task: () => number;
  /**
   * Simulates work, and records it in the journal. It ends quickly, unless the spec has paused this replica. By
   * default, its ID is the current task, and its resource is the recipe's name. Rejects if `signal` aborts.
   */
  readonly work: (work?: Partial<Work>, signal?: AbortSignal) => Promise<void>;
  /** Like `work`, for BullMQ jobs. A shutdown would wait for them forever, so their pause ends soon after SIGTERM. */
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

/** One recipe to test under load. Without `route` and `call`, it gets no requests and starts its work itself. */
export interface Row {
  readonly name: string;
  /** The path of the recipe's page, relative to `docs`. */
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
