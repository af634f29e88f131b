import { LockBackendError } from '../errors/lock-backend.error.js';
import { LockLostError } from '../errors/lock-lost.error.js';
import { LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import { LockReentryError } from '../errors/lock-reentry.error.js';
import type { AcquireOptions, Keys } from './acquire-options.interface.js';
import type { Claim } from './lock/claim.js';
import { JoinedLock } from './lock/joined-lock.js';
import { LockHandle, type HandleOptions } from './lock/lock-handle.js';
import { WaitLimit } from './lock/turns.js';
import { EXCLUSIVE } from './store/permits.js';
import type { Clock } from './time/clock.js';
import type { CallTransactions } from './transactions/call-transactions.js';
import type { FollowedCall, TransactionKeeper } from './transactions/transaction-keeper.js';
import { cancelWith, unlessAborted } from './util/abort-listeners.js';
import { CancellationToken } from './util/cancellation-token.js';

/** Stops the wait of a call whose transaction has begun to keep one of its keys. No caller sees it. */
const KEPT = new Error('A transaction of this call keeps the key.');

/** How long a caller may hold the canonical spelling of a key while it waits for another spelling. */
const HOLD_AND_WAIT_MS = 1_000;

/** A call whose lock is more than its keys from the store. */
export interface AssemblyRequest extends FollowedCall {
  /** The keys as the caller wrote them. */
  readonly keys: Keys;
  /** Each spelling of those keys, from the canonical to the written one. */
  readonly spellings: readonly Keys[];
  readonly options: AcquireOptions;
  /** The claims of the caller's outer calls, which it may borrow from. */
  readonly outer: readonly Claim[];
}

/**
 * Puts a call's lock together, if the store alone cannot grant it. Two rules decide what it consists of:
 *
 * - A call needs its keys in each of their spellings. It waits for the canonical one first, so callers share one queue
 *   however they spell a key.
 * - A key that the caller's outer calls or transactions hold is borrowed, because waiting for it would never end.
 */
export class LockAssembler {
  constructor(
    private readonly clock: Clock,
    private readonly keeper: TransactionKeeper,
    private readonly acquireInStore: (keys: Keys, options: AcquireOptions) => Promise<LockHandle>,
  ) {}

  async acquire(request: AssemblyRequest): Promise<LockHandle> {
    const { keys, options } = request;
    const limit = new WaitLimit(this.clock, options.wait, options.signal);

    let parts = await this.#tryWithTransactions(request, limit);
    while (parts === undefined) parts = await this.#tryWithTransactions(request, limit);

    const lock = parts.length === 1 ? (parts[0] as LockHandle) : join(parts, options);
    if (request.transactions.all.length > 0) this.keeper.follow(lock.claims, request);
    lock.applyMinHold(options.minHold);
    return lock.describeAs({ keys, waitedMs: limit.waitedMs, acquiredAt: Math.floor(this.clock.epoch()) });
  }

  /** Like `#tryGetParts()`, but also stops waiting once the call can borrow a key from one of its transactions. */
  async #tryWithTransactions(request: AssemblyRequest, limit: WaitLimit): Promise<readonly LockHandle[] | undefined> {
    const { spellings } = request;
    const transactions = lendingTransactionsOf(request);
    const keys = [...new Set(spellings.flat())];
    const lenders = this.#findLenders(keys, { ...request, transactions });
    if (transactions.all.length === 0) return this.#tryGetParts(request, lenders, limit);

    const token = new CancellationToken(limit.signal?.hangUp);
    const stopWatching = this.keeper.watch(keys, transactions, () => token.cancel(KEPT));
    const getParts = () => this.#tryGetParts(request, lenders, limit.withSignal(token));
    try {
      return await (limit.signal === undefined ? getParts() : cancelWith(limit.signal, token, getParts));
    } catch (error) {
      if (error === KEPT) return undefined;
      throw error;
    } finally {
      stopWatching();
    }
  }

  /** Finds the innermost claim on each key that can be borrowed. Returns the keys for each of these claims. */
  #findLenders(keys: readonly string[], { options, transactions, outer }: AssemblyRequest): Map<Claim, string[]> {
    const lenders = new Map<Claim, string[]>();

    for (const key of keys) {
      const [lender] = outer
        .flatMap((claim) => claim.nearestOn(key) ?? [])
        .filter(({ canLend }) => canLend)
        .concat(this.keeper.lendersOf(key, transactions, outer))
        .sort((one, other) => other.serial - one.serial);
      if (lender === undefined) continue;

      if (!lender.covers(options.permits)) {
        throw new LockReentryError(key, { holder: lender.lock.target, caller: options.target, cannotShare: true });
      }
      lenders.getOrInsert(lender, []).push(key);
    }
    return lenders;
  }

  /** Resolves with `undefined` if one part was lost while the call waited for another, or for its turn. */
  async #tryGetParts(
    { spellings, options, outer }: AssemblyRequest,
    lenders: ReadonlyMap<Claim, readonly string[]>,
    limit: WaitLimit,
  ): Promise<readonly LockHandle[] | undefined> {
    const missing = groupsWithout(spellings, [...lenders.values()].flat());

    // Only the handle that the caller gets can be forgotten.
    const origin = lenders.size + missing.length === 1 ? options.origin : undefined;
    // All calls take their turns in one order, so they cannot deadlock.
    const borrowed = [...lenders]
      .sort(([one], [other]) => one.serial - other.serial)
      .map(([lender, lent]) => lender.lend(lent, options.permits, outer));
    const parts = borrowed.map((claim) => new LockHandle(claim.lock, { release: options.release, origin }, claim));
    const resumed: Claim[] = [];
    for (const claim of borrowed) {
      const holder = outer.find(
        ({ lock, keys, isCallOver }) =>
          lock === claim.lock && !isCallOver && claim.keys.some((key) => keys.includes(key)),
      );
      // The storage would reject the later writes of an outer call, if its inner call wrote with a greater token.
      if (holder !== undefined) claim.fencingToken = holder.fencingToken;
      else if (claim.lender?.wasKept === true) resumed.push(claim);
    }

    try {
      for (const claim of borrowed) await claim.waitForTurn(limit);
      for (const claim of resumed) await this.#waitForMinHold(claim, limit);
      if (missing.length > 0) {
        parts.push(...(await this.#acquireGroups(missing, { ...options, origin, signal: limit.signal }, limit)));
      }
      for (const claim of resumed) await resume(claim, options);
      const canBegin = parts.every(({ hasKeys }) => hasKeys) && !borrowed.some(({ lender }) => lender?.isAbandoned);
      if (canBegin) return parts;
    } catch (error) {
      const isPartLost = error instanceof LockLostError && error !== options.signal?.reason;
      if (!isPartLost) {
        releaseUnused(parts, borrowed.length);
        throw error;
      }
    }

    releaseUnused(parts, borrowed.length);
    if (borrowed.length === 0 && limit.leftMs === 0) throw limit.refusal(spellings.flat()[0] as string);
    return undefined;
  }

  /**
   * Acquires one group of keys after the other, which keeps callers in their order. But a later group may be taken by a
   * caller that needs the first one to finish, such as the bearer of a ticket. So the wait for it is short. If it
   * fails, the call waits for that group alone, and then tries the others once.
   */
  async #acquireGroups(groups: readonly Keys[], given: AcquireOptions, limit: WaitLimit): Promise<LockHandle[]> {
    // `maxHold` only begins with the work. A lease that is not renewed must not be used up by a wait either.
    const options = { ...given, maxHold: undefined };
    let awaited = groups[0] as Keys;

    for (;;) {
      const first = await this.acquireInStore(awaited, { ...options, wait: limit.leftMs });
      const parts = new Map([[awaited, first]]);
      const patience = awaited === groups[0] && options.renew ? HOLD_AND_WAIT_MS : 0;

      try {
        for (const group of groups.filter((each) => !parts.has(each))) {
          // A release would end a lock that was continued from a ticket.
          const wait = Math.min(limit.leftMs, first.isContinued ? Infinity : patience);
          awaited = group;
          parts.set(group, await this.acquireInStore(group, { ...options, wait, expectsRefusal: true }));
        }
        for (const { lock } of [...parts.values()].flatMap(({ claims }) => claims)) lock.startMaxHold(given.maxHold);
        return groups.map((group) => parts.get(group) as LockHandle);
      } catch (error) {
        releaseUnused([...parts.values()], 0);
        const isWorthWaiting = error instanceof LockNotAcquiredError || error instanceof LockBackendError;
        if (!isWorthWaiting || limit.leftMs === 0) throw error;
      }
    }
  }

  /** The `minHold` of a transaction's previous call keeps out everybody, also that transaction. */
  async #waitForMinHold({ lock, keys }: Claim, limit: WaitLimit): Promise<void> {
    const minHoldLeft = lock.isHeld ? lock.minHoldLeft : 0;
    if (minHoldLeft === 0) return;
    if (minHoldLeft > limit.leftMs) throw limit.refusal(keys[0] as string);

    const isOver = new Promise<void>((resolve) => this.clock.setTimer(minHoldLeft, resolve, 'process', 'steady'));
    await unlessAborted(limit.signal, isOver);
  }
}

/**
 * A listener, and other work that nobody awaits, inherits the transaction in which it was started, but usually writes
 * outside it. So it has to see the commit, unless it is given that transaction.
 */
function lendingTransactionsOf({ transactions, options: { reentry, isListener } }: AssemblyRequest): CallTransactions {
  const isDetached = reentry === 'wait' || (isListener === true && reentry !== 'share');
  return isDetached ? transactions.givenOnly : transactions;
}

/** A lock that only a transaction keeps begins anew for the call that borrows it. */
async function resume(claim: Claim, options: AcquireOptions): Promise<void> {
  const { lock } = claim;

  // The limits apply to the whole lock, so they must not end it for a call that runs beside this one.
  const isAlone = claim.permits === EXCLUSIVE && claim.keys.length === lock.keys.length;
  if (isAlone) await lock.setLimits(options);
  claim.raiseToken(lock.latestToken + 1);
}

/** Joins locks into one, which then owns their handles. Its fencing token is the greatest of theirs. */
export function join(parts: readonly LockHandle[], options: HandleOptions): LockHandle {
  const lock = new JoinedLock(parts);
  for (const claim of lock.claims) claim.raiseToken(lock.fencingToken);

  return new LockHandle(lock, options, parts.some(({ isContinued }) => isContinued) ? 'continued' : 'acquired');
}

/** The keys of each spelling that are neither among `known`, nor in an earlier spelling. */
function groupsWithout(spellings: readonly Keys[], known: readonly string[]): Keys[] {
  const seen = new Set(known);
  return spellings.flatMap((keys): Keys[] => {
    const [first, ...others] = keys.filter((key) => !seen.has(key));
    for (const key of keys) seen.add(key);
    return first === undefined ? [] : [[first, ...others]];
  });
}

/** Releases the parts of a lock under which no work has run. The borrowed ones come first. */
function releaseUnused(parts: readonly LockHandle[], borrowedCount: number): void {
  for (const part of parts.slice(borrowedCount)) part.cancelMinHold();
  for (const part of parts) void part.releaseAfterCall();
}
