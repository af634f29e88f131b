import type { Clock } from '../../../util/time/clock.js';
import { Stopwatch, withStall } from '../../../util/time/stopwatch.js';
import { asStoreFailure, timeoutFailure } from '../../engine/store/deadline.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { QuorumNode } from './quorum-node.js';

/*
 * A broadcast sends one command to all servers of a quorum at once, and counts their replies as votes. Every operation
 * of the quorum consists of one or two broadcasts.
 *
 * After each reply, the caller's `decide()` sees the votes so far. The broadcast ends with the first of these events:
 *
 * 1. `decide()` returns a result. The broadcast resolves with it, and does not wait for the slower servers.
 * 2. So many servers have failed that no majority can reply. The broadcast rejects.
 * 3. All servers have replied or failed, or the deadline has passed. `decide()` is called with `pending === 0`. If it
 *    still has no result, the broadcast rejects.
 *
 * The deadline is the longest command timeout of the servers, unless `decide()` shortens it. Time for which this
 * process was blocked does not count.
 *
 * A command cannot be cancelled, so it may take effect on a slow server after the decision. `onReply()` also receives
 * those late replies, so that the caller can undo what the majority has decided against.
 */

/**
 * After a majority has replied without a decision, the other servers get at least this long. Their votes matter even to
 * an attempt that has lost: they show whether the key is held or the vote was split, and so when to retry.
 */
const STRAGGLER_GRACE_MS = 5;

interface BroadcastInit<Reply, Result> {
  readonly nodes: readonly QuorumNode[];
  readonly clock: Clock;
  readonly send: (node: QuorumNode) => Promise<Reply>;
  /** Returns the result, or `undefined` if it needs more votes. Called after each vote, and at the deadline. */
  readonly decide: (votes: Votes<Reply>) => Result | undefined;
  /** Called for each reply and each failure, even after the decision. */
  readonly onReply?: (node: QuorumNode, reply: Reply | StoreFailure) => void;
}

/** Sends a command to all servers, and resolves as soon as `decide` has a result. Rejects with a `StoreFailure`. */
export function broadcast<Reply, Result>(init: BroadcastInit<Reply, Result>): Promise<Result> {
  const { nodes, clock, send, decide, onReply } = init;

  return new Promise<Result>((resolve, reject) => {
    let isSettled = false;

    const settleIfDecided = (): void => {
      const result = votes.hasFailed ? undefined : decide(votes);
      const mayStillDecide = votes.pending > 0 && !votes.hasFailed;
      if (result === undefined && mayStillDecide) return;

      isSettled = true;
      if (result === undefined) reject(votes.toFailure());
      else resolve(result);
      votes.close();
    };
    const votes = new Votes<Reply>(nodes, clock, settleIfDecided);

    const receive = (node: QuorumNode, reply: Reply | StoreFailure): void => {
      onReply?.(node, reply);
      if (isSettled) return;

      votes.add(node, reply);
      settleIfDecided();
    };

    for (const node of nodes) {
      send(node).then(
        (reply) => receive(node, reply),
        (error: unknown) => receive(node, asStoreFailure(error)),
      );
    }
  });
}

/** The replies and failures that one broadcast has received so far. Owns the timer of its deadline. */
export class Votes<Reply> {
  readonly size: number;
  readonly majority: number;

  readonly #replies = new Map<QuorumNode, Reply>();
  readonly #failures = new Map<QuorumNode, StoreFailure>();
  #stopwatch: Stopwatch;
  #state: 'open' | 'shortened' | 'closed' = 'open';

  constructor(
    readonly nodes: readonly QuorumNode[],
    private readonly clock: Clock,
    private readonly onDeadline: () => void,
  ) {
    this.size = nodes.length;
    this.majority = majorityOf(nodes);
    this.#stopwatch = this.#closeIn(timeoutOf(nodes));
  }

  /** The replies by server, in the order in which they arrived. */
  get replies(): ReadonlyMap<QuorumNode, Reply> {
    return this.#replies;
  }

  /** How many servers may still reply in time. */
  get pending(): number {
    return this.#state === 'closed' ? 0 : this.size - this.#replies.size - this.#failures.size;
  }

  /** Whether too few servers are left for a majority of replies. */
  get hasFailed(): boolean {
    return this.#replies.size + this.pending < this.majority;
  }

  /** How many servers have reported that they lost their data, and grant no locks for now. */
  get quarantined(): number {
    return [...this.#failures.values()].filter(({ quarantine }) => quarantine !== undefined).length;
  }

  count(matches: (reply: Reply) => boolean): number {
    let count = 0;
    for (const reply of this.#replies.values()) if (matches(reply)) count += 1;
    return count;
  }

  add(node: QuorumNode, reply: Reply | StoreFailure): void {
    if (reply instanceof StoreFailure) this.#failures.set(node, reply);
    else this.#replies.set(node, reply);
  }

  /**
   * Limits the wait for slow servers, once a majority has replied. An undecided attempt occupies the key on the fast
   * servers, so it must not wait a whole command timeout for a frozen one.
   *
   * If the missing votes can still win the key, they get as much time again as the majority took. Otherwise they only
   * get `STRAGGLER_GRACE_MS`.
   */
  shortenDeadline(prospect: 'may win' | 'cannot win'): void {
    if (this.#state !== 'open' || this.#replies.size < this.majority) return;

    const { elapsedMs, limitMs } = this.#stopwatch;
    const extraTime = STRAGGLER_GRACE_MS + (prospect === 'may win' ? elapsedMs : 0);
    this.#state = 'shortened';
    this.#stopwatch.stop();
    this.#stopwatch = this.#closeIn(Math.min(extraTime, limitMs - elapsedMs));
  }

  /** Stops waiting: no server counts as pending from now on. */
  close(): void {
    this.#state = 'closed';
    this.#stopwatch.stop();
  }

  /** Explains why the votes have led to no result. */
  toFailure(): StoreFailure {
    const failures = [...this.#failures.values()];
    const first = failures[0] ?? timeoutFailure(withStall('they did not answer in time', this.#stopwatch.blockedMs));
    const notApplied = failures.filter(({ applied }) => applied === 'no').length;
    const permanent = failures.filter(({ transient }) => !transient).length;
    // The quorum is down while n = `size - majority + 1` servers are down. So its time is the n-th greatest of theirs.
    const timeForQuorum = (time: 'certainUntil' | 'outageMs'): number | undefined =>
      failures.map((failure) => failure[time]).sort((one, other) => other - one)[this.size - this.majority];

    const failed = this.size - this.#replies.size - this.pending;
    const summary = this.hasFailed
      ? `${failed} of ${this.size} servers did not respond or refused, and ${this.majority} are needed`
      : `${this.#replies.size} of ${this.size} servers answered, and their answers differ`;

    return new StoreFailure(`${summary}; ${first.message}`, {
      transient: this.size - permanent >= this.majority,
      applied: notApplied === this.size ? 'no' : 'unknown',
      quarantine: this.quarantined >= this.majority ? 'waiting' : undefined,
      certainUntil: timeForQuorum('certainUntil'),
      outageMs: timeForQuorum('outageMs'),
      publicMessage: `${summary}; ${first.publicMessage}`,
      cause: first.cause ?? first,
    });
  }

  #closeIn(ms: number): Stopwatch {
    const onLimit = (): void => {
      this.close();
      this.onDeadline();
    };
    return new Stopwatch(this.clock, ms, { keepAlive: 'process', onLimit });
  }
}

export function majorityOf(nodes: readonly unknown[]): number {
  return Math.floor(nodes.length / 2) + 1;
}

/** How many milliseconds one broadcast may take. */
export function timeoutOf(nodes: readonly QuorumNode[]): number {
  return Math.max(...nodes.map(({ store }) => store.commandTimeout));
}
