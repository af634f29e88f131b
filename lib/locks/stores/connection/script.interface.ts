/** A Lua script, and how a connection treats its calls. */
export interface Script {
  readonly name: string;
  readonly lua: string;
  /** Whether executing the script twice is harmless. */
  readonly isIdempotent: boolean;
  /**
   * Whether the caller gets the reply at once, even while a server behind Sentinel may be a former master. Otherwise
   * the reply waits for the check of the master. See `Session.beforeEachReply()`.
   *
   * Set it only if the reply gives the caller neither a lock nor a fencing token, and the caller has a deadline.
   */
  readonly skipsMasterCheck: boolean;
  /**
   * Whether the script renews a lease, and so must not wait behind thousands of acquisitions. Overtaking them is safe,
   * because the command that acquired this lease has already been answered.
   */
  readonly isUrgent?: boolean;
  /**
   * What happens to a call during the grace period after a restart or a failover, in which no new caller may get a
   * lock. The call `'waits'` for the end, `'fails'` at once, or runs another script with the same keys and arguments.
   * Default: it runs as usual.
   */
  readonly inGrace?: 'waits' | 'fails' | Script | undefined;
  /**
   * Whether the script is sent again if the process exits before the reply arrives, because other processes depend on
   * its effect. Such a script has to be idempotent. See `SessionExitBatch`.
   */
  readonly isRepeatedAtExit?: boolean;
  /**
   * Whether the session stays after a transient error, which normally replaces it. Set this for tests and reports that
   * are sent again and again, because each new session makes the engine renew all leases.
   */
  readonly expectsErrors?: boolean;
}
