/** What a caller wants while it holds the lock. */
export interface HoldOptions {
  readonly ttl: number;
  readonly maxHold?: number | undefined;
  readonly minHold: number;
  /** What metrics and traces call the lock. */
  readonly label?: string | undefined;
  /** The method under `@WithLock()` that runs under the lock. */
  readonly target?: string | undefined;
  /** What `withLock()` waits for at its end. */
  readonly release: 'confirmed' | 'sent';
  /** Where the lock was acquired. Only for locks that their callers have to release. */
  origin?: { readonly place: string | undefined } | undefined;
}
