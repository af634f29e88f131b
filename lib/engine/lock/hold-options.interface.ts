/** The options of a caller that apply while it holds the lock. */
export interface HoldOptions {
  readonly ttl: number;
  readonly maxHold?: number | undefined;
  readonly minHold: number;
  /** The name of the lock in metrics and traces. */
  readonly label?: string | undefined;
  /** The decorated method that runs under the lock, if there is one. */
  readonly target?: string | undefined;
  /** Whether `withLock()` waits for Redis to confirm the release, or only sends it. */
  readonly release: 'confirmed' | 'sent';
  /** Where the lock was acquired. Only set if the caller has to release the lock itself. */
  origin?: { readonly place: string | undefined } | undefined;
}
