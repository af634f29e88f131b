import { WaitGroup } from '../../../util/wait-group.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { Lease } from '../lease/lease.js';
import { AttemptTimer } from './attempt-timer.js';
import type { QueueContext } from './attempt.js';
import { Backlogs } from './backlogs.js';
import { KeyCoordinator, type KeyActivityListener } from './key-coordinator.js';
import type { QueueListener } from './queue-listener.interface.js';
import type { WaitRequest } from './wait-request.js';
import { WakeUps, type WakeUpKind, type WakeUpTarget } from './wake-ups.js';

/** Idle coordinators are evicted only beyond this number. Keeping all would fill the memory with single-use keys. */
const IDLE_EVICTION_THRESHOLD = 16;

/** The coordinators of all keys. Callers often come back for the same key, so idle ones are kept for a while. */
export class KeyRegistry implements KeyActivityListener, WakeUpTarget {
  readonly #backlogs: Backlogs;
  readonly #context: QueueContext;
  #coordinators = new Map<string, KeyCoordinator>();
  /** Counts the keys that have callers, plus the multi-key acquisitions in progress. */
  readonly #active = new WaitGroup();
  readonly #multiKeyAcquisitions = new Set<Promise<unknown>>();

  constructor(context: EngineContext, queueListener: QueueListener) {
    this.#context = {
      ...context,
      wakeUps: new WakeUps(context, this),
      queueListener,
      attemptTimer: new AttemptTimer(context),
      firstTryTimer: new AttemptTimer(context),
    };
    this.#backlogs = new Backlogs(context.clock, queueListener);
  }

  get wakeUps(): WakeUps {
    return this.#context.wakeUps;
  }

  /** The coordinators of the keys that have callers. */
  get active(): readonly KeyCoordinator[] {
    return [...this.#coordinators.values()].filter(({ isActive }) => isActive);
  }

  get leases(): readonly Lease[] {
    return this.active.flatMap(({ leases }) => leases);
  }

  /** The results that callers are still waiting for. */
  get acquisitions(): readonly Promise<unknown>[] {
    return [...this.active.flatMap(({ acquisitions }) => acquisitions), ...this.#multiKeyAcquisitions];
  }

  get isIdle(): boolean {
    return this.#active.count === 0;
  }

  acquire<T>(request: WaitRequest<T>): Promise<T> {
    const { key } = request;
    let coordinator = this.#coordinators.get(key);
    if (coordinator === undefined) {
      coordinator = new KeyCoordinator(key, this.#context, this);
      this.#coordinators.set(key, coordinator);
    }

    const acquiring = coordinator.acquire(request);
    if (request.options.listener !== undefined && coordinator.isActive) this.#backlogs.watch(key, coordinator);
    return acquiring;
  }

  /** Counts a multi-key acquisition as a caller, also while it is in no queue. */
  track<T>(acquiring: Promise<T>): Promise<T> {
    this.onKeyActive();
    this.#multiKeyAcquisitions.add(acquiring);
    return acquiring.finally(() => {
      this.#multiKeyAcquisitions.delete(acquiring);
      this.onKeyIdle();
    });
  }

  /** Resolves when no caller holds a key or waits for one. */
  whenIdle(): Promise<void> {
    return this.#active.wait();
  }

  waiterCount(key: string): number {
    return this.#find(key)?.waiterCount ?? 0;
  }

  mayBeQueuedFor(key: string): boolean {
    return this.#find(key)?.mayBeQueued ?? false;
  }

  leasesOf(key: string): readonly Lease[] {
    return this.#find(key)?.leases ?? [];
  }

  wake(key: string, kind: WakeUpKind): void {
    this.#find(key)?.wake(kind);
  }

  wakeAll(): void {
    for (const coordinator of this.active) coordinator.wake();
  }

  onKeyActive(): void {
    this.#active.add();
  }

  onKeyIdle(): void {
    this.#active.done();
    if (this.#active.count === 0) this.#backlogs.clear();

    // Evicting only when most coordinators are idle keeps the cost per key constant.
    const idle = this.#coordinators.size - this.#active.count;
    if (idle > IDLE_EVICTION_THRESHOLD && idle > this.#active.count) this.#evictIdle();
  }

  #find(key: string): KeyCoordinator | undefined {
    const coordinator = this.#coordinators.get(key);
    return coordinator?.isActive === true ? coordinator : undefined;
  }

  /**
   * Performance: this makes a new map instead of deleting entries. A map that shrinks leaves a chain of its former
   * tables, which keeps the evicted coordinators in memory until the next full collection. With 20 callers on different
   * keys, V8 then moves 13 times as many bytes to its old space.
   */
  #evictIdle(): void {
    const kept = new Map<string, KeyCoordinator>();
    for (const [key, coordinator] of this.#coordinators) {
      if (coordinator.isActive) kept.set(key, coordinator);
    }
    this.#coordinators = kept;
  }
}
