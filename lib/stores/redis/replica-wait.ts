import { withKind } from '../../errors/failure-kind.js';
import { realNextTick } from '../../engine/time/real-time.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { OpenSession } from '../connection/command.interface.js';
import { runCommand } from '../connection/script-command.js';
import { toStoreFailure } from '../connection/redis-failure.js';
import { Refusal } from '../connection/refusals.js';

/** `WAIT` blocks the connection for at most this fraction of the command timeout, so that renewals are not late. */
const WAIT_SHARE = 1 / 4;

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

/** Links one lock attempt to the `WAIT` that confirms its replication. */
export interface Confirmation {
  /** Call this each time the attempt is sent, because a `WAIT` only covers the writes of its own session. */
  readonly onSent: (session: OpenSession) => void;
  /** Settles like the attempt, but rejects if too few replicas have the acquired lock. */
  confirm<Outcome extends { readonly status: string }>(attempt: Promise<Outcome>): Promise<Outcome>;
}

/**
 * Implements `minReplicas`. `WAIT` reports how many replicas have the earlier writes of the same session. It is
 * pipelined behind the commands that acquire locks, so it adds the round trip from the master to its replicas.
 *
 * Redis executes no other command of the session during a `WAIT`. With a `WAIT` for each attempt, commands would pile
 * up. So only one `WAIT` is in flight, and all attempts that are sent meanwhile share the next one. That costs them up
 * to one more round trip to the master.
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

  constructor(
    private readonly minReplicas: number,
    private readonly commandTimeout: () => number,
  ) {}

  newConfirmation(): Confirmation {
    let wait: Promise<void> | undefined;

    return {
      onSent: (session) => {
        wait = this.#scheduleWait(session);
      },
      confirm: async (attempt) => {
        const outcome = await attempt;
        if (outcome.status !== 'acquired') return outcome;

        const repliedAt = performance.now();
        await wait;
        this.#lastReplicationMs = performance.now() - repliedAt;
        return outcome;
      },
    };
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
    const fullMs = this.commandTimeout() * WAIT_SHARE;
    const degradedMs = Math.max(fullMs * DEGRADED_SHARE, this.#lastReplicationMs * DEGRADED_WAIT_FACTOR);
    // Rounded up, because `WAIT` takes 0 to mean forever.
    const timeoutMs = Math.ceil(isDegraded ? Math.min(degradedMs, fullMs) : fullMs);
    const reply = runCommand(session, (client) => client.wait(this.minReplicas, timeoutMs), { isIdempotent: false });
    const replicas = await reply.catch((error: unknown) => {
      const cause = toStoreFailure(error);
      throw replicationFailure(`minReplicas needs WAIT, which failed: ${cause.message}`, cause);
    });

    if (Number(replicas) >= this.minReplicas) {
      this.#degradedUntil = 0;
      return;
    }

    if (!isDegraded) this.#degradedUntil = performance.now() + FULL_WAIT_INTERVAL_MS;
    const message = `the lock reached ${String(replicas)} of the ${this.minReplicas} replicas that minReplicas requires`;
    throw withKind('replicas', replicationFailure(message));
  }
}

/** The failure of a lock that Redis has stored, but that too few replicas may have. */
function replicationFailure(message: string, cause?: StoreFailure): StoreFailure {
  const Failure = cause === undefined || cause instanceof Refusal ? Refusal : StoreFailure;
  return new Failure(message, { transient: cause?.transient ?? true, applied: 'unknown', cause });
}
