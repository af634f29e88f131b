import { LockBackendError } from '../../api/errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../api/errors/lock-not-acquired.error.js';
import { unlessAborted } from '../../util/abort-listeners.js';
import { steadyNow } from '../../util/time/clock.js';
import { notableStall, Stopwatch } from '../../util/time/stopwatch.js';
import type { EngineContext } from './context/engine-context.interface.js';
import { HeldLock } from './holder/held-lock.js';
import type { HoldOptions } from './holder/hold-options.interface.js';
import type { HoldStart } from './holder/hold-timer.js';
import { join } from './holder/joined-lock.js';
import { LockHandle } from './holder/lock-handle.js';
import type { Lease } from './lease/lease.js';
import type { WaitRequest, WaitOptions } from './queue/wait-request.js';
import { withTimeout } from './store/deadline.js';
import { IGNORE_WAITERS } from './store/lock-store.interface.js';
import { backendError, StoreFailure } from './store/store-failure.js';

/**
 * After this many failed rounds of trying all keys at once, a caller acquires them one by one. Under normal load, an
 * earlier round succeeds. Under heavy load, the keys are never all free at the same moment.
 */
const MAX_OPTIMISTIC_ROUNDS = 5;

/** A caller with `wait: 0` tries all keys at once only this many times, because it has no time for more rounds. */
const MAX_OPTIMISTIC_ROUNDS_WITHOUT_WAIT = 2;

/**
 * How many fencing tokens each reserved key gets. Tokens are microsecond timestamps, issued for all keys at about the
 * same moment. So the ranges usually overlap, and all keys can share one token without an extra command.
 */
const TOKENS_PER_RESERVED_KEY = 128;

/** Queues a request for one key, and resolves once the key is acquired. */
type Enqueue = <T>(request: WaitRequest<T>) => Promise<T>;

/** A caller's request for several keys. Each round of attempts gets a new object. */
interface MultiKeyRequest {
  readonly keys: readonly [string, ...string[]];
  readonly options: WaitOptions & HoldOptions;
  /** The options for each key, whose lease must last during the wait for the others, even with `renew: false`. */
  readonly keyOptions: WaitOptions;
  /** When the call began, by `steadyNow()`. */
  readonly requestedAt: number;
  /** Measures the time since the call began, without event-loop stalls. */
  readonly stopwatch: Stopwatch;
  readonly isFirstRound: boolean;
  /** Why the previous round has failed. */
  readonly blocker: Blocker | undefined;
}

/** The key for which the next round has to wait. */
interface Blocker {
  readonly key: string;
  /** True if the caller had this key, and gave it up because Redis failed for another one. */
  readonly isReturning?: boolean;
  /** How much of `backendWait` remains after that Redis failure. */
  readonly backendWait?: number;
}

interface AcquiredKey {
  readonly lease: Lease;
  readonly fencingToken: number;
  /** The last fencing token reserved for this caller. The key's next holder gets a greater token. */
  readonly lastToken: number;
  /** By `Clock.now()`. */
  readonly heldAt: number;
}

/**
 * Acquires several keys as one lock: all of them or none. It works in rounds, and a round that fails releases every key
 * that it has got.
 *
 * The first rounds are optimistic. One command reserves all keys. If one is taken, the next round waits for that key,
 * and then reserves the others. So the caller holds nothing while it waits, and a failed round does not block other
 * callers. Keys on several servers cannot be reserved, so the caller tries them all in parallel instead.
 *
 * Later rounds acquire the keys in sorted order, and hold those that they have while they wait. All callers use the
 * same order, so they cannot deadlock.
 */
export class MultiKeyAcquirer {
  constructor(
    private readonly context: EngineContext,
    private readonly enqueue: Enqueue,
  ) {}

  /** Acquires all `keys`, which are sorted and distinct, or none. */
  async acquire(keys: MultiKeyRequest['keys'], options: MultiKeyRequest['options']): Promise<LockHandle> {
    const { clock, store } = this.context;
    const requestedAt = steadyNow(clock);
    const limitMs = store.isInstant === true ? Infinity : Math.max(options.wait, store.commandTimeout);
    const stopwatch = new Stopwatch(clock, limitMs);
    const optimisticRounds = options.wait === 0 ? MAX_OPTIMISTIC_ROUNDS_WITHOUT_WAIT : MAX_OPTIMISTIC_ROUNDS;

    const keyOptions = options.renew ? options : { ...options, renew: true };

    let blocker: Blocker | undefined;
    try {
      for (let round = 1; ; round += 1) {
        const request = { keys, options, keyOptions, requestedAt, stopwatch, isFirstRound: round === 1, blocker };
        const strategy = round <= optimisticRounds ? 'optimistic' : 'in order';
        const outcome = await this.#runRound(request, strategy);
        if (outcome instanceof LockHandle) return outcome;

        blocker = outcome;
      }
    } finally {
      stopwatch.stop();
    }
  }

  /** Resolves with the lock, or with the key for which the next round has to wait. */
  async #runRound(request: MultiKeyRequest, strategy: 'optimistic' | 'in order'): Promise<LockHandle | Blocker> {
    const acquired: AcquiredKey[] = [];

    try {
      const missing = await (strategy === 'optimistic'
        ? this.#acquireOptimistically(request, acquired)
        : this.#acquireInOrder(request, acquired, request.keys));
      if (missing !== undefined) return missing;

      // The lock uses the greatest of its keys' fencing tokens. The next holder of any key must get a greater one.
      const fencingToken = greatestToken(acquired);
      const behind = acquired.filter(({ lastToken }) => lastToken < fencingToken);
      const unraised = behind.length === 0 ? undefined : await this.#raiseTokens(request, behind, fencingToken);

      const heldAt = this.context.clock.now();
      const failed = unraised ?? acquired.find(({ lease }) => !lease.isHeldAt(heldAt));
      if (failed !== undefined) return this.#blockerAfterFailure(request, acquired, failed.lease.key);

      // `splice()` empties `acquired`, so the `finally` block does not release the leases that the lock now owns.
      return this.#createLock(request, acquired.splice(0), { fencingToken, heldAt });
    } finally {
      for (const { lease } of acquired) this.context.releaser.releaseInBackground(lease);
    }
  }

  /** Waits for each key in turn, and adds it to `acquired`. Resolves with `undefined`, meaning no key is missing. */
  async #acquireInOrder(
    request: MultiKeyRequest,
    acquired: AcquiredKey[],
    keys: readonly string[],
  ): Promise<undefined> {
    for (const key of keys) acquired.push(await this.#acquireKey(request, key, {}));
  }

  /** Tries to get all keys at once, and adds them to `acquired`. Resolves with a key that it could not get, if any. */
  async #acquireOptimistically(request: MultiKeyRequest, acquired: AcquiredKey[]): Promise<Blocker | undefined> {
    const { store, values, cleaner, maxWaiters } = this.context;
    const { wait, ttl } = request.options;
    const { blocker } = request;

    // 1. Wait for the key that the last round did not get.
    if (blocker !== undefined) {
      const { key, ...afterFailure } = blocker;
      const options = { ...request.keyOptions, ...afterFailure };
      acquired.push(await this.#acquireKey(request, key, { foundTaken: true, options }));
    }

    // 2. Reserve the other keys. If the command fails, the attempts of step 3 report why.
    const keys = request.keys.filter((key) => key !== blocker?.key);
    const value = values.next(request.options);
    const cancelReservation = (): undefined => {
      for (const key of keys) cleaner.remove({ key, value, ttl });
    };
    const reply = store.reserve?.(keys, value);
    const takenKey = reply && (await this.#withDeadline(request, reply).catch(cancelReservation));
    if (typeof takenKey === 'string') return { key: takenKey };

    // Without a reservation, competing callers could each get some of the keys, and all fail. Callers that cannot wait
    // would not retry. So they acquire the keys one by one in sorted order, which lets one caller get them all.
    const isReserved = takenKey === null;
    const cannotWait = wait === 0 || maxWaiters === 0;
    if (!isReserved && cannotWait) return this.#acquireInOrder(request, acquired, keys);

    // 3. Try each key once, in parallel.
    const mode = { triesOnce: true, value: isReserved ? value : undefined };
    const results = await Promise.allSettled(keys.map((key) => this.#acquireKey(request, key, mode)));
    for (const result of results) {
      if (result.status === 'fulfilled') acquired.push(result.value);
    }

    const failure = results.find((result) => result.status === 'rejected');
    if (failure === undefined) return undefined;
    if (isReserved) cancelReservation();

    // If `wait` is over, throw any error other than "taken" now. Another round would hide it behind a "taken" error.
    const error: unknown = failure.reason;
    const wasTaken = error instanceof LockNotAcquiredError;
    if (!wasTaken && steadyNow(this.context.clock) >= request.requestedAt + wait) throw error;

    const key = keys[results.indexOf(failure)] as string;
    return error instanceof LockBackendError ? this.#blockerAfterFailure(request, acquired, key) : { key };
  }

  /**
   * Chooses the key to wait for after Redis has failed for `failedKey`. The caller first returns to the queue in which
   * it waited before, so that the outage does not cost it its place. If the next round fails too, perhaps only the
   * server of `failedKey` is down, so the caller then waits for that key.
   */
  #blockerAfterFailure(
    { blocker, options }: MultiKeyRequest,
    acquired: readonly AcquiredKey[],
    failedKey: string,
  ): Blocker {
    const [awaited] = acquired;
    if (blocker === undefined || awaited === undefined) return { key: failedKey };

    const failingMs = this.context.clock.now() - awaited.heldAt;
    const backendWait = Math.max(0, (blocker.backendWait ?? options.backendWait) - failingMs);
    const mayReturn = blocker.isReturning !== true && backendWait > 0;
    return mayReturn ? { key: blocker.key, isReturning: true, backendWait } : { key: failedKey, backendWait };
  }

  /** Joins the queue for one key. If `mode.value` is set, claims the reservation that was made with that value. */
  #acquireKey(
    request: MultiKeyRequest,
    key: string,
    mode: Partial<Pick<WaitRequest, 'triesOnce' | 'foundTaken' | 'value' | 'options'>>,
  ): Promise<AcquiredKey> {
    const { options, keyOptions, requestedAt, stopwatch } = request;
    const isReserved = mode.value !== undefined;
    const tokens = isReserved ? TOKENS_PER_RESERVED_KEY : 1;
    const redeem: WaitRequest['redeem'] = (value) =>
      this.context.store.acquire({ key, value, ttl: options.ttl, tokens });

    return this.enqueue({
      key,
      options: mode.options ?? keyOptions,
      requestedAt,
      stopwatch,
      isRetry: this.#hasHadFirstTry(request),
      isTransferable: false,
      hold: (lease, fencingToken, heldAt) => ({ lease, fencingToken, lastToken: fencingToken + tokens - 1, heldAt }),
      redeem: isReserved ? redeem : undefined,
      // Performance: spreading `mode` would take longer than the rest of this object.
      triesOnce: mode.triesOnce,
      foundTaken: mode.foundTaken,
      value: mode.value,
    });
  }

  /**
   * True once the first round is over and `commandTimeout` has passed since the call began. Until then, the end of
   * `wait` does not cut commands short. Otherwise a short `wait` could fail where `wait: 0` succeeds.
   */
  #hasHadFirstTry({ stopwatch, isFirstRound }: MultiKeyRequest): boolean {
    return !isFirstRound && stopwatch.elapsedMs >= this.context.store.commandTimeout;
  }

  /** Settles like `reply`, but rejects on a command timeout, an abort, or (after the first try) the end of `wait`. */
  #withDeadline<T>(request: MultiKeyRequest, reply: Promise<T>): Promise<T> {
    const { wait, signal } = request.options;
    const { clock, store } = this.context;
    if (store.isInstant === true) return unlessAborted(signal, reply);

    const isLimitedByWait = wait !== 0 && this.#hasHadFirstTry(request);
    const timeLeft = isLimitedByWait ? Math.max(0, request.requestedAt + wait - steadyNow(clock)) : Infinity;
    return unlessAborted(signal, withTimeout(clock, Math.min(store.commandTimeout, timeLeft), reply));
  }

  /** Raises the keys' token counters to `minToken`. Resolves with a key for which that has failed. */
  async #raiseTokens(
    request: MultiKeyRequest,
    keys: readonly AcquiredKey[],
    minToken: number,
  ): Promise<AcquiredKey | undefined> {
    const areRaised = await Promise.all(keys.map(({ lease }) => this.#tryRaise(request, lease, minToken)));
    return keys[areRaised.indexOf(false)];
  }

  /** Resolves with whether the key's counter has reached `minToken`. Rejects if no time is left for another round. */
  async #tryRaise(request: MultiKeyRequest, lease: Lease, minToken: number): Promise<boolean> {
    const { clock, store } = this.context;
    const { key, value, ttl } = lease;
    try {
      const reply = store.renewQuantum({ key, value, ttl, tokens: 1, lookaheadMs: IGNORE_WAITERS, minToken });
      const outcome = await this.#withDeadline(request, reply);
      if (outcome.status !== 'kept') return false;

      // Redis may issue a token above `minToken`. Record it, or a reclaim after a failover would mistake it for a later
      // holder's token.
      lease.quantum.noteToken(outcome.fencingToken, clock.now());
      return true;
    } catch (failure) {
      const { requestedAt, options } = request;
      if (options.wait === 0 && failure instanceof StoreFailure) {
        throw backendError(`Could not acquire lock "${key}"`, failure, key);
      }

      const now = steadyNow(clock);
      if (options.wait > 0 && now >= requestedAt + options.wait) {
        const block = notableStall(request.stopwatch.blockedMs);
        throw new LockNotAcquiredError({
          key,
          waitedMs: Math.round(now - requestedAt),
          retryAfterMs: undefined,
          block,
        });
      }
      return false;
    }
  }

  #createLock(
    { keys, options, requestedAt }: MultiKeyRequest,
    acquired: readonly AcquiredKey[],
    { fencingToken, heldAt }: Pick<HoldStart, 'fencingToken' | 'heldAt'>,
  ): LockHandle {
    const { context } = this;
    const { ttl, minHold, label, target, release } = options;
    const partOptions = { ttl, minHold, label, target, release, isPart: true };
    const start = {
      fencingToken,
      requestedAt,
      heldAt,
      handOver: 'asked',
      isOneOfSeveral: true,
    } as const;

    const locks = acquired
      .toSorted((one, other) => (one.lease.key < other.lease.key ? -1 : 1))
      .map(({ lease, lastToken }) => {
        lease.quantum.noteToken(Math.max(lastToken, fencingToken), heldAt);
        return new HeldLock(context, lease, partOptions, start);
      });
    if (!options.renew) for (const lock of locks) lock.stopRenewal();

    const parts = locks.map((lock) => new LockHandle(lock, partOptions));
    const joined = join(parts, keys, options);
    if (options.isPart !== true) HeldLock.begin(locks, joined, options.maxHold);
    return joined;
  }
}

/** Returns the fencing token for a multi-key lock. It is greater than all earlier tokens of each of its keys. */
function greatestToken(acquired: readonly AcquiredKey[]): number {
  return Math.max(...acquired.map(({ fencingToken }) => fencingToken));
}
