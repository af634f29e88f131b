/** The limits of the promises in docs/jobs.md and docs/guarantees.md. An invariant can only excuse a violation by naming one. */
export type Limit =
  // A tick runs twice, or beside another
  /** A process can also die or lose Redis after it did the work but before it recorded that. */
  | 'twiceWithoutEnd'
  /** Redis loses its data, for example in a failover. */
  | 'twiceAfterDataLoss'
  /** Replicas with the right clock may run those ticks again. */
  | 'twiceAfterEarlyRun'
  /** A forced release may count as a crash if Redis fails during it, or if the run begins at that very moment. */
  | 'twiceAfterUnenteredRelease'
  /** After a forced release or a loss of data, the former holder may still begin or continue its run until it notices the loss. */
  | 'unnoticedLoss'
  /** Until then, it may also take the next run for interrupted. */
  | 'closedByFormerHolder'
  /** The exception is a Date without catchUp, which may begin after a later one. */
  | 'dateOutOfOrder'

  // Reports
  /** A replica that cannot reach Redis, or whose clock is wrong, reports its ticks as missed without the record. */
  | 'reportWithoutRecord'
  /** runOnce() got a Date after a later one. Each replica that is called for it says so */
  | 'reportOfOvertakenDate'
  /** A Date that comes after eight later ones is reported as late, even if it has run. */
  | 'reportOfForgottenDate'
  /** A report is lost if its process ends before Redis has confirmed the entry in the record. */
  | 'reportLostWithProcess'
  /** If Redis loses its data, the reports of the ticks and runs at that time may be doubled, lost or wrong. A delayed write can then bring an older record back, and the ticks since that record count as missed. */
  | 'reportAfterDataLoss'
  /** On a quorum, a report may be doubled, lost or wrong if a write of the record reaches only a minority of the servers. */
  | 'reportOnQuorum'
  /** If a process dies under @Timeout(), that is only reported when the job runs again. */
  | 'reportOfTimeout'
  /** On a quorum, replicas that claim a tick together may split the servers while a server or one of those replicas does not respond. */
  | 'splitClaim'
  /** A run whose end Redis has not recorded counts as interrupted. */
  | 'unrecordedEnd'
  /** On a quorum, so may a run in progress while a server does not respond. */
  | 'lockOutOfSight'
  /** The ticks between two Dates are unknown, and so are those before a job has its record. */
  | 'unknownTicks'
  /** If Redis records the start of a run, and the process dies, is paused, or loses Redis or its lock at that moment, the tick counts as interrupted although the job never began. */
  | 'startWithoutRun'

  // Making up for a tick
  /** Redis has no record of the job, because the job is new or Redis has lost its data. */
  | 'noRecord'
  /** Without catchUp, an outage only gets backendWait. */
  | 'outageWithoutCatchUp'
  /** A shutdown counts as a crash if Redis does not hear of it. */
  | 'unheardShutdown'
  /** A run is not repeated if an operator releases its lock. */
  | 'releasedByForce'

  // Fleets that do not agree
  /** They assume that the clocks of the replicas and of Redis are within minHold of each other. */
  | 'wrongClock'
  /** If the clock of Redis falls behind by more than minHold, the job misses its ticks for up to two periods plus twice minHold. */
  | 'redisFallsBehind'
  /** While a schedule changes, a tick that only the old or only the new schedule has may be dropped without a report. */
  | 'changedSchedule';
