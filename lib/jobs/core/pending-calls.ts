import { cancelWith } from '../../engine/util/abort-listeners.js';
import { CancellationToken, type AbortSignalLike } from '../../engine/util/cancellation-token.js';

/** The reasons of a cancellation never reach a caller. */
const OVERTAKEN = Symbol('a later tick has arrived');
const CLOSING = Symbol('the app is shutting down');

/** The `due` of work that each tick overtakes. */
export const BEFORE_ALL_TICKS = -Infinity;

interface PendingCall {
  readonly due: number | undefined;
  readonly signal: AbortSignalLike | undefined;
  readonly stop: CancellationToken;
  /** Resolves when the call is no longer pending. */
  readonly settled: Promise<void>;
}

/**
 * The calls of this process that are not settled yet. It ends their waits when the app shuts down, and when a later
 * tick of the same job arrives, because only the latest tick is made up for.
 */
export class PendingCalls {
  readonly #byJob = new Map<string, Set<PendingCall>>();
  #isClosing = false;

  get isClosing(): boolean {
    return this.#isClosing;
  }

  /**
   * @param due - `undefined` for a manual call, which neither overtakes nor is overtaken.
   * @param signal - that of the caller, which ends the waits too.
   */
  async track<T>(
    name: string,
    due: number | undefined,
    signal: AbortSignalLike | undefined,
    work: (stop: CancellationToken) => Promise<T>,
  ): Promise<T> {
    const calls = this.#byJob.get(name) ?? new Set();
    let onSettled = (): void => undefined;
    const settled = new Promise<void>((resolve) => (onSettled = resolve));
    const call = { due, signal, stop: new CancellationToken(), settled };

    if (this.#isClosing) call.stop.cancel(CLOSING);
    for (const other of calls) {
      if (overtakes(call, other)) other.stop.cancel(OVERTAKEN);
      if (overtakes(other, call)) call.stop.cancel(OVERTAKEN);
    }

    this.#byJob.set(name, calls.add(call));
    try {
      return await (signal === undefined ? work(call.stop) : cancelWith(signal, call.stop, () => work(call.stop)));
    } finally {
      calls.delete(call);
      if (calls.size === 0) this.#byJob.delete(name);
      onSettled();
    }
  }

  /** Whether a call for a tick of this job is not settled yet. */
  hasTick(name: string): boolean {
    return this.#ticksOf(name).length > 0;
  }

  /** Resolves when the present calls for ticks of this job are settled. */
  async untilTicksSettled(name: string): Promise<void> {
    for (const { settled } of this.#ticksOf(name)) await settled;
  }

  /** Resolves when there is a call for a tick of this job, the app shuts down, or the signal aborts. */
  untilTick(name: string, signal: AbortSignalLike | undefined): Promise<void> {
    return this.track(name, BEFORE_ALL_TICKS, signal, async (stop) => {
      if (!stop.aborted) await new Promise<void>((resolve) => stop.addEventListener('abort', () => resolve()));
    });
  }

  close(): void {
    this.#isClosing = true;
    for (const calls of this.#byJob.values()) {
      for (const { stop } of calls) stop.cancel(CLOSING);
    }
  }

  #ticksOf(name: string): PendingCall[] {
    return [...(this.#byJob.get(name) ?? [])].filter(({ due = BEFORE_ALL_TICKS }) => due > BEFORE_ALL_TICKS);
  }
}

export function isOvertaken(stop: CancellationToken): boolean {
  return stop.reason === OVERTAKEN;
}

/** A call whose caller has given up overtakes nothing. Its job may have been removed, and added again since. */
function overtakes({ due, signal }: PendingCall, other: PendingCall): boolean {
  const isLater = due !== undefined && other.due !== undefined && due > other.due;
  return isLater && signal?.aborted !== true;
}
