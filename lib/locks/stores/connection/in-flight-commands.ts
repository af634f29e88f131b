import { nativeClock, type Clock } from '../../../util/time/clock.js';
import { realSetImmediate } from '../../../util/time/real-time.js';
import { Stopwatch } from '../../../util/time/stopwatch.js';
import type { Command } from './command.interface.js';

/**
 * If no reply arrives for this fraction of the command timeout, the socket may be dead. The fraction must exceed a
 * quarter, because `WAIT` may block a healthy connection for that long.
 */
const SUSPECT_AFTER = 1 / 2;

/** The longest time between two stopwatch samples, as a fraction of the command timeout. */
const MAX_SAMPLE_GAP = 1 / 10;

/**
 * A clock whose timers call back only after the event loop has read its sockets, so that a command whose reply has
 * arrived does not time out. It uses the real `setImmediate()`, so a test that advances fake timers does not use up a
 * real server's timeout.
 */
const clockAfterSocketReads: Clock = {
  ...nativeClock,
  setTimer: (delay, callback, keepAlive) => nativeClock.setTimer(delay, () => realSetImmediate(callback), keepAlive),
};

export interface InFlightCommandsInit {
  /** How long the server may take for one command, in ms. */
  readonly commandTimeout: () => number;
  /** Called when the server has been silent for so long that the socket may be dead. */
  readonly onSlow: () => void;
  /** Called with the commands that have timed out. They are no longer tracked. */
  readonly onTimeout: (commands: readonly Command[]) => void;
}

/**
 * The commands of one session that have no reply yet, and their timeouts.
 *
 * Performance: all commands share one stopwatch. Timeouts are checked each time it samples the clock, and it stops when
 * a sample finds no command in flight.
 */
export class InFlightCommands {
  /** Oldest first. Performance: a `Map` is slower than an array here, because the collection is so often emptied. */
  readonly #commands: Command[] = [];
  /** The clock for command timeouts, in ms: the total stopwatch time so far. It advances with each sample. */
  #nowMs = 0;
  #lastReceivedAtMs = 0;
  #stopwatch: Stopwatch | undefined;

  constructor(private readonly init: InFlightCommandsInit) {}

  get size(): number {
    return this.#commands.length;
  }

  /** The commands that have no reply yet, oldest first. */
  get all(): readonly Command[] {
    return this.#commands;
  }

  /** Starts the command's timeout. Call this before sending the command. */
  add(command: Command): void {
    command.sentAtMs = this.#nowMs;
    this.#commands.push(command);
    if (this.#stopwatch === undefined) this.#startStopwatch();
  }

  /** Stops tracking the command. Returns false if it has already timed out, or was returned by `close()`. */
  tryRemove(command: Command): boolean {
    // Replies arrive in the order of the commands, so the search is short.
    const index = this.#commands.indexOf(command);
    if (index === -1) return false;

    this.#commands.splice(index, 1);
    return true;
  }

  /** An upper bound on the command's round trip in ms, not counting event-loop stalls. `Infinity` if it timed out. */
  maxRoundTripOf({ sentAtMs }: Command): number {
    const timeout = this.init.commandTimeout();
    const age = this.#nowMs - sentAtMs;
    return age < timeout ? age + timeout * MAX_SAMPLE_GAP : Infinity;
  }

  /** A reply or a message has arrived, so the server is alive. */
  onReceived(): void {
    this.#lastReceivedAtMs = this.#nowMs;
  }

  /** Stops the stopwatch, and returns the unanswered commands. */
  close(): readonly Command[] {
    this.#stopwatch?.stop();
    return this.#commands.splice(0);
  }

  #startStopwatch(): void {
    const startMs = this.#nowMs;
    const limitMs = this.init.commandTimeout();

    const onSample = (elapsedMs: number): void => {
      this.#nowMs = startMs + elapsedMs;
      if (this.#commands.length === 0) {
        this.#stopwatch?.stop();
        this.#stopwatch = undefined;
        return;
      }

      if (elapsedMs >= limitMs) this.#startStopwatch();
      this.#checkCommands();
    };
    this.#stopwatch = new Stopwatch(clockAfterSocketReads, limitMs, { onSample });
  }

  #checkCommands(): void {
    const timeout = this.init.commandTimeout();

    const timedOut = this.#commands.filter(({ sentAtMs }) => this.#nowMs >= sentAtMs + timeout);
    if (timedOut.length > 0) {
      this.#commands.splice(0, timedOut.length);
      this.init.onTimeout(timedOut);
      return;
    }

    // A server that has replied to another command in the meantime is slow, but alive.
    const silentSince = Math.max(this.#commands[0]?.sentAtMs ?? Infinity, this.#lastReceivedAtMs);
    if (this.#nowMs - silentSince >= timeout * SUSPECT_AFTER) this.init.onSlow();
  }
}
