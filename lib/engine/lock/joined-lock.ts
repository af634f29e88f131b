import { LockLostError } from '../../errors/lock-lost.error.js';
import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import { listenForAbort, stopListening } from '../util/abort-listeners.js';
import { RELEASED_LOCALLY, worstOf, type DroppableHandle, type SharedLock } from './held-lock.js';
import type { HoldOptions, LeaseTerms } from './hold-options.interface.js';
import type { LockHandle } from './lock-handle.js';
import { newLockController } from './lock-signal.js';
import { readTicket, sharedWithInnerCallError, type Ticket } from './ticket.js';

const KEEP_TTL = { minTtl: 1 };

/**
 * Several locks that one call has acquired or borrowed separately, and uses as one: a key and its canonical spelling,
 * for example. It is held while all its parts are, and its last handle releases them all.
 *
 * `HeldLock` documents the members.
 */
export class JoinedLock implements SharedLock {
  readonly keys: readonly string[];
  readonly key: string;
  readonly fencingToken: number;
  readonly permits: number;
  readonly waitedMs: number;
  readonly acquiredAt: number;
  readonly target: string | undefined;
  readonly owner: string;
  readonly context: EngineContext;

  readonly #locks: readonly SharedLock[];
  readonly #controller = newLockController(() => this.handleEvent());
  #handleCount = 0;

  constructor(private readonly parts: readonly LockHandle[]) {
    const last = parts.at(-1) as LockHandle;
    this.#locks = parts.map(({ claim }) => claim.lock);

    this.keys = [...new Set(parts.flatMap(({ claim }) => claim.keys))].sort();
    this.key = last.key;
    this.fencingToken = this.latestToken;
    this.permits = last.claim.permits;
    this.waitedMs = last.waitedMs;
    this.acquiredAt = last.acquiredAt;
    this.target = last.target;
    this.owner = last.owner;
    this.context = last.claim.lock.context;

    for (const { signal } of parts) listenForAbort(signal, this);
  }

  get isHeld(): boolean {
    return this.parts.every(({ isHeld }) => isHeld);
  }

  get loss(): LockLostError | undefined {
    return this.parts.find(({ loss }) => loss !== undefined)?.loss;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get expiresAt(): number {
    return Math.min(...this.parts.map(({ expiresAt }) => expiresAt));
  }

  get minHoldLeft(): number {
    return Math.max(...this.#locks.map(({ minHoldLeft }) => minHoldLeft));
  }

  get latestToken(): number {
    return Math.max(...this.#locks.map(({ latestToken }) => latestToken));
  }

  get isShared(): boolean {
    return this.#handleCount > 1 || this.#locks.some(({ isShared }) => isShared);
  }

  /** Passes on the abort of a part. After a loss, the other parts are left to expire, since the holder may hang. */
  handleEvent(): void {
    const aborted = this.parts.find(({ signal }) => signal.aborted);
    if (aborted === undefined) return;

    if (this.loss !== undefined) this.stopRenewal();
    this.#controller.abort(aborted.signal.reason);
  }

  stop(reason: unknown): void {
    this.#controller.abort(reason);
  }

  stopRenewal(): void {
    for (const lock of this.#locks) if (!lock.isShared) lock.stopRenewal();
  }

  onMaxHold(maxHold: number): void {
    for (const part of this.parts) part.onMaxHold(maxHold);
  }

  applyMinHold(minHold: number): void {
    for (const lock of this.#locks) lock.applyMinHold(minHold);
  }

  cancelMinHold(): void {
    if (this.#handleCount === 1) for (const lock of this.#locks) lock.cancelMinHold();
  }

  raiseToken(token: number): void {
    for (const lock of this.#locks) lock.raiseToken(token);
  }

  async restart(terms: LeaseTerms): Promise<void> {
    await Promise.all(this.#locks.map((lock) => lock.restart(terms)));
  }

  addHandle(droppable: DroppableHandle | undefined): void {
    this.#handleCount += 1;
    droppable?.watchForDrop();
  }

  onDropped(origin: HoldOptions['origin']): void {
    this.#handleCount -= 1;
    if (this.#handleCount > 0) {
      this.context.log.dropped(this.key, origin?.location);
      return;
    }

    for (const { claim } of this.parts) {
      claim.leave();
      claim.lock.onDropped(origin);
    }
  }

  async extend(handle: Pick<LockHandle, 'isHeld'>, duration?: number | string): Promise<void> {
    await Promise.all(this.#locks.map((lock) => lock.extend(handle, duration)));
  }

  /**
   * Hands off each part, and gives all keys the value of the first. So one ordinary ticket continues whichever spellings
   * its bearer locks.
   */
  async handOff(handle: Pick<LockHandle, 'isHeld'>, duration?: number | string): Promise<string> {
    if (!handle.isHeld) throw this.loss ?? new LockLostError({ key: this.key, reason: 'expired', detail: 'released' });
    if (this.isShared) throw sharedWithInnerCallError();

    const tickets: string[] = [];
    try {
      for (const part of this.parts) tickets.push(await part.handOff(duration));
    } catch (error) {
      // The part that was handed off cannot be taken back.
      if (tickets.length > 0) this.stop(new LockLostError({ key: this.key, reason: 'expired', detail: 'released' }));
      throw error;
    }

    const [value = '', ...others] = tickets.map((ticket) => (readTicket(ticket) as Ticket).value);
    const keys = this.#locks.slice(1).flatMap((lock, index) => lock.keys.map((key) => [key, others[index]] as const));
    // If that fails, the key stays taken until the ticket's time is up, and the bearer waits for it.
    await Promise.allSettled(
      keys.map(async ([key, own = '']) => this.context.store.replace?.(key, own, value, KEEP_TTL)),
    );
    return tickets[0] as string;
  }

  release(): Promise<ReleaseOutcome> {
    this.#handleCount -= 1;
    if (this.#handleCount > 0) return this.loss === undefined ? RELEASED_LOCALLY : Promise.resolve('expired');

    for (const { signal } of this.parts) stopListening(signal, this);
    // The canonical key goes last, so that its next holder finds the other spellings free.
    return Promise.all([...this.parts].reverse().map((part) => part.release())).then(worstOf);
  }
}
