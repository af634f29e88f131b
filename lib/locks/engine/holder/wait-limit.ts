import { LockNotAcquiredError } from '../../../api/errors/lock-not-acquired.error.js';
import type { AbortSignalLike } from '../../../util/cancellation-token.js';
import { steadyNow, type Clock } from '../../../util/time/clock.js';

/** What remains of one call's `wait`, across all steps of its acquisition. */
export class WaitLimit {
  constructor(
    readonly clock: Clock,
    private readonly wait: number,
    readonly signal: AbortSignalLike | undefined,
    /** When the call began, by `steadyNow()`. */
    readonly since = steadyNow(clock),
  ) {}

  withSignal(signal: AbortSignalLike): WaitLimit {
    return new WaitLimit(this.clock, this.wait, signal, this.since);
  }

  get waitedMs(): number {
    return Math.round(steadyNow(this.clock) - this.since);
  }

  get leftMs(): number {
    return Math.max(0, this.wait - this.waitedMs);
  }

  refusal(key: string): LockNotAcquiredError {
    return new LockNotAcquiredError({ key, waitedMs: this.waitedMs, retryAfterMs: undefined });
  }
}
