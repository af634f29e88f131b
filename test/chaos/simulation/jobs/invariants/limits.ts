/**
 * The sentences of docs/jobs.md and docs/guarantees.md that limit a promise, without Markdown's marks. An invariant can
 * only excuse a violation by naming one of them. jobs.spec.ts checks that the manual has each sentence.
 */
export const LIMITS = {
  // A tick runs twice, or beside another
  twiceWithoutEnd: 'A process can also die or lose Redis after it did the work but before it recorded that.',
  twiceAfterDataLoss: 'Redis loses its data, for example in a failover.',
  twiceAfterEarlyRun: 'Replicas with the right clock may run those ticks again.',
  twiceAfterUnenteredRelease:
    'A forced release may count as a crash if Redis fails during it, or if the run begins at that very moment.',
  unnoticedLoss:
    'After a forced release or a loss of data, the former holder may still begin or continue its run until it notices the loss.',
  closedByFormerHolder: 'Until then, it may also take the next run for interrupted.',
  dateOutOfOrder: 'The exception is a Date without catchUp, which may begin after a later one.',

  // Reports
  reportWithoutRecord:
    'A replica that cannot reach Redis, or whose clock is wrong, reports its ticks as missed without the record.',
  reportOfOvertakenDate: 'runOnce() got a Date after a later one. Each replica that is called for it says so',
  reportOfForgottenDate: 'A Date that comes after eight later ones is reported as late, even if it has run.',
  reportLostWithProcess: 'A report is lost if its process ends before Redis has confirmed the entry in the record.',
  reportAfterDataLoss:
    'If Redis loses its data, the reports of the ticks and runs at that time may be doubled, lost or wrong. That includes all ticks during such a run.',
  reportOnQuorum:
    'On a quorum, a report may be doubled, lost or wrong if a write of the record reaches only a minority of the servers.',
  reportOfTimeout: 'If a process dies under @Timeout(), that is only reported when the job runs again.',
  splitClaim:
    'On a quorum, replicas that claim a tick together may split the servers while one of them does not respond.',
  unrecordedEnd: 'A run whose end Redis has not recorded counts as interrupted.',
  lockOutOfSight: 'On a quorum, so may a run in progress while a server does not respond.',
  unknownTicks: 'The ticks between two Dates are unknown, and so are those before a job has its record.',
  startWithoutRun:
    'If Redis records the start of a run, and the process dies, is paused, or loses Redis or its lock at that moment, the tick counts as interrupted although the job never began.',

  // Making up for a tick
  noRecord: 'Redis has no record of the job, because the job is new or Redis has lost its data.',
  outageWithoutCatchUp: 'Without catchUp, an outage only gets backendWait.',
  unheardShutdown: 'A shutdown counts as a crash if Redis does not hear of it.',
  releasedByForce: 'An operator releases its lock | It is not repeated',

  // Fleets that do not agree
  wrongClock: 'They assume that the clocks of the replicas and of Redis are within minHold of each other.',
  redisFallsBehind:
    'If the clock of Redis falls behind by more than minHold, the job misses its ticks for up to two periods plus twice minHold.',
  changedSchedule:
    'While a schedule changes, a tick that only the old or only the new schedule has may be dropped without a report.',
  besideOldVersion:
    'While replicas of version 0.3.0 or older run beside newer ones, reports may be doubled, lost or wrong, and a shutdown or a forced release may count as a crash. That lasts until their last run is closed in the record.',
  faultsOfOldVersion:
    'A replica of version 0.3.0 keeps the faults of that version: it may run a tick late, out of order, without its lock or without an entry in the record, and it may overwrite newer entries.',
} as const;

export type Limit = keyof typeof LIMITS;
