import { fullMessageOf } from '../../../api/errors/full-message.js';
import { lockErrorOf } from '../../../api/errors/lock-error-of.js';
import { asSentence } from '../../../api/errors/print-value.js';
import { nativeClock as clock, type Timer } from '../../../util/time/clock.js';
import { afterPromises } from '../../../util/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';

/** How many similar unhandled messages are logged one by one. Further ones are counted and logged as summaries. */
const SINGLE_LINES = 3;

/** The delay before the first summary line. It is short because the process may be killed. Later delays grow. */
const FIRST_PERIOD_MS = 1_000;
const PERIOD_GROWTH = 4;
const LONGEST_PERIOD_MS = 60_000;

type Line = 'eventNotHandled' | 'messageNotHandled' | 'listenerRefused' | 'jobRequeued';

/** The ongoing floods, by handler and error code. All apps in the process share them, as they share Nest's logger. */
const floods = new Map<string, Flood>();

const loggedErrors = new WeakSet<Error>();

/** Logs a message that `target` did not handle, or counts it for a later line. */
export function logUnhandled(line: Line, target: string, error: unknown): void {
  const lockError = lockErrorOf(error);
  if (lockError !== undefined) loggedErrors.add(lockError);

  const id = `${line} ${target} ${lockError?.code}`;
  const flood = floods.getOrInsertComputed(id, () => new Flood(line, target, () => floods.delete(id)));
  flood.add(error);
}

/**
 * Logs a lock error that has reached the exception filter, unless the message's `Delivery` has already logged it.
 *
 * Since Nest 12.9, a `Delivery` can miss an error: if an Observable emits a promise, Nest awaits that promise after the
 * delivery has ended. Nest does not tell a filter which handler has failed, so the log line cannot name it.
 */
export function logUnlessLogged(error: Error): void {
  if (loggedErrors.has(error)) return;

  const reason = `${asSentence(fullMessageOf(error))} The handler may have run, so check the outcome before you resend it.`;
  logUnhandled('messageNotHandled', 'its handler or an interceptor', reason);
}

/**
 * Logs all pending summary lines before Nest kills the process. The lock services have just rejected their last waiting
 * callers, so this first waits until those rejections have been counted.
 */
export async function logLastUnhandled(): Promise<void> {
  await new Promise<void>(afterPromises);
  for (const flood of floods.values()) flood.end();
}

/** A series of messages that one handler left unhandled for the same cause. It ends after a period with no new one. */
class Flood {
  #total = 0;
  #unlogged = 0;
  #lastError: unknown;
  #timer: Timer;

  constructor(
    private readonly line: Line,
    private readonly target: string,
    private readonly onEnd: () => void,
  ) {
    this.#beginPeriod(FIRST_PERIOD_MS);
  }

  add(error: unknown): void {
    this.#total += 1;
    this.#unlogged += 1;
    this.#lastError = error;
    if (this.#total <= SINGLE_LINES) this.#log();
  }

  end(): void {
    clock.clearTimer(this.#timer);
    this.#log();
    this.onEnd();
  }

  #beginPeriod(length: number): void {
    const totalBefore = this.#total;
    const onOver = (): void => {
      if (this.#total === totalBefore) {
        this.end();
        return;
      }

      this.#log();
      this.#beginPeriod(Math.min(length * PERIOD_GROWTH, LONGEST_PERIOD_MS));
    };
    this.#timer = clock.setTimer(length, onOver, 'background');
  }

  #log(): void {
    if (this.#unlogged > 0) lockLog[this.line](this.target, this.#unlogged, this.#lastError);
    this.#unlogged = 0;
  }
}
