import type { Writable } from 'node:stream';
import { realNextTick, realSetImmediate } from '../../../util/time/real-time.js';

/** The smallest batch worth flushing early. A socket write costs about as much CPU time as a command. */
const MIN_BATCH = 4;

/**
 * Decides which commands of a session share a write to its socket. Their order never changes.
 *
 * Performance: a write for each command costs CPU time. But with one write for all, the app and Redis would take turns
 * instead of working at the same time. So a lone command is written at once, and those that follow it are held back
 * until they are half of the commands in flight, or until the next tick. `npm run bench` shows the effect.
 *
 * Each HTTP request arrives in its own tick. To batch across requests, a command with `mayLinger` is held until the end
 * of the event-loop turn, or until an earlier flush. `npm run bench:overhead` shows that effect. No other command may
 * wait beyond its tick: the app's next callback may block the event loop while a lease runs out.
 */
export class WriteBatches {
  #corked: Writable | undefined;
  #heldBack = 0;
  #flushAt: 'next tick' | 'end of turn' | undefined;

  /** @param inFlight - how many earlier commands have no reply yet, including those that are held back. */
  beforeWrite(socket: Writable, inFlight: number, mayLinger = false): void {
    if (inFlight === 0) return;

    if (this.#heldBack >= Math.max(MIN_BATCH, inFlight / 2)) this.#flush();
    if (this.#corked === undefined) {
      socket.cork();
      this.#corked = socket;
    }
    this.#heldBack += 1;

    // With TLS, ignore `mayLinger`. After a write, a TLS socket delays further writes until the event loop next runs
    // its immediates. So a write at the end of this turn would delay a release, a renewal or an exit in the next turn.
    const lingers = mayLinger && !('encrypted' in socket);
    if (!lingers && this.#flushAt !== 'next tick') {
      this.#flushAt = 'next tick';
      realNextTick(this.#flush);
    } else if (this.#flushAt === undefined) {
      this.#flushAt = 'end of turn';
      realSetImmediate(this.#flush);
    }
  }

  /**
   * The server may be idle after a reply, so this writes the commands that were held for the end of the event-loop
   * turn.
   *
   * This method also keeps commands from getting stuck if fake timers have replaced `setImmediate()`. A command is only
   * held while an earlier command awaits its reply, and that reply triggers the write.
   */
  onReply(): void {
    if (this.#flushAt === 'end of turn') this.#flush();
  }

  readonly #flush = (): void => {
    const socket = this.#corked;
    this.#corked = undefined;
    this.#heldBack = 0;
    this.#flushAt = undefined;
    socket?.uncork();
  };
}
