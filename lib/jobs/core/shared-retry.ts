import type { Clock } from '../../engine/time/clock.js';
import { CancellationToken } from '../../engine/util/cancellation-token.js';
import { FIRST_RETRY_MS, nextRetryDelay, sleep } from './retry.js';

export interface SharedRetryInit<T> {
  readonly clock: Clock;
  /** Takes the job out, and adds it again if it fails. A job with nothing to do cannot tell whether Redis works. */
  readonly retry: (job: T) => Promise<'works' | 'fails' | 'unknown'>;
  /** Gets each job that has waited, once Redis works. */
  readonly resume: (job: T) => void;
}

/**
 * The jobs for which Redis did not work. One loop retries for all of them, and resumes all when it succeeds.
 *
 * Redis may keep failing for some jobs only, as in a Cluster. So each round tries the job that has begun to fail last,
 * which stands for a general outage, and one other job in turn.
 */
export class SharedRetry<T> {
  readonly #waiting = new Set<T>();
  readonly #closed = new CancellationToken();
  #newest: T | undefined;
  #isRunning = false;

  constructor(private readonly init: SharedRetryInit<T>) {}

  add(job: T, { hasFailedBefore }: { readonly hasFailedBefore: boolean }): void {
    this.#waiting.add(job);
    if (!hasFailedBefore) this.#newest = job;
    if (!this.#isRunning) void this.#run();
  }

  delete(job: T): void {
    this.#waiting.delete(job);
  }

  resumeAll(): void {
    const jobs = [...this.#waiting];
    this.#waiting.clear();
    for (const job of jobs) this.init.resume(job);
  }

  close(): void {
    this.#waiting.clear();
    this.#closed.cancel(undefined);
  }

  async #run(): Promise<void> {
    const { clock } = this.init;

    this.#isRunning = true;
    for (let delay = FIRST_RETRY_MS; this.#waiting.size > 0; delay = nextRetryDelay(delay)) {
      await sleep(delay, { clock, stop: this.#closed, keepAlive: 'background' });
      if ((await this.#tryNewest()) || (await this.#tryNextInTurn())) this.resumeAll();
    }
    this.#isRunning = false;
    this.#newest = undefined;
  }

  async #tryNewest(): Promise<boolean> {
    const job = this.#newest;
    return job !== undefined && this.#waiting.has(job) && (await this.init.retry(job)) === 'works';
  }

  async #tryNextInTurn(): Promise<boolean> {
    for (const job of this.#waiting) {
      const outcome = job === this.#newest ? 'unknown' : await this.init.retry(job);
      if (outcome !== 'unknown') return outcome === 'works';
    }
    return false;
  }
}
