import { connect, type Socket } from 'node:net';
import type { Checkpoint } from './checkpoint.js';
import { RespFrames } from './resp-frames.js';

/** The current fault settings, shared by all connections of a proxy. */
export interface Faults {
  mode: 'forward' | 'drop-replies' | 'black-hole';
  /** The delay of all data, in ms for each direction. */
  delay: number;
  /** How many ms a new connection has to wait for its first reply. */
  handshakeDelay: number;
  /** If set, each reply waits at this checkpoint before it is forwarded. */
  replies: Checkpoint | undefined;
  lost: Count;
  doubled: Count;
  fakeReply: FakeReply | undefined;
  readonly listeners: Set<{ readonly text: string; readonly notify: (command: string) => void }>;
}

/** A reply that the proxy sends in place of the server's, for commands that contain one of `texts`. */
interface FakeReply {
  readonly reply: string;
  readonly texts: readonly string[];
}

/** How many commands with this text a fault will still affect. */
interface Count {
  count: number;
  readonly text: string;
}

/** What the proxy does with a reply: forward it, break the connection (`lose`), or send a replacement. */
type Fate = 'pass' | 'lose' | { readonly replacement: string };

/** Sent to Redis instead of a command whose reply is faked. The fake replaces the PONG, so replies stay in order. */
const PING = '*1\r\n$4\r\nPING\r\n';

/** One client connection through the proxy, together with its connection to Redis. */
export class FaultySession {
  /** A fake reply for this connection only. It overrides the shared one until the connection closes. */
  fakeReply: FakeReply | undefined;
  readonly #client: Socket;
  readonly #upstream: Socket;
  readonly #faults: Faults;
  /** What will happen to the replies of the commands that are in flight. */
  readonly #fates: Fate[] = [];
  #isHalfOpen = false;
  #hasSubscribed = false;

  constructor(client: Socket, port: number, faults: Faults, onClose: () => void) {
    this.#client = client;
    this.#upstream = connect(port, '127.0.0.1');
    this.#faults = faults;
    const [requests, replies] = [new RespFrames(), new RespFrames()];
    const [toServer, toClient] = [
      new Lane(this.#upstream, faults),
      new Lane(client, faults, performance.now() + faults.handshakeDelay),
    ];
    client.on('data', (chunk: Buffer) =>
      inOneChunk(this.#upstream, () => requests.push(chunk).forEach((frame) => this.#onRequest(frame, toServer))),
    );
    this.#upstream.on('data', (chunk: Buffer) =>
      inOneChunk(client, () => replies.push(chunk).forEach((frame) => this.#onReply(frame, toClient))),
    );
    for (const socket of [client, this.#upstream]) {
      socket.on('error', () => undefined);
      socket.setNoDelay(true);
    }
    client.on('close', () => {
      this.cut();
      onClose();
    });
    this.#upstream.on('close', () => {
      if (!this.#isHalfOpen) this.cut();
    });
  }

  get hasSubscribed(): boolean {
    return this.#hasSubscribed;
  }

  cut(): void {
    this.#client.destroy();
    this.#upstream.destroy();
  }

  halfOpen(): void {
    this.#isHalfOpen = true;
    this.#upstream.destroy();
  }

  #onRequest(frame: string, toServer: Lane): void {
    const { listeners } = this.#faults;
    const command = frame.toLowerCase();
    if (command.includes('\r\nsubscribe\r\n')) this.#hasSubscribed = true;
    for (const { text, notify } of [...listeners]) if (command.includes(text.toLowerCase())) notify(frame);
    const { mode, lost, doubled } = this.#faults;
    const fakeReply = this.fakeReply ?? this.#faults.fakeReply;
    if (mode === 'black-hole' || this.#isHalfOpen) return;
    if (fakeReply?.texts.some((text) => command.includes(text.toLowerCase())) === true) {
      this.#fates.push({ replacement: fakeReply.reply });
      return toServer.send(PING);
    }
    this.#fates.push(tryHit(lost, command) ? 'lose' : 'pass');
    toServer.send(frame);
    if (!tryHit(doubled, command)) return;
    this.#fates.push({ replacement: '' });
    toServer.send(frame);
  }

  #onReply(frame: string, toClient: Lane): void {
    // A pushed message is not the reply to a command.
    const fate = frame.startsWith('>') ? 'pass' : (this.#fates.shift() ?? 'pass');
    if (this.#faults.mode !== 'forward') return;
    if (fate === 'lose') return this.cut();
    const reply = fate === 'pass' ? frame : fate.replacement;
    const { replies } = this.#faults;
    if (replies === undefined) toClient.send(reply);
    else void replies.pass().then(() => toClient.send(reply));
  }
}

/** One direction of a connection. Data arrives in the order in which it was sent. */
class Lane {
  #tail = Promise.resolve();
  #waiting = 0;

  constructor(
    private readonly socket: Socket,
    private readonly faults: Faults,
    private readonly notBefore = 0,
  ) {}

  send(bytes: string): void {
    const now = performance.now();
    const due = Math.max(now + this.faults.delay, this.notBefore);
    if (due <= now && this.#waiting === 0) return this.#write(bytes);
    this.#waiting += 1;
    this.#tail = this.#tail
      .then(() => until(due))
      .then(() => {
        this.#waiting -= 1;
        this.#write(bytes);
      });
  }

  #write(bytes: string): void {
    if (bytes !== '' && this.socket.writable) this.socket.write(bytes, 'latin1');
  }
}

/** Batches all writes of `send` into one chunk, so that the receiver reads them in one turn of the event loop. */
function inOneChunk(socket: Socket, send: () => void): void {
  socket.cork();
  send();
  socket.uncork();
}

/** Waits until `due`. Sets no timer if that time has passed, because a timer takes at least a millisecond. */
function until(due: number): Promise<void> | undefined {
  const left = due - performance.now();
  return left <= 0 ? undefined : new Promise((resolve) => void setTimeout(resolve, left));
}

function tryHit(fault: Count, command: string): boolean {
  if (fault.count === 0 || !command.includes(fault.text.toLowerCase())) return false;
  fault.count -= 1;
  return true;
}
