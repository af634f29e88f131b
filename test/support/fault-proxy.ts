import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import type { Checkpoint } from './checkpoint.js';
import { cleanUp } from './clean-up.js';
import { markAsRelay } from './leak-watch.js';
import { encodeReply } from './resp-frames.js';
import { FaultySession, type Faults } from './faulty-session.js';

/**
 * - `forward`: everything passes.
 * - `drop-replies`: requests pass, but replies do not.
 * - `black-hole`: connections open, but nothing passes.
 *
 * After a connection has dropped data, its replies no longer match its commands. Call `cut()` before continuing.
 */
type Mode = 'forward' | 'drop-replies' | 'black-hole';

/** A TCP proxy in front of Redis that simulates network faults. It parses RESP, so a fault can hit a single command. */
export interface FaultProxy {
  readonly url: string;
  /** Sets the mode of current and future connections. Data that was dropped is not sent later. */
  set(mode: Mode): void;
  /** Breaks all open connections. */
  cut(): void;
  /** Delays all data by `ms` in each direction. 0 turns the delay off. */
  delay(ms: number): void;
  /** Holds back replies on each new connection for its first `ms`. 0 turns the delay off. */
  delayHandshake(ms: number): void;
  /** Sends new connections to another port, or with `undefined` to the original one. Open connections stay. */
  leadTo(port: number | undefined): void;
  /** Makes each reply wait at the checkpoint before it is forwarded to the client. */
  holdReplies(at: Checkpoint): void;
  /** Closes the server side of all connections, or only of subscribers. Clients stay connected, but get no replies. */
  halfOpen(whose?: 'all' | 'subscribers'): void;
  /** The server executes the next `count` commands that contain `text`, but the connection breaks before the reply. */
  loseReplies(count: number, text: string): void;
  /** The server executes the next `count` commands that contain `text` twice. The client gets one reply. */
  duplicate(count: number, text: string): void;
  /** Answers commands that contain `text` with this error, without executing them. `undefined` turns this off. */
  refuse(error: string | undefined, text?: string): void;
  /** Replies to commands that contain `text` with this reply, without executing them. */
  replyWith(reply: unknown, text: string): void;
  /**
   * Simulates a server that was replaced behind the same address. Connections that are already open get `error` for
   * every script and `SET`, as if they still led to the old server. New connections work normally.
   */
  replaceServer(error: string): void;
  /**
   * Calls `listener` just before a command that contains `text` is forwarded. A fault that the listener sets already
   * applies to that command. Returns a function that removes the listener.
   */
  onCommand(text: string, listener: (command: string) => void): () => void;
  /** Resolves when the proxy receives a command that contains `text`. */
  passed(text: string): Promise<void>;
  /** How many connections are open. */
  readonly connections: number;
}

const WRITES = ['eval', '\r\nset\r\n'];

/** `port` is the Redis server's port, or a function that returns the port for each new connection. */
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
  markAsRelay(server);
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
