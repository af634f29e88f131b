import type { Redis } from 'ioredis';
import { MAX_TIMER_MS } from '../../../api/constants.js';
import { nativeClock } from '../../../util/time/clock.js';
import { Stopwatch, withStall } from '../../../util/time/stopwatch.js';
import type { ExitBatch, StoreFailure } from '../../engine/store/lock-store.interface.js';
import { AdaptiveTimeouts } from './adaptive-timeouts.js';
import type { Command, CommandSender } from './command.interface.js';
import type { ConnectionInit } from './connection.interface.js';
import { Dialer } from './dialer.js';
import { SessionExitBatch } from './exit-batch.js';
import { Grace } from './grace.js';
import { closedFailure, ConnectionDown, disconnectFailure } from './redis-failure.js';
import { runCommand } from './script-command.js';
import { Session, type SessionListener } from './session.js';

/** The usual limit of commands in flight. Redis executes them in about `WINDOW_MS`, so a renewal is not late. */
const WINDOW = 1_024;
const WINDOW_MS = 30;

/**
 * Caps the commands in flight at this many times `WINDOW`. A handshake may be slow although the server is close, and
 * the overestimated round trip must not let the process flood that server.
 */
const MAX_WINDOWS = 8;

/** `probe()` only sends a command if the server has been silent for this long. */
const PROBE_AFTER_MS = 1_000;

/**
 * A connection to one server that reconnects by itself. It uses one `Session`, which is one socket, at a time. A *dial*
 * is an attempt to open a session.
 *
 * | State     | Session | A new command                             | The state changes                              |
 * |-----------|---------|-------------------------------------------|------------------------------------------------|
 * | accepting | open    | is sent, or waits if the pipeline is full | to rejecting if a command times out            |
 * | accepting | none    | waits in the backlog                      | to rejecting if a dial fails or is late        |
 * | rejecting | either  | is rejected                               | on a reply, or when a session opens or is lost |
 * | closed    | none    | is rejected                               | never                                          |
 *
 * If a reply is slow, the socket may have died silently. Then a second session is dialed, and the one that replies
 * first is kept. Idempotent commands that a session left unanswered are resent once on the next one.
 */
export class Connection implements CommandSender, SessionListener {
  readonly timeouts: AdaptiveTimeouts;
  readonly #dialer: Dialer;
  readonly #grace = new Grace<Command>(nativeClock, (command) => this.send(command));
  /** Commands that wait for a session, or for room in the pipeline. Their timeout only starts when they are sent. */
  readonly #backlog: Command[] = [];
  /**
   * The commands that go ahead of the backlog. It is only filled while the backlog is not empty.
   *
   * Performance: `unshift()` would move the whole backlog for each of them.
   */
  readonly #urgent: Command[] = [];
  #state: 'accepting' | 'rejecting' | 'closed' = 'accepting';
  #session: Session | undefined;
  /** Why the server cannot be used. Becomes the cause of failures. */
  #lastError: Error | undefined;
  /**
   * After a failed dial, the server is assumed to be down until this time: at most until the next dial is due. If an
   * event-loop stall delays that dial, the old failure proves nothing, because the server may be back.
   */
  #downUntil = -Infinity;
  #unreachableSince: number | undefined;
  /** For how long the server had been unreachable when the last failed dial began. */
  #outageMs = 0;
  #lastDownFailure: StoreFailure | undefined;
  #backlogTimer: Stopwatch | undefined;
  #closing: Promise<void> | undefined;

  constructor(private readonly init: ConnectionInit) {
    this.timeouts = new AdaptiveTimeouts(init.commandTimeout);
    this.#dialer = new Dialer(init, () => new Session(init, this));
  }

  get session(): Session | undefined {
    return this.#session;
  }

  get isOpen(): boolean {
    return this.#session !== undefined;
  }

  /** Whether the server replies in time, and no other session is being dialed. */
  get isHealthy(): boolean {
    return this.isOpen && this.#state === 'accepting' && this.#dialer.current === undefined;
  }

  /** How long a command that is sent now may take, in ms, including the wait for a session. */
  get effectiveTimeout(): number {
    const { commandTimeout } = this.timeouts;
    return this.isOpen ? commandTimeout : Math.min(2 * commandTimeout, MAX_TIMER_MS);
  }

  /** Milliseconds until the server's grace period ends. See `Grace`. */
  get graceEndsIn(): number {
    return this.#grace.endsIn;
  }

  open(): void {
    if (!this.isOpen && this.#state !== 'closed') this.#dialer.dial();
  }

  /** Dials a new session, which may lead to another server. The current one is used until the new one is open. */
  reconnect(): void {
    this.#session?.markStale();
  }

  /** Sends `ping` if the server has been silent. Without a command, a subscriber would never notice a dead socket. */
  probe(ping: (client: Redis) => Promise<unknown>, onFailure: () => void): void {
    const session = this.#session;
    if (session === undefined || session.inFlight > 0) return;

    const silentFor = performance.now() - session.lastReceivedAt;
    if (silentFor >= PROBE_AFTER_MS) runCommand(session, ping, { isIdempotent: false }).catch(onFailure);
  }

  /**
   * Commands reach the server in the order of these calls. But renewals may pass a long backlog, and some commands wait
   * out the grace period after a restart or a failover.
   */
  send(command: Command): void {
    const session = this.#session;
    const hasRoom = session !== undefined && session.inFlight < this.#maxInFlightOf(session);
    const mayBypassBacklog = this.#state === 'accepting' && this.#backlog.length === 0;
    if (hasRoom && mayBypassBacklog) {
      this.#write(session, command);
      return;
    }

    // A lease must not expire because its renewal waits behind thousands of new locks.
    const jumpsQueue = command.script?.isUrgent === true && this.#backlog.length >= WINDOW;
    if (jumpsQueue) this.#urgent.push(command);
    else this.#backlog.push(command);
    this.#drainBacklog();
  }

  /** Collects the backlog and all later commands for one last write at exit. With no open session, none is sent. */
  beginExit(): readonly ExitBatch[] {
    if (this.#session === undefined) return [];

    return [new SessionExitBatch(this.#session, () => this.#takeBacklog(), this.timeouts.commandTimeout)];
  }

  /** Waits until every command has a reply or has failed, and then disconnects. Never rejects. */
  close(): Promise<void> {
    // Drain only once. Two drains would wait for each other's commands, and never end while the server is frozen.
    this.#closing ??= this.#drainAndClose();
    return this.#closing;
  }

  async #drainAndClose(): Promise<void> {
    // Replies arrive in order, so send one more command and await it. The server is known to accept the handshake.
    while (this.#hasPendingCommands) {
      await runCommand(this.#session ?? this, this.init.handshake).catch(() => undefined);
    }
    this.closeNow();
  }

  /** Disconnects without waiting. Pending commands fail. */
  closeNow(): void {
    this.#state = 'closed';
    this.#stopBacklogTimer();
    this.#dialer.stop();
    for (const command of this.#session?.close() ?? []) command.onFailure(disconnectFailure(undefined));
    this.#session = undefined;
    this.#drainBacklog();
    this.#grace.end();
  }

  // Events from the current session, and from sessions that are still opening

  onOpen(session: Session): void {
    const previous = this.#session;
    this.#session = session;
    this.#dialer.stop(session);
    this.#grace.extend(this.init.beforeUse?.(session) ?? 0);

    if (previous !== undefined) this.#onDisconnect(previous.destroy());
    this.#onReachable({ isNewSession: true });
  }

  onReply(session: Session, roundTripMs: number): void {
    this.timeouts.recordRoundTrip(roundTripMs, session.lastReceivedAt);
    if (session !== this.#session) return;

    // The current session is alive after all, so it needs no replacement.
    if (!session.isStale) this.#dialer.stop();
    if (this.#state === 'rejecting') this.#onReachable({ isNewSession: false });
    this.#drainBacklog();
  }

  onSuspect(session: Session): void {
    if (session === this.#session) this.#dialer.dial();
  }

  onCommandTimeout(session: Session): void {
    if (session !== this.#session) return;

    this.#dialer.dial();
    this.#onUnreachable(new Error(`no reply within ${this.timeouts.commandTimeout} ms`));
  }

  /** Lets one slow dial continue, because it may still succeed. It counts as failed, so another dial starts too. */
  onSlowConnect(session: Session, error: Error): 'keep trying' | 'give up' {
    if (!this.#dialer.tryKeepSlow(session)) return 'give up';

    this.#onDialFailed(error);
    return 'keep trying';
  }

  onClose(session: Session, error: Error | undefined, unanswered: readonly Command[]): void {
    if (session === this.#session) {
      this.#onSessionLost(error, unanswered);
      return;
    }

    // This session never opened. Schedule the next dial, unless a newer one is already running.
    this.#dialer.forgetSlow(session);
    if (session === this.#dialer.current) this.#onDialFailed(error);
  }

  // Changes of state

  #onSessionLost(error: Error | undefined, unanswered: readonly Command[]): void {
    this.#lastError = error ?? this.#lastError;
    this.#session = undefined;
    // The first redial usually succeeds, so new commands wait for it instead of being rejected.
    this.#state = 'accepting';

    this.#onDisconnect(unanswered);
    if (this.#dialer.current === undefined) this.#dialer.dialAfterBackoff();
    this.#drainBacklog();
  }

  #onDialFailed(error: Error | undefined): void {
    this.#lastError = error ?? this.#lastError;
    if (!this.isOpen) this.#onUnreachable();
    this.#dialer.dialAfterBackoff();
    // If an unresponsive session is still open, it may reply at any moment. So assume no downtime beyond the present.
    this.#downUntil = Math.min(this.#dialer.earliestRedialAt, this.isOpen ? performance.now() : Infinity);
    this.#outageMs = Math.max(0, this.#dialer.dialedAt - (this.#unreachableSince ?? Infinity));

    if (this.#state === 'rejecting') {
      this.init.onConnectFailure?.(this.#lastError ?? new Error('no answer'), this.#dialer.failures);
    }
  }

  /**
   * Puts unanswered commands back at the front of the backlog, or fails them. A resent command cannot overtake its
   * first copy: a server that replies on the new session has executed all that it received on the old one.
   */
  #onDisconnect(unanswered: readonly Command[]): void {
    const toResend: Command[] = [];
    for (const command of unanswered) {
      if (command.isIdempotent && !command.isResent) toResend.push(command);
      else command.onFailure(disconnectFailure(this.#lastError));
      command.isResent = true;
    }
    const front = this.#urgent.length > 0 ? this.#urgent : this.#backlog;
    front.unshift(...toResend);

    this.init.onDisconnect?.();
  }

  #onReachable({ isNewSession }: { readonly isNewSession: boolean }): void {
    this.#stopBacklogTimer();
    this.#lastError = undefined;
    this.#downUntil = -Infinity;
    this.#unreachableSince = undefined;
    this.#outageMs = 0;
    this.#state = 'accepting';
    this.#drainBacklog();
    this.init.onOpen?.(isNewSession);
  }

  #onUnreachable(error?: Error): void {
    this.#stopBacklogTimer();
    this.#lastError ??= error;
    this.#unreachableSince ??= performance.now();
    this.#state = 'rejecting';
    this.#rejectBacklog(this.#downFailure());
  }

  /** Performance: rejected commands share one error object, because creating an error captures a stack trace. */
  #downFailure(): StoreFailure {
    const cause = this.#lastError;
    const certainUntil = Math.min(this.#downUntil, this.init.addressValidUntil?.() ?? Infinity);
    const outageMs = this.#outageMs;
    const last = this.#lastDownFailure;
    if (last?.certainUntil === certainUntil && last.outageMs === outageMs && last.cause === cause) return last;

    this.#lastDownFailure = new ConnectionDown({ cause, certainUntil, outageMs });
    return this.#lastDownFailure;
  }

  // The backlog

  get #hasPendingCommands(): boolean {
    return this.#backlog.length > 0 || this.#session?.isIdle === false;
  }

  /** Sends or rejects the commands in the backlog, depending on the state. Dials first if they need a session. */
  #drainBacklog(): void {
    if (this.#backlog.length === 0) return;

    if (this.#state === 'closed') {
      this.#rejectBacklog(closedFailure());
    } else if (this.#state === 'rejecting') {
      this.#rejectBacklog(this.#downFailure());
    } else if (this.#session === undefined) {
      this.#dialer.dial();
      this.#startBacklogTimer();
    } else {
      this.#refillPipeline(this.#session);
    }
  }

  /** Sends backlog commands, but only once the pipeline is half empty, because each `splice()` moves the backlog. */
  #refillPipeline(session: Session): void {
    const maxInFlight = this.#maxInFlightOf(session);
    // The grace period after a restart or a failover may hold back commands of a batch. Those are not in flight, so
    // without this loop no reply would trigger the next refill.
    while (this.#backlog.length > 0 && session.inFlight <= maxInFlight / 2) {
      const batch = this.#takeBacklog(maxInFlight - session.inFlight);
      for (const command of batch) this.#write(session, command);
    }
  }

  /**
   * The limit of commands in flight. With the usual `WINDOW`, a distant server is idle for most of each round trip.
   * That normally spares a slow link, but after a restart or a failover, holders have to write their leases back within
   * the grace period. So during that period, the limit grows to as many commands as the server can execute in one round
   * trip.
   */
  #maxInFlightOf(session: Session): number {
    if (!this.#grace.isRunning) return WINDOW;

    return WINDOW * Math.min(1 + Math.floor(session.fastestRoundTripMs / WINDOW_MS), MAX_WINDOWS);
  }

  #takeBacklog(count = Infinity): Command[] {
    const urgent = this.#urgent.splice(0, count);
    return [...urgent, ...this.#backlog.splice(0, count - urgent.length)];
  }

  #write(session: Session, command: Command): void {
    if (this.#grace.tryAdmit(command)) session.send(command);
  }

  #rejectBacklog(failure: StoreFailure): void {
    for (const command of this.#takeBacklog()) {
      // A command that waits to be resent may have been executed already, so its outcome is unknown.
      command.onFailure(command.isResent ? disconnectFailure(failure) : failure);
    }
  }

  #startBacklogTimer(): void {
    const ms = this.timeouts.commandTimeout;
    const onLimit = (): void => {
      const blockedMs = this.#backlogTimer?.blockedMs ?? 0;
      this.#onUnreachable(new Error(withStall(`no connection within ${ms} ms`, blockedMs)));
    };
    this.#backlogTimer ??= new Stopwatch(nativeClock, ms, { keepAlive: 'process', onLimit });
  }

  #stopBacklogTimer(): void {
    this.#backlogTimer?.stop();
    this.#backlogTimer = undefined;
  }
}
