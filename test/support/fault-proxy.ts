import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import type { Checkpoint } from './checkpoint.js';
import { cleanUp } from './clean-up.js';
import { isRelay } from './leak-watch.js';
import { encodeReply } from './resp-frames.js';
import { FaultySession, type Faults } from './faulty-session.js';

/**
 * - `forward`: everything passes.
 * - `drop-replies`: requests pass, but replies do not.
 * - `black-hole`: connections open, but nothing passes.
 *
 * A connection that has lost data cannot be used afterwards, so cut it.
 */
type Mode = 'forward' | 'drop-replies' | 'black-hole';

/**
 * A TCP proxy in front of a Redis server, which simulates faults of the network. It parses the protocol, so a fault can
 * affect a single command.
 */
export interface FaultProxy {
  readonly url: string;
  /** Sets the mode of present and future connections. Lost data does not come back. */
  set(mode: Mode): void;
  /** Breaks all open connections. */
  cut(): void;
  /** Delays all data by `ms` milliseconds in each direction. 0 ends that. */
  delay(ms: number): void;
  /** Lets each new connection wait this many ms for its first reply. 0 ends that. */
  delayHandshake(ms: number): void;
  /** Lets new connections lead to another server, and with `undefined` to the first one again. Open ones stay. */
  leadTo(port: number | undefined): void;
  /** Lets each reply wait at the checkpoint before it passes. */
  holdReplies(at: Checkpoint): void;
  /**
   * Breaks the server's end of all open connections, or only of those with subscriptions. The clients' ends stay open,
   * but get no replies.
   */
  halfOpen(whose?: 'all' | 'subscribers'): void;
  /** The server executes the next `count` commands that contain `text`, but the connection breaks before the reply. */
  loseReplies(count: number, text: string): void;
  /** The server executes the next `count` commands that contain `text` twice. The client gets one reply. */
  duplicate(count: number, text: string): void;
  /** Replies to commands that contain `text` with this error, without executing them. `undefined` ends that. */
  refuse(error: string | undefined, text?: string): void;
  /** Replies to commands that contain `text` with this reply, without executing them. */
  replyWith(reply: unknown, text: string): void;
  /**
   * Lets the address lead to another server with the same data. On the connections that are open now, the old server
   * stays, and replies to each script and each `SET` with this error.
   */
  replaceServer(error: string): void;
  /**
   * Calls `listener` before a command that contains `text` passes. Faults that are set there already affect the
   * command. Returns a function that ends it.
   */
  onCommand(text: string, listener: (command: string) => void): () => void;
  /** Resolves when a command that contains `text` passes. */
  passed(text: string): Promise<void>;
  /** How many connections are open. */
  readonly connections: number;
}

const WRITES = ['eval', '\r\nset\r\n'];

/** `port`: of the server, or a function that returns it for each new connection. */
export async function startFaultProxy(port: number | (() => number)): Promise<FaultProxy> {
  const faults: Faults = {
    mode: 'forward',
    delay: 0,
    handshakeDelay: 0,
    replies: undefined,
    lost: { count: 0, text: '' },
    doubled: { count: 0, text: '' },
    fakeReply: undefined,
    listeners: new Set(),
  };
  const sessions = new Set<FaultySession>();
  let other: number | undefined;
  const server = createServer((client) => {
    const session = new FaultySession(client, other ?? (typeof port === 'number' ? port : port()), faults, () =>
      sessions.delete(session),
    );
    sessions.add(session);
  });
  isRelay(server);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const cut = (): void => sessions.forEach((session) => session.cut());
  const onCommand: FaultProxy['onCommand'] = (text, notify) => {
    const listener = { text, notify };
    faults.listeners.add(listener);
    return () => void faults.listeners.delete(listener);
  };
  cleanUp(async () => {
    server.close();
    cut();
    await once(server, 'close');
  });
  return {
    url: `redis://127.0.0.1:${(server.address() as AddressInfo).port}`,
    set: (mode) => void (faults.mode = mode),
    cut,
    delay: (ms) => void (faults.delay = ms),
    delayHandshake: (ms) => void (faults.handshakeDelay = ms),
    leadTo: (next) => void (other = next),
    holdReplies: (at) => void (faults.replies = at),
    halfOpen: (whose = 'all') =>
      sessions.forEach((session) => {
        if (whose === 'all' || session.hasSubscribed) session.halfOpen();
      }),
    loseReplies: (count, text) => void (faults.lost = { count, text }),
    duplicate: (count, text) => void (faults.doubled = { count, text }),
    refuse: (error, text = 'eval') =>
      void (faults.fakeReply = error === undefined ? undefined : { reply: `-${error}\r\n`, texts: [text] }),
    replyWith: (reply, text) => void (faults.fakeReply = { reply: encodeReply(reply), texts: [text] }),
    replaceServer: (error) =>
      sessions.forEach((session) => (session.fakeReply ??= { reply: `-${error}\r\n`, texts: WRITES })),
    onCommand,
    passed: (text) =>
      new Promise((resolve) => {
        const stop = onCommand(text, () => {
          stop();
          resolve();
        });
      }),
    get connections() {
      return sessions.size;
    },
  };
}
