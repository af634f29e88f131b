import type { Transaction } from '../context/transaction.interface.js';
import { EXCLUSIVE, READERS } from '../store/permits.js';
import type { SharedLock } from './held-lock.js';
import { Turns, type WaitLimit } from './turns.js';

let lastSerial = 0;

/**
 * One call's right to use some keys of a lock. The call may lend those keys to inner calls, which take turns, and which
 * may lend them in turn. So the claims on a lock form a tree.
 *
 * A claim ends when its own call and all inner calls have released the lock. Only then does the next call get its turn,
 * so an inner call that nobody awaits is still alone.
 */
export class Claim {
  /** An inner claim has a greater number than the claim that it borrows from. */
  readonly serial = ++lastSerial;
  /** The transactions that keep the claim if they are still open at its end. */
  readonly transactions: Transaction[] = [];
  /** True once the claim's own call has released the lock. */
  isCallOver = false;

  /** Counts the claim's handles, and its inner claims. */
  #users = 1;
  #hasTurn = false;
  #innerTurns: Turns | undefined;
  readonly #endListeners: (() => void)[] = [];

  constructor(
    readonly lock: SharedLock,
    readonly keys: readonly string[],
    readonly permits: number,
    readonly lender?: Claim,
  ) {}

  get canLend(): boolean {
    return this.#users > 0 && this.lock.isHeld;
  }

  /** Whether this claim keeps out every caller that one with these permits would keep out. */
  covers(permits: number): boolean {
    return this.permits === EXCLUSIVE || this.permits === permits || (this.permits < permits && permits !== READERS);
  }

  /** Creates the claim of an inner call, which still has to wait for its turn. */
  lend(keys: readonly string[], permits: number): Claim {
    this.#users += 1;
    return new Claim(this.lock, keys, this.#isOnePermit ? this.permits : permits, this);
  }

  async waitForTurn(limit: WaitLimit): Promise<void> {
    const lender = this.lender as Claim;
    lender.#innerTurns ??= new Turns();
    await lender.#innerTurns.take(this.keys, lender.#isOnePermit ? EXCLUSIVE : this.permits, limit);
    this.#hasTurn = true;
  }

  /** One permit of a semaphore is for one caller, however many the inner calls would allow. */
  get #isOnePermit(): boolean {
    return this.permits !== EXCLUSIVE && this.permits !== READERS;
  }

  /** Calls `listener` once, when the last user is about to leave. The listener may still call `retain()`. */
  beforeEnd(listener: () => void): void {
    this.#endListeners.push(listener);
  }

  /** Counts another handle. */
  retain(): this {
    this.#users += 1;
    return this;
  }

  /** Called for each handle, just before it releases the lock. */
  leave(): void {
    this.isCallOver = true;

    // oxlint-disable-next-line typescript/no-this-alias -- a loop, because recursion would limit the depth of the tree
    for (let claim: Claim | undefined = this; claim !== undefined; claim = claim.lender) {
      if (claim.#users === 1) for (const listener of claim.#endListeners.splice(0)) listener();
      claim.#users -= 1;
      if (claim.#users > 0) return;

      if (claim.#hasTurn) (claim.lender as Claim).#innerTurns?.end(claim.keys);
    }
  }
}
