import type { Tie } from '../store/lock-store.interface.js';

/** A shorter round trip says little about how long other processes take to roll their attempts back. */
const MIN_ROUND_MS = 5;

/** The favourite needs a round to sleep and a round for its attempt. The third one allows for slower connections. */
const HEAD_START_ROUNDS = 3;

/** Keeps the promise that a free lock is found within two seconds, which holds for a `wait` of up to a minute. */
const MAX_DELAY_MS = 1_000;

/** A failed attempt is rolled back within two rounds, plus this much if its process is busy. */
const ROLLBACK_MS = 100;

/**
 * Resolves a tie on a quorum: several processes have each won some servers, and all of them roll back.
 *
 * The favourite retries as soon as the servers are free, and the others stay away until it has won. So a tie takes
 * about as long for a hundred processes as for two. If the processes disagree on the favourite, or the favourite does
 * not retry, randomized exponential backoff decides.
 *
 * Time is measured in rounds. A round is the duration of the last attempt.
 */
export class TieBreaker {
  #tieCount = 0;
  /** When each of the last suspects was first seen, by `Clock.now()`. */
  #firstSeenAt = new Map<string, number>();

  constructor(private readonly random: () => number) {}

  /**
   * Records the tie that an attempt has ended in. Each attempt stores a different value, so a suspect that outlasts a
   * rollback belongs to a holder, whose majority includes a server that does not reply.
   */
  record({ suspects }: Tie, sentAt: number, now: number): 'tie' | 'held' {
    this.#tieCount += 1;
    this.#firstSeenAt = new Map(suspects.map((value) => [value, this.#firstSeenAt.get(value) ?? now]));

    const longestStay = sentAt - Math.min(...this.#firstSeenAt.values());
    return longestStay >= 2 * (now - sentAt) + ROLLBACK_MS ? 'held' : 'tie';
  }

  /** Milliseconds until the next attempt, which has to come before the first waiter gives up, after `timeLeft`. */
  delay({ isFavourite }: Tie, attemptMs: number, timeLeft: number): number {
    const round = Math.max(MIN_ROUND_MS, attemptMs);
    // A favourite that keeps failing is blocked by values that nobody rolls back, so it slows down too.
    const spread = 2 ** Math.min(this.#tieCount, 10) * this.random();
    const rounds = isFavourite ? 1 + spread / 8 : HEAD_START_ROUNDS + 2 * spread;

    const longest = Math.min(MAX_DELAY_MS, Math.max(round, timeLeft / 2));
    return Math.ceil(Math.min(rounds * round, longest * (1 - this.random() / 4)));
  }

  reset(): void {
    if (this.#tieCount === 0) return;
    this.#tieCount = 0;
    this.#firstSeenAt.clear();
  }
}
