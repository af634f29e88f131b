import type { Transaction } from '../context/transaction.interface.js';
import { EXCLUSIVE, READERS } from '../store/permits.js';
import type { HeldLock } from './held-lock.js';
import { Turns, type WaitLimit } from './turns.js';

let lastSerial = 0;

/**
 * One call's right to use some keys of a lock. The call may lend those keys to inner calls, which take turns, and which
 * may lend them in turn. So the claims on a lock form a tree.
 *
 * A claim ends when its own call and all inner calls have released the lock. Only then does the next call get its turn,
 * so an inner call that nobody awaits is still alone.
 *
 * A call that borrows what its transaction keeps is not an inner call of its lender, which may therefore end first. The
 * borrower then has its turn in the lender's place.
 */
export class Claim {
  /** An inner claim has a greater number than the claim that it borrows from. */
  readonly serial = ++lastSerial;
  fencingToken: number;
  /** True once the claim's own call has released the lock. */
  isCallOver = false;
  wasKept = false;
  /** True if the claim is a part of a joined lock that has lost another part. No inner call may begin under it. */
  isAbandoned = false;
  /** Are called when the claim's own call releases the lock. */
  readonly callEndListeners = new Set<() => void>();

  /** The claim that cannot end before this one: the lender, or a claim that the lender borrows from. */
  #parent: Claim | undefined;
  /** Counts the claim's handles, and the claims whose parent it is. */
  #users = 1;
  #hasTurn = false;
  #innerTurns: Turns | undefined;
  /** The transactions that may keep the claim at its end. */
  #transactions: readonly Transaction[] = [];
  readonly #endListeners: (() => void)[] = [];

  constructor(
    readonly lock: HeldLock,
    readonly keys: readonly string[],
    readonly permits: number,
    readonly lender?: Claim,
  ) {
    this.fencingToken = (lender ?? lock).fencingToken;
  }

  get canLend(): boolean {
    return this.#users > 0 && this.lock.isHeld && !this.isAbandoned;
  }

  /** Whether this claim keeps out every caller that one with these permits would keep out. */
  covers(permits: number): boolean {
    return this.permits === EXCLUSIVE || this.permits === permits || (this.permits < permits && permits !== READERS);
  }

  /** Searches this claim, and then those that it borrows from. */
  findNearest(matches: (claim: Claim) => boolean): Claim | undefined {
    for (const claim of Claim.#lineageOf(this)) if (matches(claim)) return claim;
    return undefined;
  }

  /** The claims that this one borrows from, and whose calls still run. */
  get runningLenders(): Claim[] {
    return [...Claim.#lineageOf(this)].filter((claim) => claim !== this && !claim.isCallOver);
  }

  /** The claim from which an inner call of this one would borrow `key`. Skips lenders that have ended. */
  nearestOn(key: string): Claim | undefined {
    if (this.#users === 0) return undefined;
    return this.findNearest((claim) => claim.#users > 0 && claim.keys.includes(key));
  }

  /** Whether `transaction` may keep this claim at its end, or one that cannot end before it. */
  isFollowedFor(transaction: Transaction): boolean {
    return this.#transactions.includes(transaction) || this.#parent?.isFollowedFor(transaction) === true;
  }

  #isWithin(other: Claim): boolean {
    return this === other || (this.#parent !== undefined && this.#parent.#isWithin(other));
  }

  static *#lineageOf(innermost: Claim): Iterable<Claim> {
    for (let claim: Claim | undefined = innermost; claim !== undefined; claim = claim.lender) yield claim;
  }

  raiseToken(token: number): void {
    this.fencingToken = token;
    this.lock.raiseToken(token);
  }

  /**
   * Creates the claim of a borrowing call, which still has to wait for its turn.
   *
   * @param outer - the claims of that call's outer calls.
   */
  lend(keys: readonly string[], permits: number, outer: readonly Claim[]): Claim {
    const isParent = (claim: Claim): boolean =>
      claim.lender === undefined || (claim.#users > 0 && outer.some((each) => each.#isWithin(claim)));
    const parent = this.findNearest(isParent) as Claim;
    parent.#users += 1;
    // This claim may end before the borrower asks for its turn, and then has to pass these turns on.
    this.#innerTurns ??= new Turns();

    const borrower = new Claim(this.lock, keys, this.#isOnePermit ? this.permits : permits, this);
    borrower.#parent = parent;
    return borrower;
  }

  async waitForTurn(limit: WaitLimit): Promise<void> {
    const lender = this.lender as Claim;
    await (lender.#innerTurns as Turns).take(this.keys, lender.#isOnePermit ? EXCLUSIVE : this.permits, limit);
    this.#hasTurn = true;
  }

  /** One permit of a semaphore is for one caller, however many the inner calls would allow. */
  get #isOnePermit(): boolean {
    return this.permits !== EXCLUSIVE && this.permits !== READERS;
  }

  /** Calls `beforeEnd` once, when the last user is about to leave. It may call `keep()` for these transactions. */
  follow(transactions: readonly Transaction[], beforeEnd: () => void): void {
    this.#transactions = [...this.#transactions, ...transactions];
    this.#endListeners.push(beforeEnd);
  }

  /** Counts the handle with which a transaction keeps the claim. */
  keep(): this {
    this.wasKept = true;
    this.#users += 1;
    return this;
  }

  /** Called for each handle, just before it releases the lock. */
  leave(): void {
    this.isCallOver = true;
    for (const listener of this.callEndListeners) listener();

    this.#removeUser();
  }

  #removeUser(): void {
    if (this.#users === 1) {
      this.#transactions = [];
      for (const listener of this.#endListeners.splice(0)) listener();
    }
    this.#users -= 1;
    if (this.#users > 0 || this.#parent === undefined) return;

    if (this.#hasTurn) (this.lender as Claim).#innerTurns?.end(this.keys, this.#innerTurns);
    this.#parent.#removeUser();
  }
}
