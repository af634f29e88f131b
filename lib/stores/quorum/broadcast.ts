import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { Clock, Timer } from '../../engine/time/clock.js';
import { asStoreFailure, timeoutFailure } from '../../engine/store/deadline.js';
import type { QuorumNode } from './quorum-node.js';

/**
 * How long a majority that has answered waits for the other servers. Whether one of them granted the key decides how
 * long the process rests.
 */
const STRAGGLER_GRACE_MS = 5;

interface BroadcastInit<T, R> {
  readonly nodes: readonly QuorumNode[];
  readonly clock: Clock;
  /** Asks one server. */
  readonly send: (node: QuorumNode) => Promise<T>;
  /**
   * Returns the result, or `undefined` while more answers are needed. Called after each answer, and once more when no
   * further answers count.
   */
  readonly decide: (ballot: Votes<T>) => R | undefined;
  /** Called for each answer and each failure, even after the decision. */
  readonly onReply?: (node: QuorumNode, answer: T | StoreFailure) => void;
}

/** One question to all servers, and their answers so far. */
export class Votes<T> {
  readonly replies = new Map<QuorumNode, T>();
  readonly failures = new Map<QuorumNode, StoreFailure>();
  readonly size: number;
  readonly majority: number;

  readonly #limit: number;
  readonly #since: number;
  #timer: Timer;
  #state: 'open' | 'short' | 'over' = 'open';

  constructor(
    readonly nodes: readonly QuorumNode[],
    private readonly clock: Clock,
    private readonly onEnd: () => void,
  ) {
    this.size = nodes.length;
    this.majority = majorityOf(nodes);
    this.#since = clock.now();
    this.#endIn((this.#limit = timeoutOf(nodes)));
  }

  /** How many servers may still answer in time. */
  get pending(): number {
    return this.#state === 'over' ? 0 : this.size - this.replies.size - this.failures.size;
  }

  /** Whether too few servers are left for a majority of answers. */
  get hasFailed(): boolean {
    return this.replies.size + this.pending < this.majority;
  }

  /** How many servers have said that they lost their data, and grant no locks. */
  get quarantined(): number {
    return [...this.failures.values()].filter(({ quarantine }) => quarantine !== undefined).length;
  }

  count(matches: (answer: T) => boolean): number {
    let count = 0;
    for (const answer of this.replies.values()) if (matches(answer)) count += 1;
    return count;
  }

  /**
   * Once a majority has answered, the other servers get as much time again, or only a moment if their answers cannot win
   * the key. A process that waited longer would keep the fast servers from all others.
   */
  shortenDeadline(mayWin = true): void {
    if (this.#state !== 'open' || this.replies.size < this.majority) return;
    const elapsed = this.clock.now() - this.#since;
    this.#state = 'short';
    this.clock.clearTimer(this.#timer);
    this.#endIn(Math.min(STRAGGLER_GRACE_MS + (mayWin ? elapsed : 0), this.#limit - elapsed));
  }

  /** Ignores all further answers. */
  end(): void {
    this.#state = 'over';
    this.clock.clearTimer(this.#timer);
  }

  /** Explains why there is no majority. */
  failure(): StoreFailure {
    const failures = [...this.failures.values()];
    const first = failures[0] ?? timeoutFailure('they did not answer in time');
    const refused = failures.filter(({ applied }) => applied === 'no').length;
    const lasting = failures.filter(({ transient }) => !transient).length;
    const failed = this.size - this.replies.size - this.pending;
    const what = this.hasFailed
      ? `${failed} of ${this.size} servers did not respond or refused, and ${this.majority} are needed`
      : `${this.replies.size} of ${this.size} servers answered, and their answers differ`;
    return new StoreFailure(`${what}; ${first.message}`, {
      transient: this.size - lasting >= this.majority,
      applied: refused === this.size ? 'no' : 'unknown',
      quarantine: this.quarantined >= this.majority ? 'named' : undefined,
      cause: first.cause ?? first,
    });
  }

  /** Replies that have arrived by then count, even if this process was too busy to read them. */
  #endIn(ms: number): void {
    const end = (): void => {
      if (this.#state === 'over') return;
      this.end();
      this.onEnd();
    };
    this.#timer = this.clock.setTimer(ms, () => this.clock.afterReads(end), 'process');
  }
}

/**
 * Asks all servers at once. Resolves as soon as `decide` has a result, and rejects as soon as a majority of answers is
 * out of reach.
 */
export function broadcast<T, R>({ nodes, clock, send, decide, onReply }: BroadcastInit<T, R>): Promise<R> {
  return new Promise<R>((resolve, reject) => {
    let isDecided = false;
    const settle = (): void => {
      const result = votes.hasFailed ? undefined : decide(votes);
      if (result === undefined && votes.pending > 0 && !votes.hasFailed) return;
      isDecided = true;
      if (result === undefined) reject(votes.failure());
      else resolve(result);
      votes.end();
    };
    const votes = new Votes<T>(nodes, clock, settle);
    const receive = (node: QuorumNode, answer: T | StoreFailure): void => {
      onReply?.(node, answer);
      if (isDecided) return;
      if (answer instanceof StoreFailure) votes.failures.set(node, answer);
      else votes.replies.set(node, answer);
      settle();
    };
    for (const node of nodes) {
      send(node).then(
        (answer) => receive(node, answer),
        (error: unknown) => receive(node, asStoreFailure(error)),
      );
    }
  });
}

export function majorityOf(nodes: readonly unknown[]): number {
  return Math.floor(nodes.length / 2) + 1;
}

/** How many milliseconds one question to all servers may take. */
export function timeoutOf(nodes: readonly QuorumNode[]): number {
  return Math.max(...nodes.map(({ store }) => store.commandTimeout));
}
