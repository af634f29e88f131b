import { quoted } from '../../errors/print-value.js';
import { LockBackendError } from '../../errors/lock-backend.error.js';

export interface StoreFailureInit {
  /** Whether another attempt may succeed without a change to the setup. */
  readonly transient: boolean;
  /** `unknown`: the command may have been executed, or may still be. */
  readonly applied: 'no' | 'unknown';
  /**
   * Set if a server of a quorum is new or has lost its data, and so grants no locks. `unnamed`: it does not even know that
   * it belongs to the quorum.
   */
  readonly quarantine?: 'waiting' | 'no id' | undefined;
  readonly cause?: unknown;
}

/** The store did not work. The engine turns this into a `LockBackendError`. */
export class StoreFailure extends Error {
  readonly transient: boolean;
  readonly applied: 'no' | 'unknown';
  readonly quarantine: StoreFailureInit['quarantine'];

  constructor(message: string, { transient, applied, quarantine, cause }: StoreFailureInit) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'StoreFailure';
    this.transient = transient;
    this.applied = applied;
    this.quarantine = quarantine;
  }
}

/** The error for a caller. `what`: what the store did not do. */
export function backendError(what: string, failure: StoreFailure, key?: string): LockBackendError {
  return new LockBackendError(`${what}: ${quoted(failure)}.`, { key, cause: failure.cause ?? failure });
}
