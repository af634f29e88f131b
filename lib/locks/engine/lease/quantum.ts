import { DRIFT_FACTOR, QUANTUM_MS } from '../../../api/constants.js';
import type { RenewQuantumOutcome } from '../store/lock-store.interface.js';
import { READERS } from '../store/permits.js';
import type { LeaseContext, LeaseInit, QuantumOptions } from './lease.interface.js';

/**
 * The lowest estimate of how long the next process will keep a key: the time allowed for its local hand-overs, plus a
 * round trip. On a release, Redis reserves the key for a polling process if that process will poll again within the
 * estimated time.
 */
export const NEXT_QUANTUM_MS = QUANTUM_MS + 10;

/** Callers often come back for the same key, so a process reserves several fencing tokens for each waiter. */
const TOKENS_PER_WAITER = 8;
const MAX_TOKENS_FOR_WAITERS = 128;

/** For a semaphore, the quantum's time limit is multiplied by the number of permits, up to this factor. */
const MAX_QUANTUM_FACTOR = 10;

/** Whether a lease may be handed over from one caller to the next. If not, readers do not share a lease either. */
export function allowsHandOvers({ handOvers, ms }: QuantumOptions): boolean {
  return handOvers > 0 && ms > 0;
}

/**
 * How many fencing tokens to reserve with a key: several for each waiter, or twice as many as were used the last time.
 *
 * Tokens follow the server's clock, at one per microsecond. Always reserving the maximum would push them ahead of that
 * clock. If the server then lost its data, it would restart from the clock and issue smaller tokens than before.
 */
export function tokenCountFor({ handOvers }: QuantumOptions, waiterCount: number, lastUsed: number): number {
  const forWaiters = Math.min(waiterCount * TOKENS_PER_WAITER, MAX_TOKENS_FOR_WAITERS);
  return Math.min(handOvers + 1, Math.max(forWaiters, 2 * lastUsed));
}

/**
 * A *quantum* is a lease's budget for local hand-overs, as in lock cohorting: a range of fencing tokens, and a time
 * limit. Each holder takes one token. When either runs out, the process needs a new quantum from Redis, which refuses
 * if another process waits. That bounds how long one process can keep a hot key to itself.
 */
export class Quantum {
  /** Whether another process waits for the key. Unless this is `'none'`, the key is released after this quantum. */
  demand: 'none' | 'waiting' | 'unknown';
  /** Whether a request for the next quantum is in flight. */
  isRequestPending = false;

  #lastRequestedAt: number;
  #nextToken = 0;
  #tokenCount = 0;
  #tokensLeft = 0;
  #endsAt = 0;
  /** The greatest fencing token that Redis has issued for the lease, and when its reply was read. */
  #lastToken = 0;
  #lastTokenAt = 0;

  constructor(
    private readonly context: LeaseContext,
    private readonly lease: Pick<LeaseInit, 'key' | 'value' | 'permits' | 'sentAt'>,
  ) {
    // With hand-overs disabled, readers must not share a lease. Setting `demand` to `'unknown'` keeps new readers out.
    const isUnsharedReader = lease.permits === READERS && !allowsHandOvers(context.quantum);
    this.demand = isUnsharedReader ? 'unknown' : 'none';
    this.#lastRequestedAt = lease.sentAt;
  }

  /** How many holders have taken a token from this quantum. */
  get served(): number {
    return this.#tokenCount - this.#tokensLeft;
  }

  /** Whether to request the next quantum now, because three quarters of the tokens or of the time are used. */
  isRequestDue(now: number): boolean {
    const quarterOfTokens = (this.#tokenCount - 1) >> 2;
    const lastQuarterBeginsAt = this.#endsAt - this.context.quantum.ms / 4;
    const isNearlyOver = this.#tokensLeft === quarterOfTokens || now >= lastQuarterBeginsAt;
    return isNearlyOver && !this.isRequestPending;
  }

  begin(firstToken: number, tokenCount: number, now: number): void {
    this.#nextToken = firstToken;
    this.#tokenCount = tokenCount;
    this.#tokensLeft = tokenCount;
    this.noteToken(firstToken + tokenCount - 1, now);

    // A semaphore has one lease per permit. Longer quanta make processes swap only about one permit per `quantum.ms`.
    const { permits } = this.lease;
    const factor = permits === READERS ? 1 : Math.min(permits, MAX_QUANTUM_FACTOR);
    this.#endsAt = now + this.context.quantum.ms * factor;
  }

  /** Gives up the remaining tokens, so that the next holder needs a new one from Redis. */
  end(): void {
    this.#tokenCount = this.served;
    this.#tokensLeft = 0;
  }

  /** Records a token that Redis has issued for the lease, or that its holder uses. */
  noteToken(token: number, now: number): void {
    if (token <= this.#lastToken) return;

    this.#lastToken = token;
    this.#lastTokenAt = now;
  }

  /**
   * A lower bound for a fencing token that Redis issues at `time`. Tokens are the server's time in microseconds, so
   * this extrapolates from the last one.
   */
  tokenAt(time: number): number {
    const elapsedMs = Math.max(0, time - this.#lastTokenAt) * (1 - DRIFT_FACTOR);
    return this.#lastToken + Math.floor(elapsedMs * 1_000);
  }

  /** Takes the fencing token for the next holder. Returns `undefined` if the quantum is over. */
  takeToken(now: number): number | undefined {
    // The time limit only applies after the first token, so that every quantum serves at least one holder.
    const isOutOfTime = now >= this.#endsAt && this.served > 0;
    if (this.#tokensLeft === 0 || isOutOfTime) return undefined;

    const token = this.#nextToken;
    this.#nextToken += 1;
    this.#tokensLeft -= 1;
    return token;
  }

  /** Requests the next quantum, and begins it unless another process waits. Never rejects. */
  async requestNext(ttl: number, waiterCount: number): Promise<RenewQuantumOutcome['status'] | 'unknown'> {
    const { store, clock, quantum } = this.context;
    const { key, value, permits } = this.lease;
    const now = clock.now();

    // Readers all enter at once, so each one that waits needs a token.
    const tokens = 1 + (permits === READERS ? Math.max(quantum.handOvers, waiterCount) : quantum.handOvers);
    // Redis refuses the next quantum if another process will poll during it. Assume that the next quantum lasts as long
    // as the current one.
    const lookaheadMs = Math.ceil(Math.max(quantum.ms, now - this.#lastRequestedAt));

    this.#lastRequestedAt = now;
    this.isRequestPending = true;
    try {
      const outcome = await store.renewQuantum({ key, value, ttl, tokens, lookaheadMs });
      if (outcome.status === 'kept') this.begin(outcome.fencingToken, tokens, clock.now());
      else this.demand = 'waiting';
      return outcome.status;
    } catch {
      if (this.demand === 'none') this.demand = 'unknown';
      return 'unknown';
    } finally {
      this.isRequestPending = false;
    }
  }
}
