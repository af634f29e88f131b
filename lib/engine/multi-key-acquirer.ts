import { unlessAborted } from './util/abort-listeners.js';
import { LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import type { EngineContext } from './context/engine-context.interface.js';
import type { Lease } from './lease/lease.js';
import type { HeldLease, HeldLeases } from './lease/lease.interface.js';
import { HeldLock } from './lock/held-lock.js';
import type { HoldOptions } from './lock/hold-options.interface.js';
import { LockHandle } from './lock/lock-handle.js';
import type { WaitRequest, WaitOptions } from './queue/wait-request.js';
import { backendError, StoreFailure } from './store/store-failure.js';
import { steadyNow } from './time/clock.js';
import { withTimeout } from './store/deadline.js';

/**
 * After this many failed attempts, a caller takes the keys in order, and holds those that it has. Under heavy load, the
 * keys are never free at the same moment. Under normal load, an earlier attempt succeeds.
 */
const TIMES_IN_VAIN = 5;

/**
 * How many fencing tokens a reserved key gets. They last for as many microseconds, so they include the tokens of the
 * other keys, which Redis gives out at the same moment.
 */
const TOKENS_AT_ONCE = 128;

/** One of the keys that a caller takes. */
interface Taken {
  readonly lease: Lease;
  /** The fencing token of the caller. */
  readonly token: number;
  /** The next holder gets a greater one. */
  readonly last: number;
}

/** Waits for the key of the request. */
export type Join = <T>(request: WaitRequest<T>) => Promise<T>;

/** What a caller wants, and when it asked. */
interface Wish {
  readonly keys: readonly [string, ...string[]];
  readonly terms: WaitOptions & HoldOptions;
  readonly requestedAt: number;
  readonly isFirstRound: boolean;
}

/**
 * Locks on several keys: all or none. The caller reserves all keys at once. If one is taken, it waits for that one, and
 * then reserves the others. So it holds nothing while it waits, and an attempt in vain keeps nobody from a free key.
 *
 * Keys on several servers cannot be reserved. Then it tries them all. A caller with `wait: 0` or `maxWaiters: 0` cannot
 * wait for a key, so it takes them in order, one after the other: of several such callers that collide, one gets all its
 * keys.
 */
export class MultiKeyAcquirer {
  constructor(
    private readonly context: EngineContext,
    private readonly join: Join,
  ) {}

  /** Acquires all `keys`, which are sorted and distinct, or none. */
  async acquire(keys: Wish['keys'], terms: Wish['terms']): Promise<LockHandle> {
    const requestedAt = steadyNow(this.context.clock);
    let end: LockHandle | string | undefined;
    // A caller with `wait: 0` has no time to wait for one key after the other.
    const most = terms.wait === 0 ? 2 : TIMES_IN_VAIN;
    for (let attempt = 1; !(end instanceof LockHandle); attempt += 1) {
      end = await this.#try({ keys, terms, requestedAt, isFirstRound: attempt === 1 }, attempt > most, end);
    }
    return end;
  }

  /** Resolves with the lock, or with the key for which the next attempt has to wait. */
  async #try(wish: Wish, inOrder: boolean, blocked: string | undefined): Promise<LockHandle | string> {
    const taken: Taken[] = [];
    try {
      const other = inOrder ? await this.#takeInOrder(wish, taken) : await this.#tryAll(wish, taken, blocked);
      // The lock keeps what it has got.
      return other ?? (await this.#raiseFences(wish, taken)) ?? this.#hold(wish, taken.splice(0));
    } finally {
      for (const { lease } of taken) this.context.releaser.releaseInBackground(lease);
    }
  }

  /**
   * Takes one key after the other, and holds those that it has. All callers do so in the same order, so two of them never
   * wait for each other.
   */
  async #takeInOrder(wish: Wish, taken: Taken[], keys = wish.keys as readonly string[]): Promise<undefined> {
    for (const key of keys) taken.push(await this.#take(wish, key, {}));
  }

  /** Waits for the key that was taken, then takes the others if they are free. Resolves with one that is not. */
  async #tryAll(wish: Wish, taken: Taken[], blocked: string | undefined): Promise<string | undefined> {
    const { store, values, cleaner, maxWaiters } = this.context;
    const { wait, ttl } = wish.terms;
    if (blocked !== undefined) taken.push(await this.#take(wish, blocked, { foundTaken: true }));
    const others = wish.keys.filter((key) => key !== blocked);
    const value = values.next(wish.terms);
    const free = (): undefined => void others.forEach((key) => cleaner.remove({ key, value, ttl }));
    const reserving = store.reserve?.(others, value);
    // If this fails, the questions for each key say why.
    const other = reserving && (await this.#inTime(wish, reserving).catch(free));
    if (typeof other === 'string') return other;
    const cannotWait = wait === 0 || maxWaiters === 0;
    if (other === undefined && cannotWait) return this.#takeInOrder(wish, taken, others);
    const how = { triesOnce: true, value: other === null ? value : undefined };
    const tries = await Promise.allSettled(others.map(async (key) => this.#take(wish, key, how)));
    for (const end of tries) if (end.status === 'fulfilled') taken.push(end.value);
    const failed = tries.findIndex(({ status }) => status === 'rejected');
    if (failed === -1) return undefined;
    if (other === null) free();
    const reason: unknown = (tries[failed] as PromiseRejectedResult).reason;
    // A later attempt could only say that the key was taken.
    if (!(reason instanceof LockNotAcquiredError) && steadyNow(this.context.clock) >= wish.requestedAt + wait) {
      throw reason;
    }
    return others[failed];
  }

  /** `value`: for which the key is reserved. */
  #take(wish: Wish, key: string, how: Pick<WaitRequest, 'triesOnce' | 'foundTaken' | 'value'>): Promise<Taken> {
    const { terms, requestedAt } = wish;
    const isRetry = this.#hasHadFirstTry(wish);
    const tokens = how.value === undefined ? 1 : TOKENS_AT_ONCE;
    const hold = (lease: Lease, token: number): Taken => ({ lease, token, last: token + tokens - 1 });
    const acquire: WaitRequest['redeem'] = (value) =>
      this.context.store.acquire({ key, value, ttl: terms.ttl, tokens });
    const redeem = how.value === undefined ? undefined : acquire;
    // Renewed while the caller waits for the other keys, even if it does not want renewal later.
    return this.join({
      key,
      options: { ...terms, renew: true },
      requestedAt,
      isRetry,
      isTransferable: false,
      hold,
      redeem,
      ...how,
    });
  }

  /**
   * Until a caller has had its first try, commands get their full time, even beyond `wait`. Otherwise a short `wait` would
   * do worse than `wait: 0`. That try may take several rounds, if they are quick.
   */
  #hasHadFirstTry({ requestedAt, isFirstRound }: Wish): boolean {
    const { clock, store } = this.context;
    return !isFirstRound && steadyNow(clock) - requestedAt >= store.commandTimeout;
  }

  /** Settles like `work`, or rejects when a command or the caller has no time left, or its signal aborts. */
  #inTime<T>(wish: Wish, work: Promise<T>): Promise<T> {
    const { wait, signal } = wish.terms;
    const { clock, store } = this.context;
    if (store.isInstant === true) return unlessAborted(signal, work);

    const left =
      wait === 0 || !this.#hasHadFirstTry(wish) ? Infinity : Math.max(0, wish.requestedAt + wait - steadyNow(clock));
    return unlessAborted(signal, withTimeout(clock, Math.min(store.commandTimeout, left), work));
  }

  /**
   * Makes the next fencing token of each key exceed that of the lock. Resolves with a key for which that failed, or that
   * was lost meanwhile. Then a caller that has more time tries again.
   */
  async #raiseFences(wish: Wish, taken: readonly Taken[]): Promise<string | undefined> {
    const { clock, store } = this.context;
    const { wait } = wish.terms;
    const minToken = greatestToken(taken);
    const raise = async ({ lease: { key, value, ttl }, last }: Taken): Promise<boolean> => {
      if (last >= minToken) return true;
      try {
        const raising = store.renewQuantum({ key, value, ttl, tokens: 1, lookaheadMs: -1, minToken });
        return (await this.#inTime(wish, raising)).status === 'kept';
      } catch (failure) {
        if (wait === 0 && failure instanceof StoreFailure) {
          throw backendError(`Could not acquire lock "${key}"`, failure, key);
        }
        const now = steadyNow(clock);
        if (wait > 0 && now >= wish.requestedAt + wait) {
          throw new LockNotAcquiredError({
            key,
            waitedMs: Math.round(now - wish.requestedAt),
            retryAfterMs: undefined,
          });
        }
        return false;
      }
    };
    const areRaised = await Promise.all(taken.map(raise));
    return taken.find(({ lease }, index) => areRaised[index] !== true || !lease.isHeld)?.lease.key;
  }

  #hold({ terms, requestedAt }: Wish, taken: readonly Taken[]): LockHandle {
    const { context } = this;
    const leases = taken.map(({ lease }) => lease).sort((one, other) => (one.key < other.key ? -1 : 1));
    const fencingToken = greatestToken(taken);
    const start = { fencingToken, requestedAt, heldAt: context.clock.now(), handOver: 'asked' } as const;
    const held = new HeldLock(context, leases as readonly HeldLease[] as HeldLeases, terms, start);
    if (!terms.renew) for (const lease of leases) lease.stopRenewalFor(held);
    return new LockHandle(held, terms);
  }
}

/** The fencing token of the lock: greater than all earlier ones of each key. */
function greatestToken(taken: readonly Taken[]): number {
  return Math.max(...taken.map(({ token }) => token));
}
