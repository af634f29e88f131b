/** The options of a caller that apply while it holds the lock. */
export interface HoldOptions {
  /** The length of the lease, in milliseconds. */
  readonly ttl: number;
  /** After this many milliseconds, the holder's signal is aborted and the lease is no longer renewed. */
  readonly maxHold?: number | undefined;
  /** The key stays taken for this many milliseconds after it was acquired, even if it is released earlier. */
  readonly minHold: number;
  /** The name of the lock in metrics and traces. */
  readonly label?: string | undefined;
  /** The decorated method that runs under the lock, if there is one. */
  readonly target?: string | undefined;
  /** True if the caller gets the lock without a callback, and releases it itself. */
  isManual?: boolean | undefined;
  /** True if the call needs further locks before its work starts: see `HeldLock.begin()`. */
  readonly isPart?: boolean;
  /** Whether `withLock()` waits for Redis to confirm the release, or only sends it. */
  readonly release: 'confirmed' | 'sent';
  /**
   * Where the lock was acquired, for logging a forgotten release. Only set if the caller must release the lock itself.
   * `location` (file and line) is a lazy getter, because it is rarely needed.
   */
  origin?: { readonly location: string | undefined } | undefined;
}

/** The options that decide how long a lock lasts. */
export interface LeaseTerms extends Pick<HoldOptions, 'ttl' | 'maxHold'> {
  readonly renew: boolean;
}
