import type { Clock, Timer } from '../../engine/time/clock.js';

/** A poll is one script with three commands inside. Some services bill each, so this allows 8 commands a second. */
const MS_PER_POLL = 500;

/** With this many polls saved up, 50 jobs never wait, not even in the first minute after their start. */
const MAX_CREDIT = 200;

/** Performance: waking an idle process costs more than a poll, so polls that have to wait leave in batches. */
const BATCH = 10;

/** A token bucket that bounds the polls of a replica, however many jobs it has. The jobs take turns. */
export class PollQueue<T> {
  readonly #waiting = new Set<T>();
  #credit = MAX_CREDIT;
  #creditedAt: number;
  #timer: Timer;

  constructor(
    private readonly clock: Clock,
    private readonly poll: (job: T) => void,
  ) {
    this.#creditedAt = clock.now();
  }

  /** A job that is waiting already keeps its place. */
  add(job: T): void {
    this.#waiting.add(job);
    if (this.#timer === undefined) this.#serve(0);
  }

  delete(job: T): void {
    this.#waiting.delete(job);
    if (this.#waiting.size === 0) this.#stopTimer();
  }

  /** Serves a batch at once, whatever the credit is. */
  serveBatch(): void {
    this.#serve(BATCH);
  }

  #serve(atLeast: number): void {
    const now = this.clock.now();
    const earned = (now - this.#creditedAt) / MS_PER_POLL;
    this.#credit = Math.max(atLeast, Math.min(this.#credit + earned, MAX_CREDIT));
    this.#creditedAt = now;
    this.#stopTimer();

    for (const job of this.#waiting) {
      if (this.#credit < 1) {
        this.#timer = this.clock.setTimer(BATCH * MS_PER_POLL, () => this.serveBatch(), 'background');
        return;
      }
      this.#credit -= 1;
      this.#waiting.delete(job);
      this.poll(job);
    }
  }

  #stopTimer(): void {
    this.clock.clearTimer(this.#timer);
    this.#timer = undefined;
  }
}
