/**
 * The lock algorithm. It depends on neither Nest nor Redis: it reaches the outside through a `LockStore` and a `Clock`,
 * so the simulation runs this very code.
 *
 * A lock is a lease: a key in the store that holds a value of this process and expires after `ttl`, unless the process
 * renews it.
 *
 * ## Guarantees
 *
 * - While the store keeps its data, a key has one holder at a time, or as many as their permits allow. If a restart or
 *   a failover loses that data, holders that reconnect in time reclaim their leases (recovery/recovery.ts).
 * - A holder counts its lease from when the command was sent, on its own clock and with a margin for drift. So it
 *   considers the lock lost before the store can give the key to another caller. Clocks may show different times, but
 *   have to run at about the same rate.
 * - A process that freezes cannot stop its work in time, so a lease alone does not protect a resource. Each holder gets
 *   a greater fencing token than the one before it, with which the resource can reject late writes.
 * - The engine never fails open. If the store is unavailable or refuses commands, callers wait or get an error.
 * - A lost or late wake-up only costs time. It never makes a lock unsafe.
 *
 * docs/guarantees.md has the exact promises and their limits.
 *
 * ## Parts
 *
 * Calls go down from the owner, and events come up through listeners.
 *
 *     Calls → LockEngine → KeyRegistry → KeyCoordinator → WaiterQueue → Waiter
 *                               ↓              ├────────→ Acquirer
 *                            WakeUps           └────────→ Lease
 *
 * - scope/     which locks the running code holds
 * - holder/    what a holder sees
 * - queue/     who is next
 * - context/   what all parts share
 * - lease/     what the process has in the store
 * - store/     the contract of a store, and the removal of values that a failed command may have left
 *
 * A first reader can skip these folders:
 *
 * - calls/     what a call needs, given its spellings, outer calls and transactions
 * - recovery/  what the process does after a reconnect, a restart or a failover
 * - stuck/     the alarms for locks that may be stuck, and for listeners that fall behind
 *
 * ## Reading order
 *
 * 1. `#acquireKeys()` below turns a call into a request for one key.
 * 2. queue/key-coordinator.ts queues the request, and decides what happens next.
 * 3. queue/acquirer.ts gets the key from the store, whose contract is in store/lock-store.interface.ts.
 * 4. lease/lease.ts renews the key, and notices its loss.
 * 5. holder/held-lock.ts is the lock of one holder, up to its release.
 *
 * multi-key-acquirer.ts, leader-election.ts and shutdown.ts build on these.
 */
import { noteInterrupted } from '../../api/errors/interrupted-work.js';
import { LockClosedError } from '../../api/errors/lock-closed.error.js';
import type { LockInfo } from '../../api/interfaces/lock-info.interface.js';
import type { Lock } from '../../api/interfaces/lock.interface.js';
import { steadyNow } from '../../util/time/clock.js';
import type { AcquireOptions, Keys } from './calls/acquire-options.interface.js';
import { Calls, type CallRules } from './calls/calls.js';
import type { EngineContext } from './context/engine-context.interface.js';
import { guarded, type LockLog } from './context/lock-log.interface.js';
import { NO_MONITOR, type LockMonitor } from './context/lock-monitor.interface.js';
import type { LockHandle } from './holder/lock-handle.js';
import { LockRequest, TicketRequest } from './holder/lock-request.js';
import { passThroughLock } from './holder/pass-through-lock.js';
import { readTicket } from './holder/ticket.js';
import { LeaseReleaser } from './lease/lease-releaser.js';
import { ValueGenerator } from './lease/value-generator.js';
import { LockInspector, type ListQuery } from './lock-inspector.js';
import { MultiKeyAcquirer } from './multi-key-acquirer.js';
import { KeyRegistry } from './queue/key-registry.js';
import type { WaitRequest } from './queue/wait-request.js';
import type { WakeUps } from './queue/wake-ups.js';
import { Recovery } from './recovery/recovery.js';
import { awaitHolding } from './scope/async-scope.js';
import { Shutdown } from './shutdown.js';
import { Cleaner } from './store/cleaner.js';
import { withBackendError } from './store/deadline.js';
import { StuckAlarm } from './stuck/stuck-alarm.js';

export type { AcquireOptions };

export interface EngineInit
  extends CallRules, Pick<EngineContext, 'store' | 'clock' | 'random' | 'maxWaiters' | 'quantum'> {
  readonly log: LockLog;
  /** Receives lock events for metrics and traces. Default: no monitoring. */
  readonly monitor?: LockMonitor;
  /** How long holders may take to finish during a shutdown, in ms. Default: 0. */
  readonly shutdownGrace?: number;
}

/** Health indicators other than whether Redis responds. */
export interface EngineHealth {
  readonly wakeUps: WakeUps['state'];
  /** True if the subscription for wake-up messages should be open by now, but is not. */
  readonly lacksWakeUps: boolean;
  /** How late the most overdue lease renewal is, in ms and as a fraction of that lease's `ttl`. */
  readonly renewalLag: { readonly ms: number; readonly ofTtl: number };
}

/** Acquires and tracks the locks of one module in one process. */
export class LockEngine {
  readonly shutdown: Shutdown;
  readonly inspector: LockInspector;
  readonly calls: Calls;
  readonly recovery: Recovery;
  readonly #context: EngineContext;
  readonly #registry: KeyRegistry;
  readonly #multiKeyAcquirer: MultiKeyAcquirer;

  constructor(init: EngineInit) {
    const { store, clock, random, maxWaiters, quantum, log, monitor = NO_MONITOR, shutdownGrace = 0 } = init;
    const cleaner = new Cleaner(store, clock);
    const safeLog = guarded(log, monitor);
    const recovery = new Recovery({ store, clock, cleaner, log: safeLog });
    const context: EngineContext = {
      engineId: this,
      store,
      clock,
      random,
      maxWaiters,
      quantum,
      values: new ValueGenerator(),
      cleaner,
      releaser: new LeaseReleaser(cleaner, clock, recovery),
      recovery,
      log: safeLog,
      monitor,
    };
    const stuckAlarm = new StuckAlarm(context);
    const registry = new KeyRegistry(context, stuckAlarm);

    this.recovery = recovery;
    this.#context = context;
    this.#registry = registry;
    this.#multiKeyAcquirer = new MultiKeyAcquirer(context, (request) => this.#enqueue(request));
    this.calls = new Calls(context, init, (keys, options) => this.#acquireKeys(keys, options));
    this.inspector = new LockInspector(store, (key) => registry.waiterCount(key));
    this.shutdown = new Shutdown(context, registry, { recovery, stuckAlarm }, shutdownGrace);

    recovery.start(registry);
  }

  // Acquiring

  /** Acquires all `keys`, which are sorted and distinct, or none. */
  acquire(keys: Keys, options: AcquireOptions): Promise<LockHandle> {
    return this.calls.acquire(keys, options);
  }

  #acquireKeys(keys: Keys, options: AcquireOptions): Promise<LockHandle> {
    // During a shutdown, a multi-key call takes the single-key path below, where `#enqueue()` rejects it.
    if (keys.length > 1 && !this.shutdown.isClosing) {
      return this.#registry.track(this.#multiKeyAcquirer.acquire(keys, options));
    }

    const key = keys[0];
    const requestedAt = steadyNow(this.#context.clock);
    const ticket = options.ticket === undefined ? undefined : readTicket(options.ticket);
    if (ticket === undefined) return this.#enqueue(new LockRequest(this.#context, key, options, requestedAt));

    return this.#enqueue(new TicketRequest(this.#context, { ...ticket, key }, options, requestedAt));
  }

  #enqueue<T>(request: WaitRequest<T>): Promise<T> {
    if (this.shutdown.isClosing) return Promise.reject(new LockClosedError(request.key));

    return this.#registry.acquire(request);
  }

  // Holding

  /**
   * Runs `body` in the async context of the lock, then releases the lock. A failed release does not replace the result
   * or error of `body`.
   */
  async hold<T>(acquired: LockHandle | Promise<LockHandle>, body: (lock: Lock) => T | PromiseLike<T>): Promise<T> {
    const lock = await acquired;

    try {
      return await awaitHolding(lock, body);
    } catch (error) {
      noteInterrupted(error);
      throw error;
    } finally {
      const releasing = lock.releaseAfterCall();
      if (releasing !== undefined) await releasing;
    }
  }

  /** The innermost lock that the running code holds, on `key` or on any key. */
  current(key?: string): LockHandle | undefined {
    return this.calls.current(key);
  }

  /** Returns a fake lock that never blocks other callers, for tests that do not care about locking. */
  passThroughLock(key: string): LockHandle {
    return passThroughLock(this.#context, key);
  }

  // For operators

  get health(): EngineHealth {
    const { leases, wakeUps } = this.#registry;
    const now = this.#context.clock.now();

    let renewalLag = { ms: 0, ofTtl: 0 };
    for (const lease of leases) {
      const ms = lease.renewalLagAt(now);
      const ofTtl = ms / lease.ttl;
      if (ofTtl > renewalLag.ofTtl) renewalLag = { ms, ofTtl };
    }

    return { wakeUps: wakeUps.state, lacksWakeUps: wakeUps.isMissing, renewalLag };
  }

  /** The keys for which callers of this process wait. */
  waitedKeys(): string[] {
    return this.#registry.active.filter(({ waiterCount }) => waiterCount > 0).map(({ key }) => key);
  }

  /** Whether the lock's `waiting` and `waitingProcesses` cover all callers that wait for it. */
  knowsAllWaitersOf({ key, holders, isReleased }: LockInfo): boolean {
    // Redis does not see two kinds of waiter in this key's queue: those behind a holder in their own process, and those
    // that are queued for the key's canonical spelling, which is acquired first.
    const isHeldElsewhere = !isReleased && holders.some(({ owner }) => !this.isOwn(owner));
    if (isHeldElsewhere || this.calls.otherSpellingsOf(key).length > 0) return false;

    return !this.#registry.leasesOf(key).some((lease) => lease.holders.some(({ hidesWaiters }) => hidesWaiters));
  }

  /** Whether this process may have an entry in the key's queue. Callers behind a local holder wait without one. */
  mayBeQueuedFor(key: string): boolean {
    return this.#registry.mayBeQueuedFor(key);
  }

  /** @throws {LockBackendError} when a quorum cannot grant locks, because servers have lost their data. */
  async checkQuarantine(): Promise<void> {
    const checked = this.#context.store.checkQuarantine?.();
    if (checked !== undefined) await withBackendError(checked, 'use the quorum');
  }

  /** @throws {LockBackendError} if the store has found Redis unreachable or refusing locks, and that is still so. */
  async checkGrants(): Promise<void> {
    const checked = this.#context.store.checkGrants?.();
    if (checked !== undefined) await withBackendError(checked, 'acquire locks');
  }

  inspect(key: string): Promise<LockInfo | null> {
    return this.inspector.inspect(key);
  }

  list(query: ListQuery): AsyncIterable<LockInfo> {
    return { [Symbol.asyncIterator]: () => this.inspector.list(query) };
  }

  /** True if this engine generated the owner token. */
  isOwn(owner: string): boolean {
    return this.#context.values.isOwn(owner);
  }

  /** Frees a key that only `minHold` keeps taken, never a key that has a holder. Resolves with whether it freed it. */
  async tryEndMinHold(key: string): Promise<boolean> {
    const { store } = this.#context;
    const stored = await this.inspector.read(key);
    if (stored === null || !this.inspector.infoOf(key, stored).isReleased) return false;

    // If a caller acquires the key after `inspect()`, it keeps the key, because the store compares the value first.
    return withBackendError(store.forceRelease(key, stored.value), `release lock "${key}"`, key);
  }

  /**
   * Removes the key, whoever holds it. Resolves with whether it was held.
   *
   * @param logRelease - replaces the usual line in the log.
   * @param value - if given, a key with another value stays as it is, and counts as not held.
   */
  async forceRelease(
    key: string,
    logRelease = (): void => this.#context.log.forceReleased(key),
    value?: string,
  ): Promise<boolean> {
    const { store } = this.#context;
    // List the leases before sending the command, so that a lease acquired right after it is not marked as lost.
    const leases = this.#registry.leases.filter((lease) => lease.key === key);

    const onForceReleased = this.recovery.prepareForceRelease(key);
    const wasHeld = await withBackendError(store.forceRelease(key, value), `release lock "${key}"`, key);
    if (!wasHeld && value !== undefined) return false;

    if (wasHeld) logRelease();
    onForceReleased();

    for (const lease of leases) lease.markLost({ reason: 'forced' });
    return wasHeld;
  }
}
