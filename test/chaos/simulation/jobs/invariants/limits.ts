/**
 * The documented limits of the promises for jobs. An invariant can only excuse a violation by naming one.
 *
 * Each comment begins with the section that allows it. "Edge cases" is "Edge cases of jobs" in docs/design.md, and
 * the others are in docs/jobs-reference.md.
 */
export type Limit =
  // A tick runs twice, or beside another
  /** Limits: With 'repeat', a run that did its work but could not record its end is repeated. */
  | 'twiceWithoutEnd'
  /** Limits: If Redis loses its data, a tick can run twice. */
  | 'twiceAfterDataLoss'
  /**
   * Edge cases: A replica whose clock is wrong runs its ticks early. Replicas with the right clock may run those ticks
   * again.
   */
  | 'twiceAfterEarlyRun'
  /**
   * Edge cases: A forced release may count as a crash if Redis fails during it, or if the run starts at that very
   * moment.
   */
  | 'twiceAfterUnrecordedRelease'
  /**
   * Edge cases: After a forced release or a loss of data, the former holder may still start or continue its run until
   * it notices the loss.
   */
  | 'unnoticedLoss'
  /** Edge cases: Until it notices the loss, the former holder may also record the next run as interrupted. */
  | 'closedByFormerHolder'
  /** Guarantees: The exception is a Date without catchUp, which may begin after a later one. */
  | 'dateOutOfOrder'

  // Two ticks of an interval are less than minHold apart
  /**
   * Limits: If a deploy lengthens an interval and a new replica runs a tick that an old one has claimed, the next tick
   * may follow after the old minHold.
   */
  | 'claimOfShorterPeriod'
  /**
   * Limits: If Redis or a replica stalls while an interval's tick is being claimed, minHold counts from the stalled
   * call, so the next run can follow sooner.
   */
  | 'stalledClaim'

  // Reports
  /**
   * Edge cases: A replica that cannot reach Redis, or whose clock is wrong, reports its ticks as missed without the
   * record.
   */
  | 'reportWithoutRecord'
  /**
   * Edge cases: A tick is reported as late if runOnce() got its Date after a later one. Each replica that is called for
   * the tick reports it.
   */
  | 'reportOfSupersededDate'
  /** Edge cases: A Date that comes after eight later ones is reported as late, even if it has run. */
  | 'reportOfForgottenDate'
  /** Edge cases: A report is lost if its process ends before Redis has confirmed the record update. */
  | 'reportLostWithProcess'
  /**
   * Edge cases: If Redis loses its data, the reports of the ticks and runs at that time may be doubled, lost or wrong.
   * A delayed write can then bring an older record back, and the ticks since that record count as missed.
   */
  | 'reportAfterDataLoss'
  /**
   * Edge cases: On a quorum, a report may be doubled, lost or wrong if a write of the record reaches only a minority of
   * the servers.
   */
  | 'reportOnQuorum'
  /**
   * Edge cases: On a quorum, a record that is deleted while a server does not respond can come back from that server
   * once the tombstone has expired, and replace a newer one.
   */
  | 'undeletedRecord'
  /** Limits: A write that was sent before the deletion and arrives late can replace the new record with the old one. */
  | 'writeFromBeforeDeletion'
  /**
   * Edge cases: If a process dies under @Timeout(), that is only reported when the job runs again. For a job with one
   * date, that may take until a replica adds the job again.
   */
  | 'reportOfOnlyTick'
  /**
   * Edge cases: On a quorum, replicas that claim a tick together may split the servers while a server or one of those
   * replicas does not respond.
   */
  | 'splitClaim'
  /** Guarantees: A run whose end Redis has not recorded counts as interrupted. */
  | 'unrecordedEnd'
  /** Guarantees: On a quorum, a run in progress may also count as interrupted while a server does not respond. */
  | 'lockOutOfSight'
  /** Guarantees: The ticks between two Dates are unknown, and so are those before a job has its record. */
  | 'unknownTicks'
  /**
   * Edge cases: A process may die, pause, or lose Redis or its lock just as Redis records the start of a run. The tick
   * then counts as interrupted although the job never started.
   */
  | 'startWithoutRun'
  /** Edge cases: A replica does not restore a deleted record while a tick of that job waits there for the lock. */
  | 'deletedWhileWaiting'

  // Catching up on a tick
  /**
   * Limits: If Redis loses its data, a missed tick may not be caught up. Ticks that are not caught up: A new job has no
   * record yet.
   */
  | 'noRecord'
  /** Edge cases: Without catchUp, a call only waits backendWait for Redis. */
  | 'outageWithoutCatchUp'
  /** Options: backendWait is how long a tick keeps trying while Redis does not work. catchUp extends this time. */
  | 'outageBeyondCatchUp'
  /** Guarantees: A shutdown counts as a crash if the replica cannot record it in Redis. */
  | 'unheardShutdown'
  /** Guarantees: An interrupted tick does not begin again after a forced release. */
  | 'releasedByForce'
  /**
   * Edge cases: If a process dies just as it claims the tick of an interval, the key of that tick stays for the job's
   * ttl. The runs in that time and the next one may be late.
   */
  | 'abandonedClaim'
  /**
   * Edge cases: On a quorum, a replica that dies as it claims a tick may leave the key on a minority. While another
   * server does not respond, no replica gets a majority for that tick.
   */
  | 'claimOnMinority'

  // Fleets that do not agree
  /**
   * Limits: If the clocks of the replicas and of Redis differ by more than minHold, a tick can run early, twice or not
   * at all, and reports can be wrong.
   */
  | 'wrongClock'
  /**
   * Edge cases: If the Redis clock falls behind by more than minHold, the job misses its ticks for up to two periods
   * plus twice minHold. This happens again after a tick that starts so late that it agrees with Redis.
   */
  | 'redisFallsBehind'
  /**
   * Edge cases: While an interval gets a shorter period, the key of an old tick can delay one run by up to a period.
   */
  | 'keyOfLongerPeriod'
  /**
   * Edge cases: While an interval gets a shorter period, a run may get the due of an old tick that was reported as
   * missed.
   */
  | 'dueOfMissedTick'
  /**
   * Edge cases: While a schedule changes, a tick that only the old or only the new schedule has may be dropped without
   * a report.
   */
  | 'changedSchedule';
