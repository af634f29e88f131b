import type { LockLostError } from '../../../api/errors/lock-lost.error.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { Claim } from './claim.js';
import { RELEASED_LOCALLY, releasedError, type DroppableHandle, type HeldLock, type LockWatcher } from './held-lock.js';
import { LockHandle, type HandleOptions, type LockState } from './lock-handle.js';
import { LockSignal } from './lock-signal.js';
import { readTicket, sharedWithInnerCallError, type Ticket } from './ticket.js';

const KEEP_TTL = { minTtl: 1 };

/** The release outcomes which mean that the lock had been lost, worst first. */
const LOST_OUTCOMES = ['stolen', 'expired'] as const;

/**
 * Joins locks into one, which then owns their handles. Its fencing token is the greatest of theirs.
 *
 * @param parts - parts from outer calls or transactions come first, and the key as the caller wrote it comes last.
 * @param keys - the keys as the caller wrote them.
 */
export function join(parts: readonly LockHandle[], keys: readonly string[], options: HandleOptions): LockHandle {
  const lock = new JoinedLock(parts, keys);
  for (const part of parts) {
    if (part.fencingToken < lock.fencingToken) for (const claim of part.claims) claim.raiseToken(lock.fencingToken);
  }

  return new LockHandle(lock, options, parts.some(({ isContinued }) => isContinued) ? 'continued' : 'acquired');
}

/**
 * Several locks that one call uses as one: its keys, their other spellings, and the keys that it has borrowed from
 * outer calls or transactions. The joined lock is held while all its parts are. It has one handle, because inner calls
 * share the parts and not the whole.
 *
 * | State   | Meaning                                                                 | Next            |
 * |---------|-------------------------------------------------------------------------|-----------------|
 * | `held`  | the loss of one part ends the others                                    | `lost`, `ended` |
 * | `lost`  | that has happened                                                       | `ended`         |
 * | `ended` | the call is over; parts that inner calls or transactions use live on    |                 |
 *
 * `HeldLock` documents the members.
 */
class JoinedLock implements LockState, LockWatcher {
  readonly locks: readonly HeldLock[];
  readonly keys: readonly string[];
  readonly fencingToken: number;
  readonly context: EngineContext;

  readonly #parts: readonly LockHandle[];
  #state: 'held' | 'lost' | 'ended' = 'held';
  #loss: LockLostError | undefined;

  // Performance: most locks never need the following fields, so they are created on first use.
  #signal: LockSignal | undefined;
  #claims: readonly Claim[] | undefined;
  #claimsByKey: ReadonlyMap<string, Claim> | undefined;

  constructor(parts: readonly LockHandle[], keys: readonly string[]) {
    // Performance: `flatMap()` and `Math.max(...)` take several times as long as this loop.
    const locks: HeldLock[] = [];
    let fencingToken = 0;
    for (const part of parts) {
      for (const lock of part.locks) locks.push(lock);
      fencingToken = Math.max(fencingToken, part.fencingToken);
    }

    this.#parts = parts;
    this.locks = locks;
    this.keys = Object.freeze([...keys]);
    this.fencingToken = fencingToken;
    this.context = this.#last().context;
    for (const lock of locks) lock.watch(this);
  }

  #last(): HeldLock {
    return this.locks.at(-1) as HeldLock;
  }

  get waitedMs(): number {
    return this.#last().waitedMs;
  }

  get acquiredAt(): number {
    return this.#last().acquiredAt;
  }

  get target(): string | undefined {
    return this.#last().target;
  }

  get owner(): string {
    return this.#last().owner;
  }

  get expiresAt(): number {
    return Math.min(...this.locks.map(({ expiresAt }) => expiresAt));
  }

  get claims(): readonly Claim[] {
    return (this.#claims ??= this.#parts.flatMap(({ claims }) => claims));
  }

  claimOn(key: string): Claim | undefined {
    this.#claimsByKey ??= new Map(this.claims.map((claim) => [claim.key, claim]));
    return this.#claimsByKey.get(key);
  }

  has(key: string): boolean {
    return this.locks.some((lock) => lock.key === key);
  }

  // Loss

  get isHeld(): boolean {
    const now = this.context.clock.now();
    return this.#state === 'held' && this.locks.every((lock) => lock.isHeldAt(now));
  }

  get loss(): LockLostError | undefined {
    this.#check();
    return this.#loss;
  }

  get signal(): AbortSignal {
    return this.#currentSignal().signal;
  }

  #currentSignal(): LockSignal {
    return (this.#signal ??= new LockSignal(() => this.#check()));
  }

  /** Looks at the deadlines without waiting for their timers, and at the parts that are no longer watched. */
  #check(): void {
    const now = this.context.clock.now();
    for (const lock of this.locks) {
      lock.isHeldAt(now);
      this.onTrouble(lock);
    }
  }

  onTrouble(lock: HeldLock): void {
    if (lock.abortion === undefined) return;

    const { loss, isHeld } = lock;
    this.#loss ??= loss;
    this.#currentSignal().abort(lock.abortion.reason);
    if (loss !== undefined && !isHeld && this.#state === 'held') this.#endOtherParts(lock, loss);
  }

  /**
   * Ends the other parts after one part was lost. Their keys are normally left to expire, because the holder may be
   * stuck in the middle of its work. But if an operator has force-released a key and the lock has other spellings, the
   * other parts are released at once: the operator wants the resource to be free.
   */
  #endOtherParts(lost: HeldLock, loss: LockLostError): void {
    const freesAll = loss.reason === 'forced' && this.locks.length > this.keys.length;
    const others = this.#parts.filter((part) => !part.isReleased && !part.has(lost.key));
    this.#state = 'lost';
    for (const claim of this.claims) claim.abandon();

    for (const part of others) {
      // A key may be borrowed from another call that still uses it, and that acquired it separately from the lost key.
      // Such a key is not marked as lost, and just goes back to that call.
      const ending = part.claims.filter(
        ({ lender, lock }) => lender === undefined || !lock.isShared || lock.acquiredTogether === lost.acquiredTogether,
      );
      for (const { lock } of ending) lock.loseWith(loss);

      if (freesAll) part.cancelMinHold();
      if (freesAll || ending.length === 0) void part.releaseAfterCall();
    }
    this.#unwatchLent();
  }

  /**
   * Stops watching the keys borrowed from other locks. Such a lock may live much longer, and its list of watchers would
   * keep this lock in memory.
   */
  #unwatchLent(): void {
    for (const lock of this.locks) {
      if (lock.isHeld && this.claimOn(lock.key)?.lender !== undefined) lock.unwatch(this);
    }
  }

  stop(reason: unknown): void {
    for (const lock of this.locks) lock.stop(reason);
  }

  onMaxHold(maxHold: number): void {
    for (const part of this.#parts) part.onMaxHold(maxHold);
  }

  applyMinHold(minHold: number): void {
    for (const lock of this.locks) lock.applyMinHold(minHold);
  }

  cancelMinHold(): void {
    for (const part of this.#parts) if (!part.isReleased) part.cancelMinHold();
  }

  // The handle

  addHandle(): void {
    // The parts count their own handles.
  }

  watchForDrop(handle: DroppableHandle): void {
    this.#last().watchForDrop(handle);
  }

  onDropped(): void {
    this.#state = 'ended';
    for (const part of this.#parts) part.drop();
    this.#unwatchLent();
  }

  /**
   * Hands off each part, and then stores the first part's ticket value in all keys. So a single ticket works for
   * whichever spellings of the key its recipient locks.
   */
  async handOff(handle: Pick<LockHandle, 'isHeld'>, duration?: number | string): Promise<string> {
    if (!handle.isHeld) throw this.loss ?? releasedError(this.#last().key);
    if (this.locks.some(({ isShared }) => isShared)) throw sharedWithInnerCallError();

    const tickets = new Map<LockHandle, string>();
    try {
      for (const part of this.#parts) tickets.set(part, await part.handOff(duration));
    } catch (error) {
      // A part that was handed off cannot be taken back.
      if (tickets.size > 0) this.stop(releasedError(this.#last().key));
      throw error;
    }

    const [ticket = ''] = tickets.values();
    const replacements = [...tickets]
      .filter(([, own]) => own !== ticket)
      .flatMap(([{ locks }, own]) => locks.map(({ key }) => [key, valueOf(own)] as const))
      .map(async ([key, value]) => this.context.store.replace?.(key, value, valueOf(ticket), KEEP_TTL));

    // If a replacement fails, that key stays locked until the ticket expires, and the ticket's recipient has to wait
    // for it.
    await Promise.allSettled(replacements);
    return ticket;
  }

  release(): Promise<ReleaseOutcome> {
    // Check for an expired part first. Its loss ends all parts, so that no transaction goes on to keep the remaining
    // ones.
    this.#check();
    this.#state = 'ended';

    // Release in reverse order. Other callers queue for the first key, so whoever gets it next finds the other keys
    // free.
    const outcomes = this.#parts.toReversed().map((part) => part.release());
    this.#unwatchLent();
    if (outcomes.every((outcome) => outcome === RELEASED_LOCALLY)) return RELEASED_LOCALLY;

    return Promise.all(outcomes).then((all) => LOST_OUTCOMES.find((lost) => all.includes(lost)) ?? 'released');
  }
}

function valueOf(ticket: string): string {
  return (readTicket(ticket) as Ticket).value;
}
