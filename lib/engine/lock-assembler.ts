import { LockLostError } from '../errors/lock-lost.error.js';
import { LockReentryError } from '../errors/lock-reentry.error.js';
import type { AcquireOptions, Keys } from './acquire-options.interface.js';
import type { Transaction } from './context/transaction.interface.js';
import type { Claim } from './lock/claim.js';
import { JoinedLock } from './lock/joined-lock.js';
import { LockHandle } from './lock/lock-handle.js';
import { WaitLimit } from './lock/turns.js';
import type { Clock } from './time/clock.js';
import type { TransactionKeeper } from './transaction-keeper.js';
import { unlessAborted } from './util/abort-listeners.js';

/** A call whose lock is more than its keys from the store. */
export interface AssemblyRequest {
  /** The keys as the caller wrote them. */
  readonly keys: Keys;
  /** The same keys in their canonical spelling. */
  readonly canonical: Keys;
  readonly options: AcquireOptions;
  readonly transactions: readonly Transaction[];
  /** The locks in the caller's async context that it may borrow from. */
  readonly own: readonly LockHandle[];
  /** The one of those that the caller shares with `reentry: 'share'`. */
  readonly reentered: LockHandle | undefined;
}

/**
 * Puts a call's lock together, if the store alone cannot grant it. Two rules decide what it consists of:
 *
 * - A call needs its keys as it wrote them, and in their canonical spelling. The canonical keys come first. So callers
 *   queue there however they spell a key, and never wait for each other in opposite orders.
 * - A key that the caller's outer calls or transactions hold is borrowed, because waiting for it would never end.
 */
export class LockAssembler {
  constructor(
    private readonly clock: Clock,
    private readonly keeper: TransactionKeeper,
    private readonly acquireInStore: (keys: Keys, options: AcquireOptions) => Promise<LockHandle>,
  ) {}

  acquire(request: AssemblyRequest): Promise<LockHandle> {
    return this.#acquire(request, new WaitLimit(this.clock, request.options.wait, request.options.signal));
  }

  async #acquire(request: AssemblyRequest, limit: WaitLimit): Promise<LockHandle> {
    const { canonical, options, transactions, own } = request;
    const unfollowed = unfollowedKeys(canonical, transactions, own);
    const endTurns =
      unfollowed.size === 0 ? undefined : await this.keeper.takeTurns(unfollowed, options.permits, limit);

    const joined = transactions.filter((transaction) => !this.#waitsForEnd(request, transaction));
    if (joined.length < transactions.length) {
      endTurns?.();
      return this.#acquire({ ...request, transactions: joined }, limit);
    }

    try {
      for (;;) {
        const lenders = this.#findLenders(request);
        const lock = await this.#tryAssemble(request, lenders, limit);
        if (lock === undefined && limit.leftMs === 0) throw limit.refusal(request.keys[0]);
        if (lock === undefined) continue;
        if (endTurns === undefined) return lock;

        const call = { outer: claimsAround(lock, own), isNewLock: lenders.size === 0, target: options.target };
        this.keeper.follow(lock, { ...call, transactions: [...unfollowed.keys()] }, endTurns);
        return lock;
      }
    } catch (error) {
      endTurns?.();
      throw error;
    }
  }

  /**
   * Work that nobody awaits passes `reentry: 'wait'`. It inherits the transaction in which it was started, but usually
   * writes outside it. So it has to see the commit, unless it gets that transaction as an argument.
   */
  #waitsForEnd({ canonical, options }: AssemblyRequest, transaction: Transaction): boolean {
    if (options.reentry !== 'wait' || options.transactions?.includes(transaction) === true) return false;
    return canonical.some((key) => this.keeper.isKeptBy(transaction, key));
  }

  /** Makes a lock that is already held last until these transactions have ended, if its work goes on to use them. */
  keepFor(lock: LockHandle, open: readonly Transaction[], own: readonly LockHandle[]): void {
    const transactions = [...unfollowedKeys(lock.heldKeys, open, [lock, ...own]).keys()];
    if (transactions.length === 0) return;

    this.keeper.follow(lock, { transactions, outer: claimsAround(lock, own), isNewLock: false });
  }

  /** Finds the innermost claim on each key that can be borrowed. Returns the keys for each of these claims. */
  #findLenders({ keys, canonical, options, transactions, own }: AssemblyRequest): Map<Claim, string[]> {
    const ownClaims = own.map(({ claim }) => claim);
    const lenders = new Map<Claim, string[]>();

    for (const key of new Set([...canonical, ...keys])) {
      const [lender] = ownClaims
        .flatMap((claim) => claimOn(key, claim) ?? [])
        .concat(this.keeper.lendersOf(key, transactions, ownClaims))
        .filter(({ canLend }) => canLend)
        .sort((one, other) => other.serial - one.serial);
      if (lender === undefined) continue;

      if (!lender.covers(options.permits)) {
        throw new LockReentryError(key, { holder: lender.lock.target, caller: options.target, cannotShare: true });
      }
      lenders.set(lender, [...(lenders.get(lender) ?? []), key]);
    }
    return lenders;
  }

  /** Resolves with `undefined` if one part was lost while the call waited for another, or for its turn. */
  async #tryAssemble(
    request: AssemblyRequest,
    lenders: ReadonlyMap<Claim, readonly string[]>,
    limit: WaitLimit,
  ): Promise<LockHandle | undefined> {
    const { keys, canonical, options, own, reentered } = request;
    const borrowed = new Set([...lenders.values()].flat());
    const missing = [canonical, keys.filter((key) => !canonical.includes(key))]
      .map((group) => group.filter((key) => !borrowed.has(key)))
      .filter((group): group is [string, ...string[]] => group.length > 0);

    // Only the handle that the caller gets can be forgotten.
    const origin = lenders.size + missing.length === 1 ? options.origin : undefined;
    const parts = [...lenders].map(([lender, lent]) => {
      return new LockHandle(lender.lock, { ...options, origin }, lender.lend(lent, options.permits));
    });
    // A lock that only a transaction keeps has no running call, so it begins anew for this one.
    const resumed = parts.filter(({ heldKeys }) => !own.some((lock) => heldKeys.some((key) => holds(lock, key))));

    try {
      for (const { claim } of parts) await claim.waitForTurn(limit);
      for (const part of resumed) await this.#resume(part, options, limit);
      for (const group of missing) {
        parts.push(await this.acquireInStore(group, { ...options, origin, wait: limit.leftMs }));
      }
    } catch (error) {
      releaseUnused(parts);
      if (error instanceof LockLostError && error !== options.signal?.reason) return undefined;
      throw error;
    }

    if (!parts.every(({ isHeld }) => isHeld)) {
      releaseUnused(parts);
      return undefined;
    }

    const lock = parts.length === 1 ? (parts[0] as LockHandle) : join(parts, options);
    const { lock: shared } = lock.claim;
    lock.applyMinHold(options.minHold);
    if (reentered !== undefined && missing.length === 0) return lock.describeAs(reentered);

    const fencingToken = shared.latestToken + (resumed.length > 0 ? 1 : 0);
    shared.raiseToken(fencingToken);
    return lock.describeAs({
      keys,
      fencingToken,
      waitedMs: limit.waitedMs,
      acquiredAt: Math.floor(this.clock.epoch()),
    });
  }

  async #resume({ claim, minHoldLeft }: LockHandle, options: AcquireOptions, limit: WaitLimit): Promise<void> {
    // The `minHold` of the previous call keeps out everybody, also its own transaction.
    if (minHoldLeft > limit.leftMs) throw limit.refusal(claim.keys[0] as string);
    if (minHoldLeft > 0) {
      const isOver = new Promise<void>((resolve) => this.clock.setTimer(minHoldLeft, resolve, 'process', 'steady'));
      await unlessAborted(limit.signal, isOver);
    }

    await claim.lock.restart(options);
  }
}

/** Joins locks into one, which then owns their handles. */
export function join(parts: readonly LockHandle[], options: Pick<AcquireOptions, 'release' | 'origin'>): LockHandle {
  const start = parts.some(({ isContinued }) => isContinued) ? 'continued' : 'acquired';
  const lock = new LockHandle(new JoinedLock(parts), options, start);
  lock.claim.transactions.push(...parts.flatMap(({ claim }) => claim.transactions));
  return lock;
}

/** Releases the parts of a lock under which no work has run. */
function releaseUnused(parts: readonly LockHandle[]): void {
  for (const part of parts) {
    if (part.claim.lender === undefined) part.cancelMinHold();
    void part.releaseAfterCall();
  }
}

/** The claim itself if it has the key, or else the nearest one that it borrows from. */
function claimOn(key: string, innermost: Claim): Claim | undefined {
  let claim: Claim | undefined = innermost;
  while (claim !== undefined && !claim.keys.includes(key)) claim = claim.lender;
  return claim;
}

/** The claims of the caller's outer calls that have a key in common with its lock. */
function claimsAround({ heldKeys }: LockHandle, own: readonly LockHandle[]): Claim[] {
  return own.filter((outer) => heldKeys.some((key) => outer.has(key))).map(({ claim }) => claim);
}

function holds({ claim }: LockHandle, key: string): boolean {
  return claimOn(key, claim) !== undefined;
}

/**
 * For each transaction, the keys that no outer call follows it with. An outer call has taken the transaction's turn at
 * its keys, and keeps them itself.
 */
function unfollowedKeys(
  keys: readonly string[],
  transactions: readonly Transaction[],
  own: readonly LockHandle[],
): Map<Transaction, readonly string[]> {
  const unfollowed = new Map<Transaction, readonly string[]>();

  for (const transaction of transactions) {
    const followers = own.filter(({ claim }) => claim.transactions.includes(transaction));
    const rest = keys.filter((key) => !followers.some(({ heldKeys }) => heldKeys.includes(key)));
    if (rest.length > 0) unfollowed.set(transaction, rest);
  }
  return unfollowed;
}
