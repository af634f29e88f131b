/**
 * The store has reached a server that has not proved to be its former one. That server may lack the latest writes.
 *
 * The first process that finds such a server begins its *grace period*. Until that ends, stores issue no fencing
 * tokens, so holders have time to *reclaim* their leases. The methods reject with a `StoreFailure`.
 */
export interface ServerChange {
  /** False if a server has no run ID, so that it may be the same one after all. */
  readonly isCertain: boolean;
  /** How many ms are left of the grace period. 0 if this process has come too late. */
  readonly graceMs: number;
  /** False if this process was away for too long, or has missed a server that may have granted its locks to others. */
  readonly mayReclaim: boolean;
  /** Whether this server has the key. A Cluster has several servers. */
  concerns(key: string): boolean;
  /** Makes the key hold the value for at least `ttl` ms, unless another caller may have had the lock since. */
  reclaim(request: ReclaimRequest): Promise<ReclaimOutcome>;
  /** Removes the value from the key, and keeps its former holder from reclaiming it. */
  revoke(revocation: Revocation): Promise<void>;
  /**
   * Asks this key's server whether this process's reclaims are still valid. They are not if another process has since
   * reported a server that was in use in between, and that this process has missed.
   */
  confirmReclaims(key: string): Promise<boolean>;
}

export interface ReclaimRequest {
  readonly key: string;
  readonly value: string;
  /** Milliseconds. With 0, the lease has been released: only its token is restored, which keeps earlier holders out. */
  readonly ttl: number;
  /** The greatest fencing token that cannot belong to a later holder. For an exclusive lock, the holder's last one. */
  readonly lastToken: number;
}

export interface Revocation {
  readonly key: string;
  readonly value: string;
  /**
   * A lease with a greater fencing token is not revoked. The value alone does not identify a lease, because a waiter
   * may miss that Redis handed it the lock, and later acquire the lock with the same value.
   */
  readonly lastToken: number;
}

export interface ReclaimOutcome {
  /**
   * - `present`: the server still had the lease.
   * - `restored`: the server had lost the lease, and has it again.
   * - `blocked`: the key has a value that may be outdated. Its process may still remove it.
   * - `expired`, `stolen`, `forced`: the lease is lost.
   */
  readonly status: 'present' | 'restored' | 'blocked' | 'expired' | 'stolen' | 'forced';
  /** Whether the client has sent the command more than once, so that a copy of it may still arrive. */
  readonly isResent: boolean;
}
