import type { Transaction } from '../context/transaction.interface.js';
import { EXCLUSIVE, READERS } from '../store/permits.js';
import type { HeldLock } from './held-lock.js';
import { Turns } from './turns.js';
import type { WaitLimit } from './wait-limit.js';

let lastSerial = 0;

/**
 * A *claim* is one call's right to use a held key. Inner calls may *borrow* the key, which means that they use it
 * without acquiring it. They take turns, and may lend the key to their own inner calls. So the claims on a key form a
 * tree.
 *
 * | State      | Meaning                                                    | Next                 |
 * |------------|------------------------------------------------------------|----------------------|
 * | `waiting`  | the call has borrowed the key, and waits for its turn      | `running`, `gave up` |
 * | `gave up`  | the call has left without a turn                           |                      |
 * | `running`  | the call uses the key                                      | `returned`           |
 * | `returned` | the call has released its lock                             | `kept`               |
 * | `kept`     | a transaction has taken the claim over from its last user  |                      |
 *
 * A claim *ends* when its own call, its inner calls and its transactions have all left. Only then does the next call
 * get its turn, so an inner call that nobody awaits is still alone.
 *
 * A call that borrows what its transaction keeps is not an inner call of its lender, which may therefore end first. The
 * borrower then has its turn in the lender's place.
 */
export class Claim {
  /** An inner claim has a greater number than the claim that it borrows from. */
  readonly serial = ++lastSerial;
  readonly key: string;

  #state: 'waiting' | 'gave up' | 'running' | 'returned' | 'kept';
  #fencingToken: number;
  #isAbandoned = false;
  #isResumed = false;
  /** The claim that cannot end before this one: the lender, or a claim that the lender borrows from. */
  #parent: Claim | undefined;
  /** Counts the claim's handles, and the claims whose parent it is. */
  #users = 1;
  #innerTurns: Turns | undefined;
  /** The transactions that may keep the claim at its end. */
  #transactions: readonly Transaction[] = [];
  readonly #endListeners: (() => void)[] = [];
  #returnListeners: Set<() => void> | undefined;

  constructor(
    readonly lock: HeldLock,
    readonly permits: number,
    readonly lender?: Claim,
  ) {
    this.key = lock.key;
    this.#state = lender === undefined ? 'running' : 'waiting';
    this.#fencingToken = (lender ?? lock).fencingToken;
  }

  get fencingToken(): number {
    return this.#fencingToken;
  }

  raiseToken(token: number): void {
    this.#fencingToken = token;
    this.lock.raiseToken(token);
  }

  get isCallOver(): boolean {
    return this.#state !== 'waiting' && this.#state !== 'running';
  }

  get wasKept(): boolean {
    return this.#state === 'kept';
  }

  /** True if the claim's call has lost another part of its lock. No inner call may begin under it. */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  abandon(): void {
    this.#isAbandoned = true;
  }

  // The tree

  /** Searches this claim, and then those that it borrows from. */
  findNearest(matches: (claim: Claim) => boolean): Claim | undefined {
    if (matches(this)) return this;

    let claim = this.lender;
    while (claim !== undefined && !matches(claim)) claim = claim.lender;
    return claim;
  }

  /** The claims that this one borrows from, and whose calls still run. */
  get runningLenders(): Claim[] {
    const running: Claim[] = [];
    for (let claim = this.lender; claim !== undefined; claim = claim.lender) if (!claim.isCallOver) running.push(claim);
    return running;
  }

  #isWithin(other: Claim): boolean {
    return this === other || (this.#parent !== undefined && this.#parent.#isWithin(other));
  }

  // Lending

  get canLend(): boolean {
    return this.#users > 0 && this.lock.isHeld && !this.#isAbandoned;
  }

  /**
   * Whether this claim is at least as restrictive as a lock with these `permits`, so that such a call may borrow it.
   */
  covers(permits: number): boolean {
    return this.permits === EXCLUSIVE || this.permits === permits || (this.permits < permits && permits !== READERS);
  }

  /**
   * Creates the claim of a borrowing call, which still has to wait for its turn.
   *
   * @param outer - the claims of that call's outer calls on this key, the innermost first.
   */
  lend(permits: number, outer: readonly Claim[]): Claim {
    const isParent = (claim: Claim): boolean =>
      claim.lender === undefined || (claim.#users > 0 && outer.some((each) => each.#isWithin(claim)));
    const parent = this.findNearest(isParent) as Claim;
    parent.#users += 1;
    // Create the turns now, and not when the borrower asks for its turn. This claim may end before that, and its end
    // has to pass the turns on to its own lender.
    this.#innerTurns ??= new Turns();

    const borrower = new Claim(this.lock, this.#isOnePermit ? this.permits : permits, this);
    borrower.#parent = parent;
    // An inner call uses the fencing token of its running outer call. If it wrote with a greater token, the app's
    // storage would reject the outer call's later writes.
    const running = outer.find(({ lock, isCallOver }) => lock === this.lock && !isCallOver);
    borrower.#fencingToken = (running ?? this).fencingToken;
    borrower.#isResumed = running === undefined && this.wasKept;
    return borrower;
  }

  /** True if the call has borrowed a lock that only a transaction keeps. */
  get isResumed(): boolean {
    return this.#isResumed;
  }

  /** Resolves when one call has its turn at all keys that it has borrowed. */
  static async waitForTurn(borrowed: readonly Claim[], limit: WaitLimit): Promise<void> {
    const seats = borrowed.map(({ key, permits, lender }) => {
      const from = lender as Claim;
      return { key, turns: from.#innerTurns as Turns, permits: from.#isOnePermit ? EXCLUSIVE : permits };
    });
    await Turns.take(seats, limit);
    for (const claim of borrowed) claim.#state = 'running';
  }

  /**
   * True if the claim is one permit of a semaphore. Inner calls that borrow it run one at a time, whatever their own
   * `permits`.
   */
  get #isOnePermit(): boolean {
    return this.permits !== EXCLUSIVE && this.permits !== READERS;
  }

  // Transactions

  /**
   * Calls `beforeEnd` once, just before the claim ends. The callback may call `keep()`, so that the claim lasts until
   * these transactions have ended.
   */
  follow(transactions: readonly Transaction[], beforeEnd: () => void): void {
    this.#transactions = [...this.#transactions, ...transactions];
    this.#endListeners.push(beforeEnd);
  }

  /** Whether `follow()` was called with `transaction`, on this claim or on one of its ancestors, which outlast it. */
  isFollowedFor(transaction: Transaction): boolean {
    return this.#transactions.includes(transaction) || this.#parent?.isFollowedFor(transaction) === true;
  }

  /** Marks the claim as kept by a transaction, and counts the transaction's handle as one more user. */
  keep(): this {
    this.#state = 'kept';
    this.#users += 1;
    return this;
  }

  // The end

  /** Calls `listener` when the claim's own call releases its lock. Returns a function to stop that. */
  onReturn(listener: () => void): () => void {
    (this.#returnListeners ??= new Set()).add(listener);
    return () => void this.#returnListeners?.delete(listener);
  }

  /** Called for each handle, just before it releases the lock. */
  leave(): void {
    if (!this.isCallOver) {
      this.#state = this.#state === 'waiting' ? 'gave up' : 'returned';
      for (const listener of this.#returnListeners ?? []) listener();
    }
    this.#removeUser();
  }

  #removeUser(): void {
    if (this.#users === 1) {
      this.#transactions = [];
      for (const listener of this.#endListeners.splice(0)) listener();
    }
    this.#users -= 1;
    if (this.#users > 0 || this.#parent === undefined) return;

    if (this.#state !== 'gave up') (this.lender as Claim).#innerTurns?.end(this.#innerTurns);
    this.#parent.#removeUser();
  }
}
