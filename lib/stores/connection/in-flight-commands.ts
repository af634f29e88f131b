import type { Command } from './command.interface.js';

/** How often the watch looks within the time for one command. */
const LOOKS = 10;

/** The server may be silent for half of that time. `WAIT` may take a quarter. */
const PATIENT_LOOKS = LOOKS / 2;

/** The real function, taken before a test's fake timers replace it. */
const afterPoll = setImmediate;

export interface InFlightCommandsInit {
  /** Milliseconds that the server gets for one command. */
  readonly commandTimeout: () => number;
  /** A reply takes so long that the connection may be dead. */
  readonly onSlow: () => void;
  /** The time of these commands is over. They are no longer awaited. */
  readonly onLate: (commands: readonly Command[]) => void;
}

/**
 * Knows which commands of a connection have no reply yet, and how long the server may be silent. It counts its own looks,
 * not milliseconds. So a process that stood still, however long, gives the server time to answer.
 */
export class InFlightCommands {
  /** The commands without a reply, in the order in which they were sent. A `Map` would be slow: it is empty so often. */
  readonly #sent: Command[] = [];
  #looks = 0;
  /** After how many looks something arrived last. */
  #heardAfter = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly init: InFlightCommandsInit) {}

  /** How many commands have no reply yet. */
  get size(): number {
    return this.#sent.length;
  }

  /** To be called before the command is sent. */
  add(command: Command): void {
    command.sentAtTick = this.#looks;
    this.#sent.push(command);
    if (this.#timer === undefined) this.#lookLater();
  }

  /** `false` for a command that was given up before. */
  settle(command: Command): boolean {
    // Replies come in this order, so the search is short.
    const index = this.#sent.indexOf(command);
    return index !== -1 && this.#sent.splice(index, 1).length === 1;
  }

  /** For how many ms at most this process was running while it waited for the reply. Unknown if the reply is late. */
  longestWaitFor({ sentAtTick = 0 }: Command): number {
    const looks = this.#looks - sentAtTick;
    return looks < LOOKS ? ((looks + 1) * this.init.commandTimeout()) / LOOKS : Infinity;
  }

  /** Something has arrived. */
  onReceived(): void {
    this.#heardAfter = this.#looks;
  }

  /** Ends the watch. Returns the commands without a reply. */
  end(): readonly Command[] {
    clearTimeout(this.#timer);
    return this.#sent.splice(0);
  }

  #lookLater(): void {
    const ms = this.init.commandTimeout() / LOOKS;
    const since = performance.now();
    const look = (): void => this.#look(Math.min(Math.max(1, (performance.now() - since) / ms), 2));
    this.#timer = setTimeout(() => afterPoll(look), ms).unref();
  }

  /** `count`: more than 1 if the look comes late, but 2 at most, because this process may have stood still. */
  #look(count: number): void {
    this.#timer = undefined;
    if (this.#sent.length === 0) return;
    this.#lookLater();
    this.#looks += count;
    const late = this.#sent.filter(({ sentAtTick = 0 }) => this.#looks - sentAtTick >= LOOKS);
    this.#sent.splice(0, late.length);
    if (late.length > 0) return this.init.onLate(late);
    // A server that has answered another command since is slow, but there.
    const silentSince = Math.max(this.#sent[0]?.sentAtTick ?? Infinity, this.#heardAfter);
    if (this.#looks - silentSince >= PATIENT_LOOKS) this.init.onSlow();
  }
}
