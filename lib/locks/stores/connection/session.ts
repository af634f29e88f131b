import { AsyncResource } from 'node:async_hooks';
import type { Redis } from 'ioredis';
import { digest } from '../../../util/crypto.js';
import { nativeClock } from '../../../util/time/clock.js';
import { Stopwatch } from '../../../util/time/stopwatch.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { AdaptiveTimeouts } from './adaptive-timeouts.js';
import type { Address } from './address.js';
import type { Command, OpenSession } from './command.interface.js';
import { InFlightCommands } from './in-flight-commands.js';
import {
  commandTimeoutFailure,
  disconnectFailure,
  isForbidden,
  isNoMaster,
  isNoScript,
  isReply,
  toStoreFailure,
  withoutCommand,
} from './redis-failure.js';
import type { Script } from './script.interface.js';
import { explainEarlyClose, explainWrongName, isWrongName, openingTimeoutError, resetSocket } from './socket.js';
import { WriteBatches } from './write-batches.js';

/** Creates the ioredis client of a session, with the current address and login. The client is not connected yet. */
export type CreateClient = (session: Session, overrides?: ClientOverrides) => Promise<Redis>;

/** Overrides the address or the database in the user's options for one client. */
export interface ClientOverrides extends Partial<Address> {
  readonly db?: number;
}

export interface SessionInit {
  readonly createClient: CreateClient;
  /** Sends a command that shows whether the server can be used. Rejects if it cannot. */
  readonly handshake: (client: Redis) => Promise<unknown>;
  /** Called with each message on a channel to which `handshake` subscribes. */
  readonly onMessage?: (message: string) => void;
  /** Whether the process may exit while no command is in flight. */
  readonly isBackground: boolean;
}

/** Receives a session's events. There are none after the listener itself has closed the session. */
export interface SessionListener {
  readonly timeouts: Pick<AdaptiveTimeouts, 'openingTimeout' | 'commandTimeout'>;
  /** The handshake has succeeded, and commands can be sent. */
  onOpen?(session: Session): void;
  onReply?(session: Session, roundTripMs: number): void;
  /** Called when connecting takes longer than `openingTimeout`. Without this method, the session gives up. */
  onSlowConnect?(session: Session, error: Error): 'keep trying' | 'give up';
  /** The session may be dead or stale, so another one should be dialed. */
  onSuspect?(session: Session): void;
  /** Called after commands have timed out and failed. */
  onCommandTimeout?(session: Session): void;
  /** The session could not be opened, or broke. The oldest of the `unanswered` commands comes first. */
  onClose(session: Session, error: Error | undefined, unanswered: readonly Command[]): void;
}

/**
 * Runs before a reply is delivered. While the server may be a former master, the check returns a promise that never
 * rejects, and the reply waits for it. Pub/sub messages need no check, because no message gives a caller a lock.
 */
export type MasterCheck = () => Promise<void> | undefined;

/** After a transient error, a session is only replaced if it is this old. A sooner dial would reach the same server. */
const MIN_AGE_TO_REPLACE_MS = 1_000;

/** How long the app may take to provide credentials. The `openingTimeout` only starts after that. */
const LOGIN_LIMIT_MS = 30_000;

/** How long a dial may go on after its `openingTimeout`, if the listener wants to keep trying. */
const SLOW_DIAL_LIMIT_MS = 30_000;

/** Commands run outside the caller's async context. Otherwise, the app's tracer would record them and their keys. */
const detachedContext = new AsyncResource('nestjs-redis-lock');

/**
 * One socket to a server, from connect to close. A session never reconnects: `Connection` creates the next one.
 *
 * | State   | Meaning                                                  | Next state                       |
 * |---------|----------------------------------------------------------|----------------------------------|
 * | opening | finds the address and login, connects, and shakes hands  | open, or closed if that fails    |
 * | open    | sends commands, and delivers replies and messages        | closed                           |
 * | closed  | has returned its unanswered commands, and fails new ones | none                             |
 */
export class Session implements OpenSession {
  readonly #inFlight: InFlightCommands;
  /** Commands whose replies are held back until the `MasterCheck` has ended, oldest first. */
  readonly #heldBack = new Set<Command>();
  /** Maps the source of each script that this session has sent to its SHA-1 hash. */
  readonly #loadedScripts = new Map<string, string>();
  readonly #batches = new WriteBatches();
  readonly #closed = new AbortController();
  #state: 'opening' | 'open' | 'closed' = 'opening';
  #client: Redis | undefined;
  #isStale = false;
  #refusals = 0;
  #fastestRoundTripMs = Infinity;
  #openedAt = Infinity;
  #lastReceivedAt = -Infinity;
  #lastAnsweredAt = -Infinity;
  #lastError: Error | undefined;
  #masterCheck: MasterCheck | undefined;
  #openingTimer: Stopwatch | undefined;

  constructor(
    private readonly init: SessionInit,
    private readonly listener: SessionListener,
  ) {
    this.#inFlight = new InFlightCommands({
      commandTimeout: () => listener.timeouts.commandTimeout,
      onSlow: () => listener.onSuspect?.(this),
      onTimeout: (commands) => {
        this.#unrefIfIdle();
        for (const command of commands) command.onFailure(commandTimeoutFailure(listener.timeouts.commandTimeout));
        listener.onCommandTimeout?.(this);
      },
    });

    this.#startOpeningTimer(LOGIN_LIMIT_MS);
    detachedContext.runInAsyncScope(() => {
      init.createClient(this).then(
        (client) => this.#connect(client),
        (error: unknown) => this.fail(error),
      );
    });
  }

  get client(): Redis {
    if (this.#client === undefined) throw new Error('The connection has not begun yet.');
    return this.#client;
  }

  /** How many commands have no reply yet. */
  get inFlight(): number {
    return this.#inFlight.size;
  }

  /** The shortest time in which a command of this session got its reply, in ms. */
  get fastestRoundTripMs(): number {
    return this.#fastestRoundTripMs;
  }

  /** Whether every command has been answered or has failed. */
  get isIdle(): boolean {
    return this.#inFlight.size === 0 && this.#heldBack.size === 0;
  }

  /** Whether the session still works, but should be replaced. */
  get isStale(): boolean {
    return this.#isStale;
  }

  /** How many commands the server has refused as forbidden or unsupported. */
  get refusals(): number {
    return this.#refusals;
  }

  /** When the last reply or message arrived, by the monotonic clock. */
  get lastReceivedAt(): number {
    return this.#lastReceivedAt;
  }

  /**
   * When the last command that has got a reply was sent, by the monotonic clock. The server was certainly up after
   * that. `lastReceivedAt` does not prove as much, because a process that was frozen reads old replies.
   */
  get lastAnsweredAt(): number {
    return this.#lastAnsweredAt;
  }

  get closedSignal(): AbortSignal {
    return this.#closed.signal;
  }

  /**
   * Sets the check that runs before each reply is delivered. If the session closes while the check is holding back a
   * reply, that command counts as unanswered.
   */
  beforeEachReply(check: MasterCheck): void {
    this.#masterCheck = check;
  }

  send(command: Command): void {
    if (this.#state === 'closed') {
      command.onFailure(disconnectFailure(this.#lastError));
      return;
    }

    const { stream } = this.client;
    const inFlight = this.#inFlight.size;
    if (this.init.isBackground && inFlight === 0) stream.ref();
    this.#batches.beforeWrite(stream, inFlight, command.mayLinger);

    this.#inFlight.add(command);
    const sentAt = performance.now();
    const pendingReply = detachedContext.runInAsyncScope(command.send, command, this);
    pendingReply.then(
      (reply) => {
        const isAwaited = this.#trySettle(command);
        this.#recordReply(sentAt, this.#inFlight.maxRoundTripOf(command));
        if (isAwaited) this.#deliver(command, reply);
      },
      (error: unknown) => this.#onError(command, sentAt, error),
    );
  }

  /** Runs a script. Sends its source (EVAL) the first time, and only its hash (EVALSHA) from then on. */
  run({ lua }: Script, keys: readonly string[], args: readonly string[]): Promise<unknown> {
    // Performance: ioredis accepts an array, and spreading two arrays into a call allocates several times as much.
    const keysAndArgs = keys.concat(args);
    const sha = this.#loadedScripts.get(lua);
    if (sha !== undefined) return this.client.evalsha(sha, keys.length, keysAndArgs);

    this.#loadedScripts.set(lua, digest('sha1', lua, 'hex'));
    return this.client.eval(lua, keys.length, keysAndArgs);
  }

  /** Makes the next run of this script send its source again. */
  forgetScript({ lua }: Script): void {
    this.#loadedScripts.delete(lua);
  }

  /**
   * Prepares for process exit, after which no reply is read. A `NOSCRIPT` error would then go unnoticed, so each
   * script's source is sent again, and the commands in flight that have `isRepeatedAtExit` are resent in order.
   */
  beginExit(): void {
    this.#loadedScripts.clear();

    for (const command of this.#inFlight.all) {
      if (command.script?.isRepeatedAtExit !== true) continue;
      detachedContext.runInAsyncScope(command.send, command, this).catch(() => undefined);
    }
  }

  /** Asks the listener to replace this session. This session keeps working until the new one is open. */
  markStale(): void {
    this.#isStale = true;
    this.listener.onSuspect?.(this);
  }

  /** Closes gracefully: what has been written still reaches the server. Returns the unanswered commands. */
  close(): readonly Command[] {
    this.#state = 'closed';
    this.#openingTimer?.stop();
    this.#closed.abort();
    this.#ignoreLaterErrors();
    this.#client?.disconnect();

    const unanswered = [...this.#heldBack, ...this.#inFlight.close()];
    this.#heldBack.clear();
    return unanswered;
  }

  /** Closes at once. Unsent data is discarded, so it cannot reach the server late. Returns the unanswered commands. */
  destroy(): readonly Command[] {
    const socket = this.#socket;
    this.#ignoreLaterErrors();

    // The reset has to come first, because `close()` ends the socket, and an ending socket cannot be reset.
    if (socket !== undefined) resetSocket(socket);
    return this.close();
  }

  /** Destroys the session, and reports that to the listener. */
  fail(error?: unknown): void {
    if (this.#state === 'closed') return;

    if (error !== undefined) this.#lastError = withoutCommand(error);
    if (this.#state === 'opening') this.#lastError = explainEarlyClose(this.#lastError);
    this.listener.onClose(this, this.#lastError, this.destroy());
  }

  // Opening

  /** Undefined until the client starts to connect. */
  get #socket(): Redis['stream'] | undefined {
    return this.#client?.stream;
  }

  #connect(client: Redis): void {
    if (this.#state === 'closed') return;

    this.#client = client;
    this.#startOpeningTimer(this.listener.timeouts.openingTimeout);

    client.on('error', (error: Error) => this.#onClientError(error));
    client.on('connect', () => this.#unrefIfIdle());
    client.on('ready', () => void this.#handshake());
    client.on('end', () => this.fail());
    client.on('message', (_channel: string, message: string) => {
      // A subscriber gets few replies, so messages also count as a sign of life.
      this.#inFlight.onReceived();
      this.#lastReceivedAt = performance.now();
      this.init.onMessage?.(message);
    });

    // The rejection can be ignored, because the `error` and `end` events report the failure.
    client.connect().catch(() => undefined);
  }

  #onClientError(error: Error & { readonly command?: { readonly name: string } }): void {
    this.#ignoreLaterErrors();
    // Ignore a failed SELECT. The handshake selects the database again, and handles the error there.
    if (error.command?.name === 'select') return;

    this.#lastError = isWrongName(error) ? explainWrongName(error) : withoutCommand(error);
    if (this.#state === 'opening' && isReply(error)) this.fail();
  }

  /** ioredis only handles a socket's first error. TLS may report a second one, which would end the process. */
  #ignoreLaterErrors(): void {
    this.#socket?.on('error', () => undefined);
  }

  #startOpeningTimer(ms: number): void {
    this.#openingTimer?.stop();
    const keepAlive = this.init.isBackground ? 'background' : 'process';
    this.#openingTimer = new Stopwatch(nativeClock, ms, { keepAlive, onLimit: () => this.#onSlowConnect() });
  }

  /** Tells the listener why opening has timed out. The listener decides whether the session gets more time. */
  #onSlowConnect(): void {
    const error = this.#lastError ?? openingTimeoutError(this.#socket);

    if (this.listener.onSlowConnect?.(this, error) === 'keep trying') {
      this.#openingTimer = new Stopwatch(nativeClock, SLOW_DIAL_LIMIT_MS, { onLimit: () => this.fail(error) });
    } else {
      this.fail(error);
    }
  }

  async #handshake(): Promise<void> {
    const sentAt = performance.now();
    const stopwatch = new Stopwatch(nativeClock, this.listener.timeouts.openingTimeout);
    try {
      await this.init.handshake(this.client);
    } catch (error) {
      this.fail(isConnectionLoss(error) ? undefined : error);
      return;
    } finally {
      stopwatch.stop();
    }
    if (this.#state !== 'opening') return;

    this.#openingTimer?.stop();
    this.#state = 'open';
    this.#lastError = undefined;
    this.#openedAt = performance.now();

    this.#recordReply(sentAt, stopwatch.elapsedMs);
    this.#unrefIfIdle();
    this.listener.onOpen?.(this);
  }

  // Replies and messages

  /** Records a reply and reports its round trip. Time above `maxRoundTripMs` was an event-loop stall, and is cut. */
  #recordReply(sentAt: number, maxRoundTripMs: number): void {
    this.#inFlight.onReceived();
    this.#lastReceivedAt = performance.now();
    this.#lastAnsweredAt = sentAt;

    const roundTripMs = Math.min(this.#lastReceivedAt - sentAt, maxRoundTripMs);
    this.#fastestRoundTripMs = Math.min(this.#fastestRoundTripMs, roundTripMs);
    this.listener.onReply?.(this, roundTripMs);
  }

  #deliver(command: Command, reply: unknown): void {
    const check = this.#masterCheck?.();
    if (check === undefined || command.script?.skipsMasterCheck === true) {
      command.onReply(reply);
      return;
    }

    this.#heldBack.add(command);
    this.#socket?.ref();
    void check.then(() => this.#deliverHeldBack(command, reply));
  }

  #deliverHeldBack(command: Command, reply: unknown): void {
    if (!this.#heldBack.delete(command)) return;

    this.#unrefIfIdle();
    command.onReply(reply);
  }

  #onError(command: Command, sentAt: number, error: unknown): void {
    // When the socket is lost, ioredis rejects each command before it emits `end`. The commands stay unanswered.
    if (isConnectionLoss(error)) {
      this.fail();
      return;
    }

    // The server is not a master, and has not executed the command. Leave it unanswered, so that it can be resent.
    if (isNoMaster(error)) {
      command.wasRefused = true;
      this.fail(error);
      return;
    }
    if (!this.#trySettle(command)) return;

    // The server's script cache was flushed, so each script's source has to be sent again.
    if (isNoScript(error)) {
      this.#loadedScripts.clear();
      this.send(command);
      return;
    }

    if (isForbidden(error as Error)) this.#refusals += 1;
    const replaceableAt = this.#openedAt + MIN_AGE_TO_REPLACE_MS;
    const failure = toStoreFailure(error, command.script?.lua, Math.min(sentAt, replaceableAt));
    command.onFailure(failure);

    // After a transient error, reconnect. The address may now lead to another server that would accept the command.
    const isReasonToReconnect = failure.transient && command.script?.expectsErrors !== true;
    if (isReasonToReconnect && performance.now() >= replaceableAt) this.markStale();
    this.#recordReply(sentAt, this.#inFlight.maxRoundTripOf(command));
  }

  /** Stops tracking an answered command. Returns false if it has already timed out, or was returned as unanswered. */
  #trySettle(command: Command): boolean {
    const isAwaited = this.#inFlight.tryRemove(command);
    this.#batches.onReply();
    this.#unrefIfIdle();
    return isAwaited;
  }

  /** An idle background session does not keep the process alive. */
  #unrefIfIdle(): void {
    if (this.init.isBackground && this.isIdle) this.#socket?.unref();
  }
}

/**
 * Whether ioredis has rejected a command because its socket is gone. ioredis uses a plain `Error` for that, so this is
 * true for any error that is neither a server reply nor a `StoreFailure`.
 */
function isConnectionLoss(error: unknown): boolean {
  return !isReply(error) && !(error instanceof StoreFailure);
}
