import { LockLostError } from '../errors/lock-lost.error.js';
import { LockReentryError } from '../errors/lock-reentry.error.js';
import type { AcquireOptions, Keys } from './acquire-options.interface.js';
import type { Transaction } from './context/transaction.interface.js';
import type { Claim } from './lock/claim.js';
import { JoinedLock } from './lock/joined-lock.js';
import { LockHandle, type HandleOptions } from './lock/lock-handle.js';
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
  /** The claims of the caller's outer calls, which it may borrow from. */
  readonly outer: readonly Claim[];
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

  async acquire(given: AssemblyRequest): Promise<LockHandle> {
    const { options } = given;
    const limit = new WaitLimit(this.clock, options.wait, options.signal);

    for (let request = given; ; request = this.#update(request)) {
      const lock = await this.#tryAcquire(request, limit);
      if (lock !== undefined) return lock;
      if (limit.leftMs === 0 && this.#isCurrent(request)) throw limit.refusal(given.keys[0]);
    }
  }

  /** Leaves out the outer calls that have lost their locks, and the transactions whose end the call has to await. */
  #update(request: AssemblyRequest): AssemblyRequest {
    const outer = request.outer.filter(({ canLend }) => canLend);
    const transactions = request.transactions.filter((transaction) => !this.#awaitsEnd(request, transaction));
    return { ...request, outer, transactions };
  }

  #isCurrent(request: AssemblyRequest): boolean {
    const { outer, transactions } = this.#update(request);
    return outer.length === request.outer.length && transactions.length === request.transactions.length;
  }

  /**
   * Work that nobody awaits passes `reentry: 'wait'`. It inherits the transaction in which it was started, but usually
   * writes outside it. So it has to see the commit, unless it gets that transaction as an argument.
   */
  #awaitsEnd({ canonical, options }: AssemblyRequest, transaction: Transaction): boolean {
    if (options.reentry !== 'wait' || options.transactions?.includes(transaction) === true) return false;
    return canonical.some((key) => this.keeper.isKeptBy(transaction, key));
  }

  /** Resolves with `undefined` if something that the call relied on has changed while it waited. */
  async #tryAcquire(request: AssemblyRequest, limit: WaitLimit): Promise<LockHandle | undefined> {
    const { keys, canonical, options, transactions, outer } = request;
    const allKeys = [...new Set([...canonical, ...keys])];

    // 1. Take turns with the other calls in the same transactions.
    const call = this.keeper.callOf(allKeys, transactions, outer);
    if (call !== undefined) await call.takeTurns(options.permits, limit);

    // 2. Borrow or acquire each key.
    let parts: readonly LockHandle[] | undefined;
    try {
      if (!this.#isCurrent(request)) return undefined;
      parts = await this.#tryGetParts(request, this.#findLenders(allKeys, request), limit);
    } finally {
      if (parts === undefined) call?.endTurns();
    }
    if (parts === undefined) return undefined;

    // 3. Hand them to the caller as one lock.
    const lock = parts.length === 1 ? (parts[0] as LockHandle) : join(parts, options);
    call?.follow(lock.claims, options);
    lock.applyMinHold(options.minHold);
    return lock.describeAs({ keys, waitedMs: limit.waitedMs, acquiredAt: Math.floor(this.clock.epoch()) });
  }

  /** Finds the innermost claim on each key that can be borrowed. Returns the keys for each of these claims. */
  #findLenders(keys: readonly string[], { options, transactions, outer }: AssemblyRequest): Map<Claim, string[]> {
    const lenders = new Map<Claim, string[]>();

    for (const key of keys) {
      const [lender] = outer
        .flatMap((claim) => claim.nearestOn(key) ?? [])
        .concat(this.keeper.lendersOf(key, transactions, outer))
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
  async #tryGetParts(
    { keys, canonical, options, outer }: AssemblyRequest,
    lenders: ReadonlyMap<Claim, readonly string[]>,
    limit: WaitLimit,
  ): Promise<readonly LockHandle[] | undefined> {
    const lentKeys = new Set([...lenders.values()].flat());
    const missing = [canonical, keys.filter((key) => !canonical.includes(key))]
      .map((group) => group.filter((key) => !lentKeys.has(key)))
      .filter((group): group is [string, ...string[]] => group.length > 0);

    // Only the handle that the caller gets can be forgotten.
    const origin = lenders.size + missing.length === 1 ? options.origin : undefined;
    const borrowed = [...lenders].map(([lender, lent]) => lender.lend(lent, options.permits));
    const parts = borrowed.map((claim) => new LockHandle(claim.lock, { release: options.release, origin }, claim));
    const isOfOuterCall = (key: string): boolean => outer.some((claim) => claim.nearestOn(key) !== undefined);

    try {
      for (const claim of borrowed) await claim.waitForTurn(limit);
      for (const claim of borrowed) if (!claim.keys.some(isOfOuterCall)) await this.#resume(claim, options, limit);
      for (const group of missing) {
        parts.push(await this.acquireInStore(group, { ...options, origin, wait: limit.leftMs }));
      }
      if (parts.every(({ isHeld }) => isHeld)) return parts;
    } catch (error) {
      const isPartLost = error instanceof LockLostError && error !== options.signal?.reason;
      if (!isPartLost) {
        releaseUnused(parts, borrowed.length);
        throw error;
      }
    }

    releaseUnused(parts, borrowed.length);
    return undefined;
  }

  /** A lock that only a transaction keeps has no running call, so it begins anew for the call that borrows it. */
  async #resume(claim: Claim, options: AcquireOptions, limit: WaitLimit): Promise<void> {
    const { lock } = claim;
    const minHoldLeft = lock.isHeld ? lock.minHoldLeft : 0;

    // The `minHold` of the previous call keeps out everybody, also its own transaction.
    if (minHoldLeft > limit.leftMs) throw limit.refusal(claim.keys[0] as string);
    if (minHoldLeft > 0) {
      const isOver = new Promise<void>((resolve) => this.clock.setTimer(minHoldLeft, resolve, 'process', 'steady'));
      await unlessAborted(limit.signal, isOver);
    }

    await lock.restart(options);
    claim.raiseToken(lock.latestToken + 1);
  }
}

/** Joins locks into one, which then owns their handles. Its fencing token is the greatest of theirs. */
export function join(parts: readonly LockHandle[], options: HandleOptions): LockHandle {
  const lock = new JoinedLock(parts);
  for (const claim of lock.claims) claim.raiseToken(lock.fencingToken);

  return new LockHandle(lock, options, parts.some(({ isContinued }) => isContinued) ? 'continued' : 'acquired');
}

/** Releases the parts of a lock under which no work has run. The borrowed ones come first. */
function releaseUnused(parts: readonly LockHandle[], borrowedCount: number): void {
  for (const part of parts.slice(borrowedCount)) part.cancelMinHold();
  for (const part of parts) void part.releaseAfterCall();
}
