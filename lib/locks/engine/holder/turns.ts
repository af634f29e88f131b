import { listenForAbort, stopListening } from '../../../util/abort-listeners.js';
import { IntrusiveList, type ListLinks } from '../../../util/intrusive-list.js';
import { READERS } from '../store/permits.js';
import type { WaitLimit } from './wait-limit.js';

/** What a call needs at one key. */
interface Seat {
  readonly key: string;
  readonly turns: Turns;
  readonly permits: number;
}

interface TurnRequest extends ListLinks<TurnRequest> {
  readonly seats: readonly Seat[];
  /** The seat for which the request waits. */
  awaited: Seat;
  readonly onTurn: () => void;
}

/**
 * Makes calls of this process take turns when they share a key that one outer call or transaction holds. It sends no
 * command.
 *
 * A call gets its turn at all of its keys at once, as soon as no running call excludes it. A waiting call blocks
 * nobody, because the call that it waits for may need another of its keys in order to finish.
 */
export class Turns {
  readonly #waiters = new IntrusiveList<TurnRequest>();
  /** How many calls have their turn. */
  #count = 0;
  /** The fewest permits among the calls that have entered since `#count` was last 0. */
  #permits = READERS;
  /**
   * Set once the lender has ended: the `Turns` of the next lender up, which handle this object's calls from then on.
   */
  #successor: Turns | undefined;

  get #current(): Turns {
    return this.#successor === undefined ? this : this.#successor.#current;
  }

  /** Returns `undefined` if the turn begins at once. Otherwise the promise rejects if `limit` ends first. */
  static take(seats: readonly Seat[], limit: WaitLimit): Promise<void> | undefined {
    const awaited = Turns.#tryEnter(seats);
    return awaited === undefined ? undefined : Turns.#wait(seats, awaited, limit);
  }

  /**
   * Ends one call's turn.
   *
   * @param inner - the turns of the calls to which that call has lent the key. Those that still run or wait move to
   *   this object. If any still runs, the ending turn must have been exclusive.
   */
  end(inner?: Turns): void {
    const turns = this.#current;
    const takesCallsOver = inner !== undefined && inner.#count > 0;

    turns.#count -= 1;
    if (inner !== undefined) inner.#successor = turns;
    if (takesCallsOver) turns.#takeOver(inner);
    turns.#admitWaiters();
    if (takesCallsOver) turns.#fill();
  }

  #takeOver(inner: Turns): void {
    this.#count = inner.#count;
    this.#permits = inner.#permits;

    for (const request of inner.#waiters.toArray()) {
      inner.#waiters.remove(request);
      this.#waiters.add(request);
    }
  }

  /**
   * Whether a call with these permits may start now. The same rule as `hasRoom()` in ../store/permits.ts, in constant
   * time.
   */
  #admits(permits: number): boolean {
    const isSameKind = (permits === READERS) === (this.#permits === READERS);
    return this.#count === 0 || (isSameKind && this.#count < Math.min(permits, this.#permits));
  }

  /** Takes all seats, or returns one that is not free. */
  static #tryEnter(seats: readonly Seat[]): Seat | undefined {
    const taken = seats.find(({ turns, permits }) => !turns.#current.#admits(permits));
    if (taken !== undefined) return taken;

    for (const seat of seats) {
      const turns = seat.turns.#current;
      turns.#permits = turns.#count === 0 ? seat.permits : Math.min(turns.#permits, seat.permits);
      turns.#count += 1;
    }
    return undefined;
  }

  static #wait(seats: readonly Seat[], awaited: Seat, limit: WaitLimit): Promise<void> {
    const { clock, signal, leftMs } = limit;

    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) throw signal.reason;
      if (leftMs === 0) throw limit.refusal(awaited.key);

      const stopWatching = (): void => {
        clock.clearTimer(timer);
        if (signal !== undefined) stopListening(signal, onAbort);
      };
      const giveUp = (reason: Error): void => {
        const turns = request.awaited.turns.#current;
        stopWatching();
        turns.#waiters.remove(request);
        turns.#admitWaiters();
        reject(reason);
      };
      const onTurn = (): void => {
        stopWatching();
        resolve();
      };
      const onAbort = { handleEvent: () => giveUp(signal?.reason as Error) };
      const onTimeout = (): void => giveUp(limit.refusal(request.awaited.key));

      const request: TurnRequest = { seats, awaited, onTurn, previous: undefined, next: undefined };
      if (signal !== undefined) listenForAbort(signal, onAbort);
      const timer = leftMs === Infinity ? undefined : clock.setTimer(leftMs, onTimeout, 'process', 'steady');
      awaited.turns.#current.#waiters.add(request);
    });
  }

  #admitWaiters(): void {
    const waiters = this.#waiters;
    const wasEmpty = this.#count === 0;
    while (waiters.first !== undefined && this.#admits(waiters.first.awaited.permits)) this.#admit(waiters.first);

    // If the running calls share the key and have room left, a newly arriving call could join them at once. So also
    // admit the compatible waiters that are queued behind an exclusive call.
    const hasNewRoom = this.#permits === READERS ? wasEmpty : this.#count < this.#permits;
    if (hasNewRoom && this.#count > 0) this.#fill();
  }

  #fill(): void {
    let request = this.#waiters.first;
    while (request !== undefined && this.#count < this.#permits) {
      const { next } = request;
      if (this.#admits(request.awaited.permits)) this.#admit(request);
      request = next;
    }
  }

  /** Begins the request's turn, or lets it wait for another of its seats. */
  #admit(request: TurnRequest): void {
    this.#waiters.remove(request);
    const taken = Turns.#tryEnter(request.seats);
    if (taken === undefined) {
      request.onTurn();
    } else {
      request.awaited = taken;
      taken.turns.#current.#waiters.add(request);
    }
  }
}
