import { LockNotAcquiredError } from '../../errors/lock-not-acquired.error.js';
import { READERS } from '../store/permits.js';
import { steadyNow, type Clock } from '../time/clock.js';
import { listenForAbort, stopListening } from '../util/abort-listeners.js';
import type { AbortSignalLike } from '../util/cancellation-token.js';
import { IntrusiveList, type ListLinks } from '../util/intrusive-list.js';

/** What remains of one call's `wait`, across all steps of its acquisition. */
export class WaitLimit {
  constructor(
    readonly clock: Clock,
    private readonly wait: number,
    readonly signal: AbortSignalLike | undefined,
    private readonly since = steadyNow(clock),
  ) {}

  withSignal(signal: AbortSignalLike): WaitLimit {
    return new WaitLimit(this.clock, this.wait, signal, this.since);
  }

  get waitedMs(): number {
    return Math.round(steadyNow(this.clock) - this.since);
  }

  get leftMs(): number {
    return Math.max(0, this.wait - this.waitedMs);
  }

  refusal(key: string): LockNotAcquiredError {
    return new LockNotAcquiredError({ key, waitedMs: this.waitedMs, retryAfterMs: undefined });
  }
}

interface TurnRequest extends ListLinks<TurnRequest> {
  readonly keys: readonly string[];
  readonly permits: number;
  /** The gate at which the request waits. */
  gate: Gate;
  readonly onTurn: () => void;
}

/** The calls that have their turn at one key, and those that wait for it. */
class Gate {
  readonly waiters = new IntrusiveList<TurnRequest>();
  count = 0;
  /** The fewest permits among the calls that have entered since the gate was last empty. */
  permits = READERS;

  constructor(readonly key: string) {}

  /** The rule of `hasRoom()`, in constant time. */
  admits(permits: number): boolean {
    const isSameKind = (permits === READERS) === (this.permits === READERS);
    return this.count === 0 || (isSameKind && this.count < Math.min(permits, this.permits));
  }
}

/**
 * Keeps calls of this process apart that use the same lock in Redis. It sends no command.
 *
 * A call gets its turn at all of its keys at once, as soon as no running call excludes it. A waiting call blocks nobody,
 * because the call that it waits for may need another of its keys in order to finish.
 */
export class Turns {
  readonly #ownGates = new Map<string, Gate>();
  /** The turns that have taken over these ones. Their gates apply from then on. */
  #successor: Turns | undefined;

  get #gates(): Map<string, Gate> {
    return this.#successor === undefined ? this.#ownGates : this.#successor.#gates;
  }

  /** Returns `undefined` if the turn begins at once. Otherwise the promise rejects if `limit` ends first. */
  take(keys: readonly string[], permits: number, limit: WaitLimit): Promise<void> | undefined {
    const gate = this.#tryEnter(keys, permits);
    return gate === undefined ? undefined : this.#wait(gate, keys, permits, limit);
  }

  /** @param inner - the turns within the one that ends. If calls remain there, the ending turn must be exclusive. */
  end(keys: readonly string[], inner?: Turns): void {
    const gates = keys.map((key) => this.#gates.get(key) as Gate);
    for (const gate of gates) gate.count -= 1;

    const takenOver = inner === undefined ? [] : this.#takeOver(inner);
    for (const gate of gates) this.#admitWaiters(gate);
    for (const gate of takenOver) this.#fill(gate);
  }

  /** Moves the running and waiting calls of `inner` to these gates, and returns the gates that they now occupy. */
  #takeOver(inner: Turns): Gate[] {
    inner.#successor = this;

    return [...inner.#ownGates.values()].map(({ key, count, permits, waiters }) => {
      const gate = this.#gates.get(key) as Gate;
      gate.count = count;
      gate.permits = permits;

      for (let request = waiters.first; request !== undefined; request = waiters.first) {
        waiters.remove(request);
        request.gate = gate;
        gate.waiters.add(request);
      }
      return gate;
    });
  }

  /** Enters all gates, or returns one that is closed. */
  #tryEnter(keys: readonly string[], permits: number): Gate | undefined {
    for (const key of keys) {
      const gate = this.#gates.get(key);
      if (gate?.admits(permits) === false) return gate;
    }

    for (const key of keys) {
      const gate = this.#gates.getOrInsertComputed(key, () => new Gate(key));
      gate.permits = gate.count === 0 ? permits : Math.min(gate.permits, permits);
      gate.count += 1;
    }
    return undefined;
  }

  #wait(gate: Gate, keys: readonly string[], permits: number, limit: WaitLimit): Promise<void> {
    const { clock, signal, leftMs } = limit;

    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) throw signal.reason;
      if (leftMs === 0) throw limit.refusal(gate.key);

      const stopWatching = (): void => {
        clock.clearTimer(timer);
        if (signal !== undefined) stopListening(signal, onAbort);
      };
      const giveUp = (reason: Error): void => {
        stopWatching();
        request.gate.waiters.remove(request);
        this.#admitWaiters(request.gate);
        reject(reason);
      };
      const onTurn = (): void => {
        stopWatching();
        resolve();
      };
      const onAbort = { handleEvent: () => giveUp(signal?.reason as Error) };
      const onTimeout = (): void => giveUp(limit.refusal(request.gate.key));

      const request: TurnRequest = { keys, permits, gate, onTurn, previous: undefined, next: undefined };
      if (signal !== undefined) listenForAbort(signal, onAbort);
      const timer = leftMs === Infinity ? undefined : clock.setTimer(leftMs, onTimeout, 'process', 'steady');
      gate.waiters.add(request);
    });
  }

  #admitWaiters(gate: Gate): void {
    const wasEmpty = gate.count === 0;
    while (gate.waiters.first !== undefined && gate.admits(gate.waiters.first.permits)) this.#admit(gate.waiters.first);

    // A new call could join the running ones, so those that wait behind an exclusive call do too.
    const hasNewRoom = gate.permits === READERS ? wasEmpty : gate.count < gate.permits;
    if (hasNewRoom && gate.count > 0) this.#fill(gate);
    if (gate.count === 0) this.#gates.delete(gate.key);
  }

  #fill(gate: Gate): void {
    let request = gate.waiters.first;
    while (request !== undefined && gate.count < gate.permits) {
      const { next } = request;
      if (gate.admits(request.permits)) this.#admit(request);
      request = next;
    }
  }

  /** Begins the request's turn, or moves it to another of its gates. */
  #admit(request: TurnRequest): void {
    request.gate.waiters.remove(request);
    const closed = this.#tryEnter(request.keys, request.permits);
    if (closed === undefined) {
      request.onTurn();
    } else {
      request.gate = closed;
      closed.waiters.add(request);
    }
  }
}
