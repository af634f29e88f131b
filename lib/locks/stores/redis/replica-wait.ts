import { withKind } from '../../../api/errors/failure-kind.js';
import { clearNativeTimer, setNativeTimer } from '../../../util/time/native-timer.js';
import { realNextTick } from '../../../util/time/real-time.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { AcquireOutcome, RenewQuantumOutcome, ReplaceOutcome } from '../../engine/store/lock-store.interface.js';
import type { OpenSession } from '../connection/command.interface.js';
import { messagesFor, toStoreFailure } from '../connection/redis-failure.js';
import { Refusal } from '../connection/refusals.js';
import { runCommand } from '../connection/script-command.js';

/** `WAIT` blocks the connection for at most this fraction of the command timeout, so that no command times out. */
const WAIT_SHARE = 1 / 4;

/**
 * `WAIT` also blocks the connection for at most this fraction of the shortest `ttl` in use. A lease counts from the
 * moment that a renewal is sent, and the next renewal follows a third of the `ttl` after the reply. Both may be stuck
 * behind a `WAIT`, so the fraction must stay well below a third.
 */
const TTL_SHARE = 1 / 5;

/** Redis and Node both count whole milliseconds. So a `WAIT` is only sure to be overdue this long after its timeout. */
const ROUNDING_MS = 3;

/**
 * While replicas are missing, each `WAIT` runs until its timeout, which would block the connection all the time. So the
 * timeout is then cut to this fraction, except for one full-length `WAIT` per `FULL_WAIT_INTERVAL_MS`.
 */
const DEGRADED_SHARE = 1 / 10;
const FULL_WAIT_INTERVAL_MS = 2_000;

/**
 * When distant replicas come back, the reduced `WAIT` timeout may be too short for them. So it is at least this
 * multiple of the last replication time, but never above the full timeout.
 */
const DEGRADED_WAIT_FACTOR = 2;

/** The outcome of an attempt: a command that may give a caller a lock or fencing tokens. */
type AttemptOutcome = Pick<AcquireOutcome, 'status'> | RenewQuantumOutcome | ReplaceOutcome;

/** Links one attempt to the `WAIT` that confirms its replication. */
export interface Confirmation<Outcome> {
  /** Call this each time the attempt is sent, because a `WAIT` only covers the writes of its own session. */
  readonly onSent: (session: OpenSession) => void;
  /** Settles like the attempt, but rejects if it has succeeded and too few replicas have its writes. */
  confirm(attempt: Promise<Outcome>): Promise<Outcome>;
}

/**
 * Implements `minReplicas`. `WAIT` reports how many replicas have the earlier writes of the same session. It is
 * pipelined behind each command that may give a caller a lock or fencing tokens, so it adds the round trip from the
 * master to its replicas.
 *
 * Redis executes no other command of the session during a `WAIT`. With a `WAIT` for each attempt, commands would pile
 * up. So only one `WAIT` is in flight, and all attempts that are sent meanwhile share the next one. That costs them up
 * to one more round trip to the master.
 *
 * Renewals need no replicas, but they share the session. So a `WAIT` ends in time for the shortest lease, even if that
 * is too early for distant replicas: a failed attempt can be retried, and a lost lock cannot.
 */
export class ReplicaWait {
  /** The outcome of the `WAIT` that was scheduled last. */
  #latestWait: Promise<void> = Promise.resolve();
  /** The session for which a `WAIT` is scheduled but not yet sent. */
  #scheduledFor: OpenSession | undefined;
  /** Until this `performance.now()`, `WAIT` uses its reduced timeout, because replicas were missing. */
  #degradedUntil = 0;
  /** How long the last confirmed lock took to reach the replicas, counted from the master's reply. */
  #lastReplicationMs = 0;
  readonly #ttls = new TtlsInUse();

  constructor(
    private readonly minReplicas: number,
    private readonly commandTimeout: () => number,
  ) {}

  /** @param ttl The lease that the attempt asks for, in ms. Undefined for a trial, which leaves no lease. */
  newConfirmation<Outcome extends AttemptOutcome>(ttl: number | undefined): Confirmation<Outcome> {
    let wait: Promise<void> | undefined;

    return {
      onSent: (session) => {
        wait = this.#scheduleWait(session);
      },
      confirm: async (attempt) => {
        const outcome = await attempt;
        if (!isSuccess(outcome)) return outcome;

        // A redeemed ticket keeps its expiry if that is later.
        if (ttl !== undefined) this.#ttls.add('left' in outcome ? Math.max(ttl, outcome.left) : ttl);

        const repliedAt = performance.now();
        await wait;
        this.#lastReplicationMs = performance.now() - repliedAt;
        return outcome;
      },
    };
  }

  /**
   * See `LockStore.makeRoomFor()`. The `WAIT` in flight may last longer than `ttl`, and the recorded `ttl` would then
   * have expired. So it is recorded again afterwards, to limit the next `WAIT`.
   */
  makeRoomFor(ttl: number): Promise<void> {
    const note = (): void => this.#ttls.add(ttl);
    note();
    return this.#latestWait.then(note, note);
  }

  /**
   * Schedules one `WAIT` behind the commands that the session is sending now, and returns its outcome. The session
   * holds back all but the first command at least until the next tick, so `WAIT` is sent one tick after that.
   */
  #scheduleWait(session: OpenSession): Promise<void> {
    if (this.#scheduledFor === session) return this.#latestWait;

    const send = (): Promise<void> =>
      new Promise((resolve) => realNextTick(() => realNextTick(() => resolve(this.#wait(session)))));
    this.#scheduledFor = session;
    this.#latestWait = this.#latestWait.then(send, send);
    // If the lock turns out to be taken, no caller awaits this promise.
    this.#latestWait.catch(() => undefined);
    return this.#latestWait;
  }

  async #wait(session: OpenSession): Promise<void> {
    if (this.#scheduledFor === session) this.#scheduledFor = undefined;

    const isDegraded = performance.now() < this.#degradedUntil;
    const leaseLimitMs = Math.ceil(this.#ttls.shortest() * TTL_SHARE);
    const fullMs = Math.min(this.commandTimeout() * WAIT_SHARE, leaseLimitMs);
    const degradedMs = Math.max(fullMs * DEGRADED_SHARE, this.#lastReplicationMs * DEGRADED_WAIT_FACTOR);
    // Rounded up, because `WAIT` takes 0 to mean forever.
    const timeoutMs = Math.ceil(isDegraded ? Math.min(degradedMs, fullMs) : fullMs);
    const reply = runCommand(session, (client) => client.wait(this.minReplicas, timeoutMs), { isIdempotent: false });
    if (leaseLimitMs < this.commandTimeout()) wakeServerAfter(leaseLimitMs, session, reply);

    const replicas = await reply.catch((error: unknown) => {
      throw replicationFailure('minReplicas needs WAIT, which failed', toStoreFailure(error));
    });

    if (Number(replicas) >= this.minReplicas) {
      this.#degradedUntil = 0;
      return;
    }

    if (!isDegraded) this.#degradedUntil = performance.now() + FULL_WAIT_INTERVAL_MS;
    const message = `the lock reached ${String(replicas)} of the ${this.minReplicas} replicas that minReplicas requires`;
    const limit = fullMs === leaseLimitMs ? ` within ${fullMs} ms, which is a fifth of the shortest ttl in use` : '';
    throw withKind('replicas', replicationFailure(message + limit));
  }
}

/**
 * The `ttl` values of the leases that may still last. Releases are not tracked, so each lease counts until it expires.
 */
class TtlsInUse {
  /** When the last lease with each `ttl` ends, by `performance.now()`. */
  readonly #endsAt = new Map<number, number>();

  add(ttl: number): void {
    // An app may calculate a new `ttl` for each lock. Rounding down by up to an eighth keeps the map small.
    const step = 2 ** Math.floor(Math.log2(ttl)) / 8;
    const rounded = ttl - (ttl % step);
    this.#endsAt.set(rounded, Math.max(performance.now() + ttl, this.#endsAt.get(rounded) ?? 0));
  }

  /** Returns `Infinity` if all leases have ended. */
  shortest(): number {
    const now = performance.now();
    let shortest = Infinity;
    for (const [ttl, endsAt] of this.#endsAt) if (endsAt > now) shortest = Math.min(shortest, ttl);
    return shortest;
  }
}

function isSuccess({ status }: AttemptOutcome): boolean {
  return status === 'acquired' || status === 'replaced' || status === 'kept';
}

/**
 * An idle Redis only notices an overdue `WAIT` in its periodic timer, by default up to 100 ms late. Any input makes it
 * check at once. So this sends a command after `ms`, and repeats that until `reply` settles, in case the `WAIT` began
 * late.
 */
function wakeServerAfter(ms: number, session: OpenSession, reply: Promise<unknown>): void {
  const wake = (nextInMs: number): void => {
    // A `WAIT` for no replicas never blocks, and needs no further ACL permission.
    runCommand(session, (client) => client.wait(0, 1), { isIdempotent: false }).catch(() => undefined);
    timer = setNativeTimer(() => wake(nextInMs * 2), nextInMs);
  };
  let timer = setNativeTimer(() => wake(ROUNDING_MS), ms + ROUNDING_MS);

  const cancel = (): void => clearNativeTimer(timer);
  reply.then(cancel, cancel);
}

/** The failure of a lock that Redis has stored, but that too few replicas may have. */
function replicationFailure(summary: string, cause?: StoreFailure): StoreFailure {
  const Failure = cause === undefined || cause instanceof Refusal ? Refusal : StoreFailure;
  const { message, publicMessage } = messagesFor(summary, cause);
  return new Failure(message, { transient: cause?.transient ?? true, applied: 'unknown', publicMessage, cause });
}
