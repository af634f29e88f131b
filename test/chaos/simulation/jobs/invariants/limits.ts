/**
 * The documented limits of the job guarantees. An invariant may only excuse a violation by naming one of these.
 *
 * Each comment starts with the section that documents the limit. "Edge cases" is ../README.md. The other sections
 * are in docs/jobs-reference.md. The comments summarize those texts.
 */
export type Limit =
  // A tick runs twice, or overlaps another run
  /** Which runs are repeated: With 'repeat', a run is repeated once if Redis cannot record its end. */
  | 'twiceWithoutEnd'
  /**
   * Limits: If Redis loses its data, a tick that has just finished can run again. restarts.ts allows no such excuse for
   * a run that has kept its lock, or for a tick that is due in the grace period. With the default catchUp, a restart
   * only excuses a replica that was called for the tick on time.
   */
  | 'twiceAfterDataLoss'
  /** Edge cases: A replica with a wrong clock runs ticks early, and the other replicas may run them again. */
  | 'twiceAfterEarlyRun'
  /** Edge cases: A forced release may count as a crash if Redis fails during it, or the run is just starting. */
  | 'twiceAfterUnrecordedRelease'
  /**
   * Edge cases: After a forced release or data loss, the former holder may still start or continue its run until it
   * notices the lost lock. A restart only counts if the holder is frozen or cut off, another outage interrupts the
   * grace period, or a new replica connects first. See `Inquiry.couldReclaim()`.
   */
  | 'unnoticedLoss'
  /** Edge cases: A holder that has not yet noticed its lost lock may record the next holder's run as interrupted. */
  | 'closedByFormerHolder'
  /** Guarantees: Ticks start in order, except that a Date without catchUp may start after a later one. */
  | 'dateOutOfOrder'

  // Two ticks of an interval are less than minHold apart
  /**
   * Edge cases: If a deploy lengthens an interval and a new replica runs a tick that an old one has claimed, the next
   * tick may follow after the old minHold.
   */
  | 'claimOfShorterPeriod'
  /**
   * Edge cases: If Redis or a replica stalls while an interval's tick is being claimed, minHold counts from the stalled
   * call, so the next run can follow sooner.
   */
  | 'stalledClaim'

  // Reports
  /** Edge cases: A replica without Redis, or with a wrong clock, reports misses without checking the record. */
  | 'reportWithoutRecord'
  /** Edge cases: If runOnce() gets a Date after a later one, every replica that gets it reports the tick as late. */
  | 'reportOfSupersededDate'
  /** Edge cases: If runOnce() gets a Date after eight later ones, the tick is reported as late even if it has run. */
  | 'reportOfForgottenDate'
  /** Edge cases: A report is lost if its process ends before Redis has confirmed the record update. */
  | 'reportLostWithProcess'
  /**
   * Edge cases: If Redis loses its data, the reports of the ticks and runs at that time may be doubled, lost or wrong.
   * A delayed write can then bring an older record back, and the ticks since that record count as missed.
   */
  | 'reportAfterDataLoss'
  /** Edge cases: If a write reaches only a minority of a quorum, a report may be duplicated, lost or wrong. */
  | 'reportOnQuorum'
  /**
   * Edge cases: On a quorum, a record that is deleted while a server does not respond can come back from that server
   * once the tombstone has expired, and replace a newer one.
   */
  | 'undeletedRecord'
  /** Edge cases: After a record is deleted and recreated, a delayed write can replace the new one with the old one. */
  | 'writeFromBeforeDeletion'
  /**
   * Edge cases: If a process dies during a @Timeout() job, the interruption is only reported when the job runs again.
   * For a job with one date, that may take until a replica adds the job again.
   */
  | 'reportOfOnlyTick'
  /**
   * Edge cases: Replicas that claim a tick at the same time may each get only a minority of a quorum, if a server or
   * one of those replicas does not respond.
   */
  | 'splitClaim'
  /** Guarantees: A run whose end Redis has not recorded counts as interrupted. */
  | 'unrecordedEnd'
  /** Guarantees: On a quorum, a run in progress may also count as interrupted while a server does not respond. */
  | 'lockOutOfSight'
  /** Guarantees: Ticks between two Dates, or from before the job had a record, are unknown and not reported. */
  | 'unknownTicks'
  /**
   * Edge cases: A process may die, pause, or lose Redis or its lock just as Redis records the start of a run. The tick
   * then counts as interrupted although the job never started.
   */
  | 'startWithoutRun'
  /** Edge cases: A replica does not restore a deleted record while its own tick of that job waits for the lock. */
  | 'deletedWhileWaiting'
  /** Edge cases: While a tick waits for a run that has kept its lock, the job may show no next tick. */
  | 'lostWhileWaiting'

  // Catching up on a tick
  /**
   * Limits: If Redis loses its data, a missed tick may not be caught up. Section "Ticks that are not caught up": A tick
   * from before the job's first deploy, except in a job for one date.
   */
  | 'noRecord'
  /** Edge cases: Without catchUp, a call only waits backendWait for Redis. */
  | 'outageWithoutCatchUp'
  /** Lock and decorator options: While Redis is down, a tick waits for backendWait, or until catchUp is over. */
  | 'outageBeyondCatchUp'
  /** Edge cases: A shutdown counts as a crash if the replica cannot record it in Redis. */
  | 'unheardShutdown'
  /** Which runs are repeated: A run that is released by force is not repeated. */
  | 'releasedByForce'
  /**
   * Edge cases: If a process dies just as it claims an interval's tick, the tick key stays for the job's ttl. Runs in
   * that time, and the next run, may be late.
   */
  | 'abandonedClaim'
  /**
   * Edge cases: On a quorum, a replica that dies as it claims a tick may leave the key on a minority. While another
   * server does not respond, no replica gets a majority for that tick.
   */
  | 'claimOnMinority'

  // Replicas with different clocks or schedules
  /**
   * Limits: If the replica clocks and the Redis clock differ by more than minHold, a tick can run early, twice or not
   * at all. Edge cases: A replica whose clock is wrong reports its ticks as missed without the record.
   */
  | 'wrongClock'
  /**
   * Edge cases: If the Redis clock falls behind by more than minHold, the job misses its ticks for up to two periods
   * plus twice minHold. This happens again if a tick starts so late that its due time matches the Redis clock.
   */
  | 'redisFallsBehind'
  /** Edge cases: While a deploy shortens an interval, an old tick key can delay one run by up to a period. */
  | 'keyOfLongerPeriod'
  /** Edge cases: While a deploy shortens an interval, a run may get the due time of a tick reported as missed. */
  | 'dueOfMissedTick'
  /** Edge cases: While a schedule changes, a tick that is in only one of the schedules may be silently dropped. */
  | 'changedSchedule';
