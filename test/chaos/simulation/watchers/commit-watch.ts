import { LockLostError } from '../../../../lib/api/errors/lock-lost.error.js';
import type { HeldLock } from '../../../../lib/locks/engine/holder/held-lock.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import type { SimulatedTransaction } from '../callers/simulated-transaction.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import type { Invariant } from './watched.js';

/** Checks which commits the engine refuses. It only learns of a loss from the signal of each key's lock. */
export class CommitWatch {
  refusals = 0;
  /** For each transaction, the locks under which it has run a query, apart from those of exempt calls. */
  readonly #guards = new WeakMap<SimulatedTransaction, Set<HeldLock>>();
  /** The losses of leases that ran out during a call with `renew: false`. */
  readonly #ranOut = new WeakSet<LockLostError>();
  /** The calls with `renew: false` that are waiting. They may already have put that limit on a key that they borrow. */
  readonly #limiting = new Set<{ readonly transaction: SimulatedTransaction; readonly keys: readonly string[] }>();
  /** The leases that ran out meanwhile. From outside, nothing shows whether that limit was the reason. */
  readonly #mayHaveRunOut = new WeakSet<HeldLock>();

  constructor(private readonly report: (invariant: Invariant, what: string) => void) {}

  async whileWaiting<T>(
    transaction: SimulatedTransaction,
    keys: readonly string[],
    { renew }: AcquireOptions,
    acquire: () => Promise<T>,
  ): Promise<T> {
    const call = { transaction, keys };
    if (!renew) this.#limiting.add(call);
    return acquire().finally(() => this.#limiting.delete(call));
  }

  /** Runs the work of a call. */
  async whileHeld<T>(
    { clock }: SimulatedProcess,
    lock: LockHandle,
    { renew }: AcquireOptions,
    work: () => Promise<T>,
  ): Promise<T> {
    if (renew) return work();

    const endsAt = clock.now() + lock.expiresAt - clock.epoch();
    // Keys that run out at the same time may each have an error of their own.
    const signals = lock.locks.map(({ signal }) => signal);
    const onAbort = ({ target }: Event): void => {
      const loss = (target as AbortSignal).reason;
      if (loss.reason === 'expired' && clock.now() >= endsAt) this.#ranOut.add(loss);
    };
    for (const signal of signals) signal.addEventListener('abort', onAbort);
    try {
      return await work();
    } finally {
      // After a pause, the timer that aborts the signal may not have fired yet. Reading `loss` makes up for that.
      void lock.loss;
      for (const signal of signals) signal.removeEventListener('abort', onAbort);
    }
  }

  onQueryUnder(transaction: SimulatedTransaction, { locks }: LockHandle): void {
    for (const part of locks) {
      this.#guards.getOrInsert(transaction, new Set()).add(part);
      part.signal.addEventListener('abort', () => {
        const isLimited = this.#limiting
          .values()
          .some((call) => call.transaction === transaction && call.keys.includes(part.key));
        if (isLimited && part.signal.reason.reason === 'expired') this.#mayHaveRunOut.add(part);
      });
    }
  }

  commit(transaction: SimulatedTransaction): void {
    const losses = [...(this.#guards.get(transaction) ?? [])].filter((part) => this.#isLostUnplanned(part));
    try {
      transaction.commit();
    } catch (error) {
      if (!(error instanceof LockLostError)) throw error;

      this.refusals += 1;
      if (losses.length === 0)
        this.report('guarded commit', `${transaction.name} may commit, but gets ${String(error)}`);
      return;
    }
    const lost = losses.find((part) => !this.#mayHaveRunOut.has(part));
    if (lost !== undefined) this.report('guarded commit', `${transaction.name} commits after ${lost.signal.reason}`);
  }

  #isLostUnplanned(part: HeldLock): boolean {
    const { aborted, reason: loss } = part.signal;
    return aborted && loss.reason !== 'maxHold' && loss.reason !== 'shutdown' && !this.#ranOut.has(loss);
  }
}
