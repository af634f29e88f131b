import { GRANT_MS } from '../../../api/constants.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import { canShareValue, type WaitRequest } from './wait-request.js';

/** A value that attempts try to write to the key, and the request for which it was generated. */
interface Candidate {
  readonly value: string;
  readonly request: WaitRequest;
}

/**
 * Tracks what an unfinished acquisition may have left in Redis: an entry in the queue, and a value in the key.
 *
 * Repeated attempts use the same value. That makes them idempotent: a command that Redis executes late or twice finds
 * its own value. The value is only replaced when another caller has become the first waiter, and needs a different one,
 * for example because of its metadata.
 */
export class PendingAcquisition {
  #mayBeQueued = false;
  #current: Candidate | undefined;
  #replaced: Candidate | undefined;

  constructor(
    private readonly key: string,
    private readonly context: Pick<EngineContext, 'cleaner' | 'values'>,
  ) {}

  get mayBeQueued(): boolean {
    return this.#mayBeQueued;
  }

  markQueued(): void {
    this.#mayBeQueued = true;
  }

  markDequeued(): void {
    this.#mayBeQueued = false;
  }

  /** Records that a command with an unknown outcome may still write the current value to the key. */
  markInDoubt(): void {
    if (this.#current !== undefined) this.context.cleaner.markInDoubt(this.#current.value);
  }

  /** The value for the next attempt: the current one if possible. Call `removeReplacedValue()` after the attempt. */
  valueFor(request: WaitRequest): string {
    if (this.#current === undefined || !canShareValue(this.#current.request, request)) {
      this.#replaced = this.#current;
      this.#current = { value: this.context.values.next(request.options), request };
    }
    return this.#current.value;
  }

  /**
   * Removes the value that `valueFor()` has replaced. Call it after sending the new attempt, because Redis may write
   * the old value into the key on a release, until that attempt arrives.
   */
  removeReplacedValue(): void {
    const replaced = this.#replaced;
    this.#replaced = undefined;
    if (replaced !== undefined) this.#cleanUp(replaced, { leavesQueue: false });
  }

  /** Forgets the current value, once a lease or the cleaner is responsible for it. Does not affect the Redis queue. */
  complete(): void {
    this.#current = undefined;
  }

  /** Removes the value and the queue entry from Redis. */
  cancel(): void {
    if (this.#current === undefined && !this.#mayBeQueued) return;

    this.#cleanUp(this.#current, { leavesQueue: this.#mayBeQueued });
    this.#current = undefined;
    this.#mayBeQueued = false;
  }

  #cleanUp(candidate: Candidate | undefined, { leavesQueue }: { readonly leavesQueue: boolean }): void {
    const { cleaner } = this.context;
    // If there is no value, only the queue entry needs removing. An empty value is safe, because no holder has it.
    const value = candidate?.value ?? '';
    const mayBeInRedis = this.#mayBeQueued || cleaner.isInDoubt(value);
    if (!mayBeInRedis) return;

    // The `ttl` tells the cleaner when it can stop retrying, because the value has expired by itself.
    const ttl = candidate?.request.options.ttl ?? GRANT_MS;
    cleaner.remove({ key: this.key, value, ttl, isQueued: leavesQueue });
  }
}
