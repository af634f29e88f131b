import type { ModulesContainer } from '@nestjs/core';
import type { AppJobs } from '../../jobs/app-jobs.js';
import type { LeaderElection } from '../../locks/engine/leader-election.js';
import type { AcquireOptions, LockEngine } from '../../locks/engine/lock-engine.js';
import type { LockStore } from '../../locks/engine/store/lock-store.interface.js';
import type { LockLocation } from '../../locks/options/connection/lock-location.js';
import type { EventPublisher } from '../events/event-publisher.js';

/** What the module passes to the lock service. The internal types do not appear in the published declarations. */
export interface RedisLockServiceInit {
  /** @internal */
  readonly engine: LockEngine;
  /** @internal */
  readonly leaders: LeaderElection;
  /** @internal */
  readonly jobs: AppJobs;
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
  /** @internal Called when `lead()` begins. Returns a function to call when it has ended. */
  readonly onLead?: (key: string) => (() => void) | undefined;
  /** @internal */
  readonly readLocation?: () => LockLocation;
  /** @internal */
  readonly templates?: TemplateRegistry;
  /** @internal */
  readonly keyChecker?: KeyChecker;
  /** @internal Called when Nest has created the app's providers. */
  readonly onInit?: () => void;
}

/** @internal The key templates that the module knows. */
export interface TemplateRegistry {
  /**
   * @param method - a `LockedMethod`. The service cannot import that type, because the decorator builds on the service.
   */
  addMethod(method: object): void;
}

/** @internal Logs a key that is probably a mistake. */
export interface KeyChecker {
  /** @param key - a valid key. */
  check(key: string): void;
}

/**
 * @internal What the rest of the package uses of a lock service, beside its public methods.
 *
 * An app may inject a mock as the service, which has no internals or makes up every property. Code that may meet one
 * has to check what it reads.
 */
export interface ServiceInternals extends RedisLockServiceInit {
  readonly isPassThrough: boolean;
  readonly shutdown: ServiceShutdown;
}

/** @internal */
export function createInternals(init: RedisLockServiceInit): ServiceInternals {
  return { ...init, isPassThrough: init.isPassThrough ?? false, shutdown: new ServiceShutdown(init) };
}

/** The references are weak, because some apps are dropped without being closed. */
const openEngines = new Set<WeakRef<LockEngine>>();

/**
 * Releases the locks of apps that have not shut down. Node runs listeners of `exit` after `process.exit()`, after an
 * uncaught exception, and in workers of `node:cluster` that have lost their primary.
 */
function onExit(): void {
  // All batches are written before the first wait, so the timeouts of several servers do not add up.
  const batches = [...openEngines].flatMap((engine) => engine.deref()?.shutdown.abandon() ?? []);
  for (const batch of batches) batch.waitUntilExecuted();
}

/**
 * @internal Shuts down all parts of one lock service: its leaders, jobs, engine, store and events. `Shutdown` describes
 * the steps. Their order matters, so `AppLifecycle` calls them, and they are not lifecycle hooks of Nest.
 */
class ServiceShutdown {
  readonly #parts: RedisLockServiceInit;
  readonly #engineRef: WeakRef<LockEngine>;
  #closed: Promise<void> | undefined;

  constructor(parts: RedisLockServiceInit) {
    this.#parts = parts;
    this.#engineRef = new WeakRef(parts.engine);

    if (openEngines.size === 0) process.on('exit', onExit);
    openEngines.add(this.#engineRef);
  }

  /** Signals leaders to finish, leaves further ticks of jobs to other replicas, and limits the waits of requests. */
  startDraining(): void {
    const { leaders, jobs, engine } = this.#parts;

    leaders.close();
    jobs.startDraining();
    engine.shutdown.startDraining();
  }

  /** Releases all locks, then closes the store. May be called more than once, and without the earlier steps. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    const { leaders, jobs, engine, store, events } = this.#parts;

    leaders.close();
    jobs.startDraining();
    await engine.shutdown.close();
    await jobs.runner.close();
    await store.close();
    events.complete();

    openEngines.delete(this.#engineRef);
    if (openEngines.size === 0) process.off('exit', onExit);
  }
}
