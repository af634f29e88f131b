import type { ModulesContainer } from '@nestjs/core';
import type { LeaderElection } from './engine/leader-election.js';
import type { AcquireOptions, LockEngine } from './engine/lock-engine.js';
import type { LockStore } from './engine/store/lock-store.interface.js';
import type { EventPublisher } from './events/event-publisher.js';
import type { JobRunner } from './jobs/job-runner.js';

/** What the module passes to the lock service. The internal types do not appear in the published declarations. */
export interface RedisLockServiceInit {
  /** @internal */
  readonly engine: LockEngine;
  /** @internal */
  readonly leaders: LeaderElection;
  /** @internal */
  readonly jobs: JobRunner;
  /** @internal */
  readonly events: EventPublisher;
  /** @internal */
  readonly store: LockStore;
  /** @internal */
  readonly defaults: AcquireOptions;
  /** Whether methods under `@WithLock()` run without a lock, for unit tests. */
  readonly isPassThrough?: boolean;
  /** @internal The modules of the app. */
  readonly modules?: ModulesContainer | undefined;
  /** @internal Called when `lead()` begins. Returns what to call when it has ended. */
  readonly onLead?: (key: string) => (() => void) | undefined;
}

/** The engines that are not closed. The references are weak, because some apps are dropped without being closed. */
const open = new Set<WeakRef<LockEngine>>();

/**
 * Releases the locks of apps that have not shut down. Node runs listeners of `exit` after `process.exit()`, after an
 * uncaught exception, and in workers of `node:cluster` that have lost their primary.
 */
function onExit(): void {
  for (const engine of open) engine.deref()?.shutdown.abandon();
}

/** @internal How a lock service ends, in the order of these methods. Not hooks of Nest, because their order matters. */
export class ServiceShutdown {
  readonly #init: RedisLockServiceInit;
  readonly #engine: WeakRef<LockEngine>;
  #finished: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  constructor(init: RedisLockServiceInit) {
    this.#init = init;
    this.#engine = new WeakRef(init.engine);
    if (open.size === 0) process.on('exit', onExit);
    open.add(this.#engine);
  }

  /**
   * The app begins to shut down: asks the functions of `lead()` to finish, and leaves further ticks of jobs to other replicas. Others still get locks, but requests no longer
   * wait for one.
   */
  begin(): void {
    this.#init.leaders.close();
    this.#init.jobs.close();
    this.#init.engine.shutdown.startDraining();
  }

  /** The app closes its servers: resolves when the holders of this moment have finished. */
  finish(): Promise<void> {
    return (this.#finished ??= this.#init.engine.shutdown.drainCurrentHolders());
  }

  /** Resolves when `work` of the app has ended, or when holders have no time left. */
  finishWork(work: Promise<unknown>): Promise<void> {
    return this.#init.engine.shutdown.drainWork(work);
  }

  /** Resolves when nobody holds a lock, or when holders have no time left. */
  finishAll(): Promise<void> {
    return this.#init.engine.shutdown.drainAllHolders();
  }

  /** Closes the connection after all locks are released. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#init.leaders.close();
    this.#init.jobs.close();
    await this.#init.engine.shutdown.close();
    await this.#init.store.close();
    this.#init.events.complete();
    open.delete(this.#engine);
    if (open.size === 0) process.off('exit', onExit);
  }
}
