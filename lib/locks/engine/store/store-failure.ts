import { kindOf, withKind } from '../../../api/errors/failure-kind.js';
import { noteFullReason } from '../../../api/errors/full-message.js';
import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import { quoted } from '../../../api/errors/print-value.js';
import { publicReasonFor } from '../../../api/errors/public-reason.js';

export interface StoreFailureInit {
  /** Whether another attempt may succeed without a change to the setup. */
  readonly transient: boolean;
  /** Whether the command took effect. It is `'unknown'` if Redis may have executed it, or may still do so. */
  readonly applied: 'no' | 'unknown';
  /**
   * Set if a quorum server is new or has lost its data, and so grants no locks. The state is `'no id'` until a process
   * gives the server an ID. It is then `'waiting'` until all leases that the server may have forgotten have expired.
   */
  readonly quarantine?: 'waiting' | 'no id' | undefined;
  /** How many more ms the server's quarantine lasts, if `quarantine` is `'waiting'`. */
  readonly quarantineLeftMs?: number | undefined;
  /**
   * Until when the store is known to keep failing, by `steadyNow()`, regardless of event-loop stalls. If that time is
   * in the future and the store recovers earlier, the store calls its `onReconnect()` listeners. Default: `-Infinity`.
   */
  readonly certainUntil?: number | undefined;
  /**
   * For how many ms Redis has actually been seen to be down. Only set if Redis could come back before `certainUntil`
   * without this process noticing. Default: `Infinity`.
   */
  readonly outageMs?: number | undefined;
  /**
   * The message for the errors that the app receives. It must not contain a server's address. By default, it is derived
   * from `cause`. Without a cause, the failure's own message is used, so that message must not quote text from outside
   * this package.
   */
  readonly publicMessage?: string | undefined;
  readonly cause?: unknown;
}

/** A failed store command. Its message is for operators. Callers get it as a `LockBackendError`. */
export class StoreFailure extends Error {
  readonly transient: boolean;
  readonly applied: 'no' | 'unknown';
  readonly quarantine: StoreFailureInit['quarantine'];
  readonly quarantineLeftMs: number | undefined;
  readonly certainUntil: number;
  readonly outageMs: number;
  readonly publicMessage: string;

  constructor(message: string, init: StoreFailureInit) {
    const { transient, applied, quarantine, quarantineLeftMs, cause } = init;
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'StoreFailure';
    this.transient = transient;
    this.applied = applied;
    this.quarantine = quarantine;
    this.quarantineLeftMs = quarantineLeftMs;
    this.certainUntil = init.certainUntil ?? -Infinity;
    this.outageMs = init.outageMs ?? Infinity;
    this.publicMessage = init.publicMessage ?? (cause === undefined ? message : publicMessageOf(cause));
  }
}

export function publicMessageOf(error: unknown): string {
  return error instanceof StoreFailure ? error.publicMessage : publicReasonFor(error);
}

/** The store works, but an event-loop stall made its reply too old to use. Logs print this class name as a cause. */
export class BlockFailure extends StoreFailure {
  constructor(message: string) {
    super(message, { transient: true, applied: 'unknown' });
  }
}

/** True if the error was caused by an event-loop stall in this process, and not by Redis. */
export function isDueToStall(error: unknown): boolean {
  return error instanceof LockBackendError && error.cause instanceof BlockFailure;
}

/** Creates the error that a caller gets for a store failure. Its message is `summary`, then the reason. */
export function backendError(summary: string, failure: StoreFailure, key?: string): LockBackendError {
  const error = new LockBackendError(`${summary}: ${failure.publicMessage}.`, { key, cause: failure.cause ?? failure });
  noteFullReason(error, failure.publicMessage, quoted(failure));
  return withKind(kindOf(failure), error);
}

/**
 * The grace period after a restart or a failover has kept the command from being sent. Redis works, so that is not an
 * outage.
 */
export class GracePeriodFailure extends StoreFailure {
  constructor(applied: StoreFailureInit['applied']) {
    super('Redis has just restarted or failed over', { transient: true, applied });
  }
}
