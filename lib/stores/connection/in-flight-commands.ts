import { nativeClock, type Clock } from '../../engine/time/clock.js';
import { realSetImmediate } from '../../engine/time/real-time.js';
import { Stopwatch } from '../../engine/time/stopwatch.js';
import type { Command } from './command.interface.js';

/**
 * After this share of the command timeout without a reply, the socket may be dead. It is more than the quarter for
 * which `WAIT` may block a healthy connection.
 */
const SUSPECT_AFTER = 1 / 2;

/** The longest time between two stopwatch samples, as a share of the command timeout. */
const MAX_LOOK = 1 / 10;

/**
 * A clock whose timers call back only after the event loop has read its sockets, so that a command whose reply has
 * arrived does not time out. It uses the real `setImmediate()`, so a test that advances fake timers does not use up a
 * real server's timeout.
 */
const readingClock: Clock = {
  ...nativeClock,
  setTimer: (delay, callback, keepAlive) => nativeClock.setTimer(delay, () => realSetImmediate(callback), keepAlive),
};

export interface InFlightCommandsInit {
  /** How long the server may take for one command, in ms. */
  readonly commandTimeout: () => number;
  /** The server has been silent for so long that the socket may be dead. */
  readonly onSlow: () => void;
  /** These commands have timed out, and were removed. */
  readonly onTimeout: (commands: readonly Command[]) => void;
}

/**
 * The commands of one session that have no reply yet, and their timeouts.
 *
 * Performance: all commands share one stopwatch. Timeouts are checked each time it samples the clock, and it stops when
 * a sample finds no command in flight.
 */
export class InFlightCommands {
  /** The oldest first. Performance: a `Map` is slower than an array here, because it would become empty so often. */
  readonly #commands: Command[] = [];
  /** The time base for command timeouts: the total that the stopwatches had measured at the last sample. */
  #nowMs = 0;
  #lastReceivedAtMs = 0;
  #stopwatch: Stopwatch | undefined;

  constructor(private readonly init: InFlightCommandsInit) {}

  get size(): number {
    return this.#commands.length;
  }

  /** The oldest comes first. */
  get all(): readonly Command[] {
    return this.#commands;
  }

  /** To be called before the command is sent. */
  add(command: Command): void {
    command.sentAtMs = this.#nowMs;
    this.#commands.push(command);
    if (this.#stopwatch === undefined) this.#startStopwatch();
  }

  /** Returns false if the command has already timed out, or was returned by `close()`. */
  tryRemove(command: Command): boolean {
    // Replies arrive in the order of the commands, so the search is short.
    const index = this.#commands.indexOf(command);
    if (index === -1) return false;

    this.#commands.splice(index, 1);
    return true;
  }

  /** An upper bound on the command's round trip in ms, without event-loop stalls. Unknown after a timeout. */
  maxRoundTripOf({ sentAtMs = 0 }: Command): number {
    const timeout = this.init.commandTimeout();
    const age = this.#nowMs - sentAtMs;
    return age < timeout ? age + timeout * MAX_LOOK : Infinity;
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

    const onLook = (elapsedMs: number): void => {
      this.#nowMs = startMs + elapsedMs;
      if (this.#commands.length === 0) {
        this.#stopwatch?.stop();
        this.#stopwatch = undefined;
        return;
      }

      if (elapsedMs >= limitMs) this.#startStopwatch();
      this.#checkCommands();
    };
    this.#stopwatch = new Stopwatch(readingClock, limitMs, { onLook });
  }

  #checkCommands(): void {
    const timeout = this.init.commandTimeout();

    const timedOut = this.#commands.filter(({ sentAtMs = 0 }) => this.#nowMs >= sentAtMs + timeout);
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
