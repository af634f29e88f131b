const FIRST_DELAY_MS = 20;

/** Each delay is randomly lengthened or shortened by up to this fraction. */
const JITTER = 0.25;

/**
 * The longest delay between attempts, before jitter (1.05 s to 1.75 s with it). So a waiting process sends at most one
 * command per second, and finds a free lock within two seconds.
 */
const MAX_DELAY_MS = 1_400;

/**
 * The longest delay, before jitter, if Redis will notify the process and all its callers have a long `wait`, as in
 * `lead()`. It saves commands, which some providers bill. Keep it below `QUEUE_MS`, or the Redis queue would expire.
 */
const MAX_LONG_DELAY_MS = 20_000;

/**
 * The longest backoff while the holder has a short lease. Retrying at each expiry would flood Redis if the holder keeps
 * renewing. But a long backoff would leave the key unused if this lease, or the next short one, really expires.
 */
const MAX_SHORT_LEASE_BACKOFF_MS = 200;

/** The minimum delay near a caller's deadline while Redis is down, when attempts become more and more frequent. */
const MIN_FINAL_DELAY_MS = 100;

/** The maximum random delay after a lease expires, so that waiting processes do not all retry at once. */
const EXPIRY_JITTER_MS = 10;

/** The longest random delay after processes have split a quorum's servers between them. No wake-up follows a split. */
const MAX_SPLIT_DELAY_MS = 160;

/**
 * How many milliseconds a process sleeps between two attempts for one key: exponential backoff with jitter, so that
 * processes do not stay in step.
 */
export class Backoff {
  readonly #random: () => number;
  #step = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  /** The delay of a process that polls: 20 ms, then twice as long each time, up to `MAX_DELAY_MS`. */
  poll(): number {
    const base = Math.min(FIRST_DELAY_MS * 2 ** this.#step, MAX_DELAY_MS);
    this.#step += 1;
    return this.#withJitter(base);
  }

  /** The delay while Redis is down. It shrinks with the first waiter's `timeLeft`, to catch a last-moment recovery. */
  afterFailure(timeLeft: number): number {
    return Math.min(this.poll(), Math.max(MIN_FINAL_DELAY_MS, timeLeft / 2));
  }

  /** Like `poll()`, but no longer than the holder's lease, which has `remaining` ms left (negative if unknown). */
  pollFor(remaining: number): number {
    return Math.min(this.poll(), remaining < 0 ? Infinity : this.#afterExpiry(remaining));
  }

  /**
   * The delay for a process that Redis will notify. A wake-up may be lost, so the delay still has a limit.
   *
   * If the holder's lease ends before that limit, the process retries then, because the holder may be dead.
   *
   * @param isExpiryFinal True if the lease is expected to end after `remaining` ms, because it was not renewed since
   * the last attempt or has just been shortened.
   */
  untilWakeUp(remaining: number, isExpiryFinal = false, allowsLongSleep = false): number {
    const longest = this.#withJitter(allowsLongSleep ? MAX_LONG_DELAY_MS : MAX_DELAY_MS);
    const shortest = isExpiryFinal ? 0 : Math.min(this.poll(), MAX_SHORT_LEASE_BACKOFF_MS);

    return remaining <= longest ? Math.max(shortest, Math.ceil(remaining) + 1) : longest;
  }

  /** The delay after a split vote, in which several processes tried a quorum at once and none got a majority. */
  afterSplit(): number {
    const window = Math.min(FIRST_DELAY_MS * 2 ** this.#step, MAX_SPLIT_DELAY_MS);
    this.#step += 1;
    return Math.ceil(window * this.#random());
  }

  /** Milliseconds until shortly after a lease ends, different for each process. */
  #afterExpiry(remaining: number): number {
    return Math.ceil(remaining + 1 + this.#random() * EXPIRY_JITTER_MS);
  }

  #withJitter(ms: number): number {
    return Math.ceil(ms * (1 + JITTER * (2 * this.#random() - 1)));
  }
}
