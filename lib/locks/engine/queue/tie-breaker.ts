import type { Tie } from '../store/lock-store.interface.js';

/** The shortest round (the unit of backoff). A very fast attempt says little about how fast others can roll back. */
const MIN_ROUND_MS = 5;

/** The head start, in rounds, of the process that retries first. It allows for a sleep, an attempt and slow links. */
const HEAD_START_ROUNDS = 3;

/** The longest delay after a tie. A free lock must be found within 2 s if the caller's `wait` is a minute or less. */
const MAX_DELAY_MS = 1_000;

/** A failed attempt is rolled back within two round trips, plus this margin in case its process is busy. */
const ROLLBACK_MS = 100;

/**
 * Resolves a tie on a quorum: several processes have each won some servers, and all of them roll back.
 *
 * The *favourite* is the process that won the most servers. It retries as soon as they are free, and the others back
 * off until it has won. So a tie takes about as long for a hundred processes as for two. If the processes disagree on
 * the favourite, or the favourite does not retry, randomized exponential backoff decides.
 *
 * Time is measured in rounds. A round is the duration of the last attempt.
 */
export class TieBreaker {
  #tieCount = 0;
  /** When each value in the last tie's `suspects` was first seen, by `Clock.now()`. */
  #firstSeenAt: ReadonlyMap<string, number> | undefined;

  constructor(private readonly random: () => number) {}

  /**
   * Records a tie, and returns `'held'` if the key turns out to have a holder. Each attempt stores a new value, and
   * soon removes it if it fails. So a value that stays is a holder's, whose majority includes an unresponsive server.
   */
  record({ suspects }: Tie, sentAt: number, now: number): 'tie' | 'held' {
    this.#tieCount += 1;
    this.#firstSeenAt = new Map(suspects.map((value) => [value, this.#firstSeenAt?.get(value) ?? now]));

    const longestStay = sentAt - Math.min(...this.#firstSeenAt.values());
    return longestStay >= 2 * (now - sentAt) + ROLLBACK_MS ? 'held' : 'tie';
  }

  /** Returns the delay before the next attempt, in ms. It aims to retry before the first waiter's `timeLeft` ends. */
  delay({ isFavourite }: Tie, attemptMs: number, timeLeft: number): number {
    const round = Math.max(MIN_ROUND_MS, attemptMs);
    // The favourite (the process that retries first) backs off too, in case values that nobody removes are blocking it.
    const spread = 2 ** Math.min(this.#tieCount, 10) * this.random();
    const rounds = isFavourite ? 1 + spread / 8 : HEAD_START_ROUNDS + 2 * spread;

    const longest = Math.min(MAX_DELAY_MS, Math.max(round, timeLeft / 2));
    return Math.ceil(Math.min(rounds * round, longest * (1 - this.random() / 4)));
  }
}
