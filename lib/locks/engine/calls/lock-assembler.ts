import { LockLostError } from '../../../api/errors/lock-lost.error.js';
import { explainManualHolder, LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import { LockReentryError } from '../../../api/errors/lock-reentry.error.js';
import { cancelWith, unlessAborted } from '../../../util/abort-listeners.js';
import { CancellationToken } from '../../../util/cancellation-token.js';
import type { Clock } from '../../../util/time/clock.js';
import { Claim } from '../holder/claim.js';
import { HeldLock } from '../holder/held-lock.js';
import { join } from '../holder/joined-lock.js';
import { LockHandle } from '../holder/lock-handle.js';
import { WaitLimit } from '../holder/wait-limit.js';
import { EXCLUSIVE } from '../store/permits.js';
import type { AcquireKeys, AcquireOptions, Keys } from './acquire-options.interface.js';
import { deadlockRefusal } from './refusal-details.js';
import { acquireSpellings, releaseUnused } from './spelling-acquirer.js';
import { groupsWithout } from './spellings.js';
import { isDetached, type CallTransactions } from './transactions/call-transactions.js';
import type { DeadlockDetector, KeyWait } from './transactions/deadlock-detector.js';
import type { FollowedCall, TransactionKeeper } from './transactions/transaction-keeper.js';

/**
 * Cancels a call's wait once its own transaction keeps one of its keys, so that the call can use the kept key instead.
 * This error never reaches the caller.
 */
const KEPT = new Error('A transaction of this call keeps the key.');

/**
 * Replaces `wait: Infinity` in deadlock detection. The victim is the call that would time out first, so a finite number
 * makes that the oldest of the unlimited calls.
 */
const ENDLESS_MS = 1e12;

/**
 * Cancels the wait of a deadlock's victim. It only becomes a `LockNotAcquiredError` afterwards, because
 * `acquireSpellings()` would retry after such an error.
 */
class Deadlocked extends Error {
  constructor(
    readonly key: string,
    readonly circle: ReadonlySet<string>,
  ) {
    super('A transaction of this call is the victim of a deadlock.');
  }
}

/**
 * A call that needs more than its own keys from the store: it has other spellings or transactions, or uses keys that
 * its outer calls hold.
 */
export interface AssemblyRequest extends FollowedCall {
  /** The keys as the caller wrote them. */
  readonly keys: Keys;
  /** Each spelling of those keys, from the canonical to the written one. */
  readonly spellings: readonly Keys[];
  readonly options: AcquireOptions;
  /** The locks of the caller's outer calls, the innermost first. The call may use the keys that they hold. */
  readonly outer: readonly LockHandle[];
}

/** A key that a call may use without acquiring it, because an outer call or a transaction holds it. */
interface Offer {
  readonly lender: Claim;
  /** Each outer call's right to use that key. */
  readonly outer: readonly Claim[];
}

interface Parts {
  readonly borrowed: readonly LockHandle[];
  readonly acquired: readonly LockHandle[];
}

/**
 * Puts a call's lock together, if acquiring its keys from the store is not enough. Two rules decide what the lock
 * consists of:
 *
 * - A call needs its keys in each of their spellings.
 * - A key that the caller's outer calls or transactions hold is *borrowed*: the call uses it without acquiring it.
 *   Waiting for such a key would never end.
 */
export class LockAssembler {
  constructor(
    private readonly clock: Clock,
    private readonly keeper: TransactionKeeper,
    private readonly deadlocks: DeadlockDetector,
    private readonly acquireKeys: AcquireKeys,
  ) {}

  async acquire(request: AssemblyRequest): Promise<LockHandle> {
    const { keys, options } = request;
    const limit = new WaitLimit(this.clock, options.wait, options.signal);

    let parts = await this.#tryWithTransactions(request, limit);
    while (parts === undefined) parts = await this.#tryWithTransactions(request, limit);

    const all = [...parts.borrowed, ...parts.acquired];
    const { release, origin } = options;
    const lock = all.length === 1 ? (all[0] as LockHandle) : join(all, keys, { release, origin });
    lock.describeAs({ keys, waitedMs: limit.waitedMs, acquiredAt: Math.floor(this.clock.epoch()) });
    if (options.isManual === true) lock.markAsManual();

    const acquired = parts.acquired.flatMap(({ locks }) => locks);
    if (acquired.length > 0) HeldLock.begin(acquired, lock, options.maxHold);
    if (request.transactions.all.length > 0) this.keeper.follow(lock, request);
    lock.applyMinHold(options.minHold);
    return lock;
  }

  /**
   * Like `#tryGetParts()`, but also stops waiting once the call can use a key that one of its transactions keeps, or if
   * the call is the victim of a deadlock.
   */
  async #tryWithTransactions(request: AssemblyRequest, limit: WaitLimit): Promise<Parts | undefined> {
    const transactions = lendingTransactionsOf(request);
    const keys = [...new Set(request.spellings.flat())];
    const offers = keys.flatMap((key) => this.#findOffer(key, request, transactions) ?? []);
    if (transactions.all.length === 0) return this.#tryGetParts(request, offers, limit);

    const token = new CancellationToken(limit.signal?.hangUp);
    const stopWatching = this.keeper.watch(keys, transactions, () => token.cancel(KEPT));
    const wait: KeyWait = {
      transactions,
      missingKeys: () => keys.filter((key) => !offers.some(({ lender }) => lender.key === key && lender.lock.isHeld)),
      timeoutAt: Math.round(this.clock.epoch() + Math.min(limit.leftMs, ENDLESS_MS)),
      onDeadlock: (key, circle) => token.cancel(new Deadlocked(key, circle)),
    };
    this.deadlocks.add(wait);

    const getParts = () => this.#tryGetParts(request, offers, limit.withSignal(token));
    try {
      return await (limit.signal === undefined ? getParts() : cancelWith(limit.signal, token, getParts));
    } catch (error) {
      if (error === KEPT) return undefined;
      throw error instanceof Deadlocked ? deadlockRefusal(limit.refusal(error.key), error.circle) : error;
    } finally {
      stopWatching();
      this.deadlocks.remove(wait);
    }
  }

  /** Finds the innermost outer call or transaction that holds the key and can lend it to this call. */
  #findOffer(key: string, request: AssemblyRequest, transactions: CallTransactions): Offer | undefined {
    const { permits, target } = request.options;
    const outer = request.outer.flatMap((lock) => lock.claimOn(key) ?? []);
    const [lender] = outer
      .filter(({ canLend }) => canLend)
      .concat(this.keeper.lendersOf(key, transactions, outer))
      .sort((one, other) => other.serial - one.serial);
    if (lender === undefined) return undefined;

    if (lender.covers(permits)) return { lender, outer };
    throw new LockReentryError(key, { holder: lender.lock.target, caller: target, cannotShare: true });
  }

  /** Resolves with `undefined` if one part was lost while the call waited for another, or for its turn. */
  async #tryGetParts(
    { spellings, options }: AssemblyRequest,
    offers: readonly Offer[],
    limit: WaitLimit,
  ): Promise<Parts | undefined> {
    const claims = offers.map(({ lender, outer }) => lender.lend(options.permits, outer));
    const missing = groupsWithout(
      spellings,
      claims.map(({ key }) => key),
    );
    // `origin` serves to report a lock that the app forgot to release. Only the handle that the caller gets needs it,
    // and that handle is a part only if the lock has just one.
    const origin = claims.length + missing.length === 1 ? options.origin : undefined;
    const partOptions = { ...options, origin, signal: limit.signal, calledAt: limit.since, isPart: true };

    const borrowed = claims.map((claim) => new LockHandle(claim.lock, partOptions, claim));
    const resumed = claims.filter(({ isResumed }) => isResumed);
    let acquired: readonly LockHandle[] = [];
    const giveBack = (): void => {
      releaseUnused(acquired);
      for (const part of borrowed) void part.releaseAfterCall();
    };

    try {
      if (claims.length > 0) await waitForTurn(claims, limit);
      for (const claim of resumed) await this.#waitForMinHold(claim, limit);
      if (missing.length > 0) acquired = await acquireSpellings(missing, partOptions, limit, this.acquireKeys);
      if (resumed.length > 0) await resume(resumed, options);

      const hasAll = [...borrowed, ...acquired].every(({ hasKeys }) => hasKeys);
      if (hasAll && !offers.some(({ lender }) => lender.isAbandoned)) return { borrowed, acquired };
    } catch (error) {
      const isPartLost = error instanceof LockLostError && error !== options.signal?.reason;
      if (!isPartLost) {
        giveBack();
        throw error;
      }
    }

    giveBack();
    if (claims.length === 0 && limit.leftMs === 0) throw limit.refusal(spellings.flat()[0] as string);
    return undefined;
  }

  /**
   * Waits until the `minHold` of the transaction's previous call on this key is over. `minHold` applies to all callers,
   * even to later calls in the same transaction.
   */
  async #waitForMinHold({ lock, key }: Claim, limit: WaitLimit): Promise<void> {
    const minHoldLeft = lock.isHeld ? lock.minHoldLeft : 0;
    if (minHoldLeft === 0) return;
    if (minHoldLeft > limit.leftMs) throw limit.refusal(key);

    const isOver = new Promise<void>((resolve) => this.clock.setTimer(minHoldLeft, resolve, 'process', 'steady'));
    await unlessAborted(limit.signal, isOver);
  }
}

/**
 * Returns the transactions whose kept keys the call may use. A listener, or other work that nobody awaits, inherits the
 * transaction in which it was started, but usually writes outside it. So such work has to wait for the commit, unless
 * the transaction was passed to it explicitly.
 */
function lendingTransactionsOf({ transactions, options }: AssemblyRequest): CallTransactions {
  return isDetached(options) ? transactions.givenOnly : transactions;
}

async function waitForTurn(claims: readonly Claim[], limit: WaitLimit): Promise<void> {
  try {
    await Claim.waitForTurn(claims, limit);
  } catch (error) {
    const isRefusal = error instanceof LockNotAcquiredError && error !== limit.signal?.reason;
    const awaited = isRefusal ? claims.find(({ key }) => key === error.key) : undefined;
    if (awaited?.lock.isHeldManually === true) explainManualHolder(error);
    throw error;
  }
}

/**
 * For locks that only a transaction was still keeping: gives the call that now uses them its own time limits and a new
 * fencing token, as if it had just acquired the locks.
 */
async function resume(claims: readonly Claim[], options: AcquireOptions): Promise<void> {
  // Only a call that uses a key exclusively sets limits. The limits apply to the whole lock, so they could end it for
  // another call that shares it.
  const alone = claims.filter(({ permits }) => permits === EXCLUSIVE).map(({ lock }) => lock);
  await HeldLock.setLimits(alone, options);

  for (const claim of claims) claim.raiseToken(claim.lock.latestToken + 1);
}
