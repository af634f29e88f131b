import { LockLostError } from '../../errors/lock-lost.error.js';
import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import { listenForAbort, stopListening } from '../util/abort-listeners.js';
import type { Claim } from './claim.js';
import { worstOf, type DroppableHandle } from './held-lock.js';
import type { HoldOptions } from './hold-options.interface.js';
import type { LockHandle, LockState } from './lock-handle.js';
import { newLockController } from './lock-signal.js';
import { readTicket, sharedWithInnerCallError, type Ticket } from './ticket.js';

const KEEP_TTL = { minTtl: 1 };

/**
 * Several locks that one call has acquired or borrowed separately, and uses as one: a key and its canonical spelling,
 * for example. It is held while all its parts are. It has one handle, because inner calls borrow from the parts.
 *
 * `HeldLock` documents the members.
 */
export class JoinedLock implements LockState {
  readonly claims: readonly Claim[];
  readonly keys: readonly string[];
  readonly fencingToken: number;
  readonly waitedMs: number;
  readonly acquiredAt: number;
  readonly target: string | undefined;
  readonly owner: string;
  readonly context: EngineContext;

  readonly #controller = newLockController(() => this.handleEvent());
  #isAborted = false;

  /** @param parts - the key as the caller wrote it comes last. */
  constructor(private readonly parts: readonly LockHandle[]) {
    const last = parts.at(-1) as LockHandle;

    this.claims = parts.flatMap(({ claims }) => claims);
    this.keys = this.claims.flatMap(({ lock }) => lock.keys);
    this.fencingToken = Math.max(...this.claims.map(({ fencingToken }) => fencingToken));
    this.waitedMs = last.waitedMs;
    this.acquiredAt = last.acquiredAt;
    this.target = last.target;
    this.owner = last.owner;
    this.context = (this.claims[0] as Claim).lock.context;

    for (const { signal } of parts) listenForAbort(signal, this);
  }

  get isHeld(): boolean {
    return this.parts.every(({ hasKeys }) => hasKeys);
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

  /**
   * Passes on the abort of a part. The holder may hang, so the other parts are left to expire after a loss. An operator
   * who has released one spelling wants the thing to be free, so they are released then.
   */
  handleEvent(): void {
    const aborted = this.parts.find(({ signal }) => signal.aborted);
    if (aborted === undefined || this.#isAborted) return;

    this.#isAborted = true;
    this.#controller.abort(aborted.signal.reason);
    if (aborted.loss === undefined || aborted.hasKeys) return;

    for (const claim of this.claims) claim.isAbandoned = true;
    for (const part of this.parts.filter(({ hasKeys }) => hasKeys)) {
      for (const { lock, lender } of part.claims) if (lender === undefined) lock.loseWith(aborted.loss);

      // A borrowed part cannot be left to expire, because its lender's lease is still renewed.
      const isForced = aborted.loss.reason === 'forced';
      if (isForced) part.cancelMinHold();
      if (isForced || part.claims.every(({ lender }) => lender !== undefined)) void part.releaseAfterCall();
    }
  }

  stop(reason: unknown): void {
    for (const part of this.parts) part.stop(reason);
  }

  onMaxHold(maxHold: number): void {
    for (const part of this.parts) part.onMaxHold(maxHold);
  }

  applyMinHold(minHold: number): void {
    for (const part of this.parts) part.applyMinHold(minHold);
  }

  cancelMinHold(): void {
    for (const part of this.parts) part.cancelMinHold();
  }

  addHandle(droppable: DroppableHandle | undefined): void {
    droppable?.watchForDrop();
  }

  onDropped(origin: HoldOptions['origin']): void {
    for (const claim of this.claims.filter(({ isCallOver }) => !isCallOver)) {
      claim.leave();
      claim.lock.onDropped(origin);
    }
  }

  async extend(handle: Pick<LockHandle, 'isHeld'>, duration?: number | string): Promise<void> {
    await Promise.all(this.claims.map(({ lock }) => lock.extend(handle, duration)));
  }

  /**
   * Hands off each part, and gives all keys the value of the first. So one ordinary ticket continues whichever spellings
   * its bearer locks.
   */
  async handOff(handle: Pick<LockHandle, 'isHeld'>, duration?: number | string): Promise<string> {
    if (!handle.isHeld) throw this.loss ?? this.#releasedError();
    if (this.claims.some(({ lock }) => lock.isShared)) throw sharedWithInnerCallError();

    const tickets = new Map<LockHandle, string>();
    try {
      for (const part of this.parts) tickets.set(part, await part.handOff(duration));
    } catch (error) {
      // A part that was handed off cannot be taken back.
      if (tickets.size > 0) this.stop(this.#releasedError());
      throw error;
    }

    const [ticket = ''] = tickets.values();
    const replacements = [...tickets]
      .filter(([, own]) => own !== ticket)
      .flatMap(([{ claims }, own]) => claims.map(({ lock }) => [lock.key, valueOf(own)] as const))
      .map(async ([key, value]) => this.context.store.replace?.(key, value, valueOf(ticket), KEEP_TTL));

    // If that fails, the key stays taken until the ticket's time is up, and the bearer waits for it.
    await Promise.allSettled(replacements);
    return ticket;
  }

  release(): Promise<ReleaseOutcome> {
    for (const { signal } of this.parts) stopListening(signal, this);

    // The canonical key goes last, so that its next holder finds the other spellings free.
    return Promise.all([...this.parts].reverse().map((part) => part.release())).then(worstOf);
  }

  #releasedError(): LockLostError {
    return new LockLostError({ key: (this.parts.at(-1) as LockHandle).key, reason: 'expired', detail: 'released' });
  }
}

function valueOf(ticket: string): string {
  return (readTicket(ticket) as Ticket).value;
}
