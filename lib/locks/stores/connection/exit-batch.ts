import * as fs from 'node:fs';
import type { Socket } from 'node:net';
import { realNow } from '../../../util/time/real-time.js';
import type { ExitBatch } from '../../engine/store/lock-store.interface.js';
import type { Command } from './command.interface.js';
import type { Session } from './session.js';

const POLL_INTERVAL_MS = 1;
const READ_BUFFER_BYTES = 65_536;

/**
 * Sends a session's last commands while the process exits.
 *
 * The commands must be sent in a single write. With TLS, a second write would wait for the event loop, which does not
 * run again.
 *
 * Writing them is not enough. Redis reads 16 KB at a time, and replies before it reads more. If the process is gone by
 * then, that reply fails, and Redis drops the connection with all unread commands. So the batch ends with `QUIT`, and
 * the process blocks until Redis closes the socket. `QUIT` needs no ACL permission.
 *
 * The process cannot react to `NOSCRIPT`, so the batch includes the source of each script that it uses. Each source is
 * sent only once, because data that does not fit into the socket's buffer is lost.
 */
export class SessionExitBatch implements ExitBatch {
  readonly #socket: Socket;
  readonly #writeCollected: () => void;
  #deadline = -Infinity;

  /** Starts buffering everything that the session writes, until `write()` is called. */
  constructor(
    private readonly session: Session,
    private readonly takeBacklog: () => readonly Command[],
    private readonly timeoutMs: number,
  ) {
    this.#socket = session.client.stream;
    this.#writeCollected = collectWrites(this.#socket);
    session.beginExit();
  }

  write(): void {
    const { session } = this;
    for (const command of this.takeBacklog()) session.send(command);

    // An idle session must not delay the exit.
    if (session.inFlight > 0) {
      session.client.quit().catch(() => undefined);
      this.#deadline = realNow() + this.timeoutMs;
    }

    this.#writeCollected();
  }

  waitUntilExecuted(): void {
    const descriptor = descriptorOf(this.#socket);
    if (descriptor === undefined) return;

    const buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES);
    while (realNow() < this.#deadline) {
      const outcome = discardReplies(descriptor, buffer);
      if (outcome === 'closed') return;
      if (outcome === 'empty') sleepSync(POLL_INTERVAL_MS);
    }
  }
}

/**
 * Holds back what is written to the socket, and returns a function that writes it as one chunk. Corking alone keeps a
 * chunk for each command, and Node writes only 2,048 chunks (twice `IOV_MAX`) before it waits for the event loop.
 */
function collectWrites(socket: Socket): () => void {
  // The session may have buffered earlier commands. Cork the socket, so that they are part of the same write.
  socket.cork();

  const chunks: Uint8Array[] = [];
  const write = socket.write.bind(socket);
  socket.write = (chunk: Uint8Array | string): boolean => {
    chunks.push(typeof chunk === 'string' ? Buffer.from(chunk) : chunk);
    return true;
  };

  return () => {
    socket.write = write;
    if (chunks.length > 0) socket.write(Buffer.concat(chunks));
    while (socket.writableCorked > 0) socket.uncork();
  };
}

/**
 * Node has no public way to read from a socket synchronously, so this takes the file descriptor from its handle. On
 * Windows, a socket has none. Checked against Node 26. The process-exit tests fail if this stops working.
 */
function descriptorOf(socket: Socket): number | undefined {
  const { _handle: handle } = socket as { readonly _handle?: { readonly fd?: number } | null };
  const descriptor = handle?.fd ?? -1;
  return descriptor >= 0 ? descriptor : undefined;
}

/** Reads what has arrived, without waiting. Only the end of the stream matters, so TLS need not be decrypted. */
function discardReplies(descriptor: number, buffer: Buffer): 'discarded' | 'empty' | 'closed' {
  try {
    return fs.readSync(descriptor, buffer) > 0 ? 'discarded' : 'closed';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 'empty' : 'closed';
  }
}

function sleepSync(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)), 0, 0, ms);
}
