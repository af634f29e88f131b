import { fullMessageOf } from '../../api/errors/full-message.js';
import { hasInterrupted } from '../../api/errors/interrupted-work.js';
import { LockLostError } from '../../api/errors/lock-lost.error.js';
import { asSentence, printValue, quoted } from '../../api/errors/print-value.js';
import { RedisLockError } from '../../api/errors/redis-lock.error.js';
import {
  BEFORE_PREFIX_CHANGES,
  CHECK_REDELIVERY,
  IF_KEY_CHANGES,
  IF_LOCKS_MOVE,
  STOP_JOB_ON_LOSS,
} from '../../api/errors/remedies.js';
import type { JobRun, JobSkipReason } from '../../api/interfaces/job.interface.js';
import type { Skip } from '../../jobs/core/rules/job.js';
import type { LoggedJob, RetryStatus } from '../../jobs/core/state/job-log.interface.js';
import type { LateListener, ReclaimReport, StuckLock } from '../../locks/engine/context/lock-log.interface.js';
import { logAt } from './log-at.js';

/** Apps can throw anything, even what cannot become a string. */
function textOf(error: unknown): string {
  try {
    // Not `Error.isError()`, which rejects the hand-made error classes of libraries such as RxJS.
    return error instanceof Error ? fullMessageOf(error) : String(error);
  } catch {
    return printValue(error);
  }
}

function wakeUpRemedyFor({ message }: Error): string {
  return message.includes('CROSSSLOT')
    ? `To wake them immediately, put a hash tag into keyPrefix, such as '{lock}:'. ${BEFORE_PREFIX_CHANGES}.`
    : 'Allow both commands, and the channels <keyPrefix>inbox:*, to wake them immediately. ' +
        'If your client has a keyPrefix too, put that in front.';
}

const USE_LOCK_KEY =
  // oxlint-disable-next-line no-template-curly-in-string -- the text shows code
  'build it with the lockKey tag, as in lockKey`order:${id}`. ' +
  'Write fixed text literally, because the tag escapes constants too, and pass a Date as date.toISOString().';

/** `count` is above 1 for a line that sums up a flood. */
function describeUnhandled(kind: 'event' | 'message', target: string, count: number, error: unknown): string {
  const hasBegun = error instanceof LockLostError || (error instanceof RedisLockError && hasInterrupted(error));
  const why = textOf(error) + (hasBegun ? ' Its work had begun, so check the outcome before you resend it.' : '');

  if (count > 1) return `${count} more ${kind}s were not handled by ${target}. The last one: ${why}`;
  return `${kind === 'event' ? 'An event' : 'A message'} was not handled by ${target}: ${why}`;
}

const PROBLEMS = logAt('warn', {
  /** Only a warning, because the sender may have got the error, or the broker delivers the message again. */
  messageNotHandled: (target: string, count: number, error: unknown) =>
    describeUnhandled('message', target, count, error),
  jobRequeued: (target: string, count: number, error: unknown) =>
    count > 1
      ? `${count} more jobs of ${target} went back to their queue. The last one: ${textOf(error)}`
      : `A job of ${target} went back to its queue: ${textOf(error)}`,
  lost: (error: LockLostError) => `${textOf(error)} See docs/troubleshooting.md#a-lock-was-lost.`,
  releaseUnconfirmed: (_key: string, cause: unknown) => textOf(cause),
  dropped: (key: string, callSite: string | undefined) =>
    `Lock "${key}"${callSite === undefined ? '' : `, acquired at ${callSite},`} was never released, ` +
    'and your code has dropped its Lock object. ' +
    'It is no longer renewed and will expire. ' +
    'Use withLock(), or release the lock in a finally block.',
  /** The command does not contain the key: a client may have chosen it, and an operator pastes the command. */
  mayBeStuck: ({ key, callers, heldMs, listener, isLastForNow }: StuckLock) =>
    `Lock "${key}" may be stuck: it has been held for ${Math.round(heldMs / 1_000)} s, and ` +
    (listener === undefined
      ? `${callers} callers across all processes have failed to get it in that time. `
      : `${listener} is still waiting for it. `) +
    'To find the holder, pass the key to "npx --no nestjs-redis-lock inspect". ' +
    'See docs/troubleshooting.md#a-lock-is-stuck.' +
    (isLastForNow ? ' Further stuck locks are not logged for up to ten minutes.' : ''),
  listenerIsBehind: ({ listener, key, callers, ms }: LateListener) =>
    `${listener} is behind: an event has been waiting for lock "${key}" for ${Math.round(ms / 1_000)} s, ` +
    `in a queue of ${callers}. Waiting events are only in memory, so a crash or a deploy can lose them. ` +
    'Hold the lock for less time, use a narrower key, or move the work to a job queue.',
  serverChanged: ({ kept, lost, unknown, graceMs, isCertain }: ReclaimReport) =>
    `Redis ${isCertain ? 'has' : 'may have'} restarted or failed over. ` +
    (unknown === 0
      ? `This process kept ${kept} of its ${kept + lost} locks. `
      : `This process kept ${kept} and lost ${lost} of its ${kept + lost + unknown} locks. ` +
        `Redis has not replied for the remaining ${unknown}. `) +
    (graceMs > 0
      ? `New locks waited ${graceMs} ms, so that holders could reclaim theirs.`
      : 'This process reconnected too late to reclaim a lock that Redis had lost.'),
  wakeUpsRefused: (refusal: Error) =>
    `Redis refuses SUBSCRIBE or PUBLISH (${refusal.message}), so waiting callers have to poll. ` +
    wakeUpRemedyFor(refusal),
  wakeUpsFail: (error: Error) =>
    `Could not open a connection for SUBSCRIBE after several attempts (${error.message}). ` +
    'Waiting callers poll until there is one.',
  /** The function of `lead()` returned at once. Logged once. */
  leaderReturned: (key: string) =>
    `The leader of "${key}" returned immediately, and is restarted every second. ` +
    'Its function has to run until lock.signal aborts.',
  /** `lead()` cannot get its lock, although Redis replies. Logged once for the same failure in a row. */
  leadRefused: (key: string, error: unknown) =>
    `This process cannot lead "${key}" right now, and retries every second: ${textOf(error)}`,
  /** The app is still starting long after a call of `lead()`, which a hook or a factory probably awaits. */
  startAwaitsLeader: (key: string) =>
    `The app has not started 10 s after it called lead() for "${key}". ` +
    'Do not await lead() in a hook or factory that runs at startup: it ends only when the app shuts down.',
  /** A method runs although its lock could not be taken, because of `onBackendError: 'run'`. */
  unprotected: (target: string, cause: Error) => `${target} runs WITHOUT its lock: ${textOf(cause)}`,
  /** Nest does not know that a handler is locked, and does not run the interceptor for it. */
  hiddenFromNest: (target: string, decorator: string) =>
    `Another decorator hides the ${decorator} on ${target} from Nest. ` +
    `Move ${decorator} above it, together with all other decorators below it: it would hide a guard too. ` +
    'Until then, the lock is released when the method returns, even if its response is still being sent.',
  /** Nest does not run the interceptor for a resolver that it has not created. */
  resolverFromFactory: (target: string, decorator: string) =>
    `${target} is in a resolver from useFactory or useValue: list its class in "providers" instead. ` +
    `Until then, Nest skips the ${decorator} interceptor, so the key cannot use {args.x}, ` +
    'and an Observable that an async method returns is not locked.',
  /** Nest leaves the response to a handler that has not run. Logged once for each decorator. */
  fallbackNotSent: (target: string) =>
    `A request to ${target} that onBusy skipped got no response: ` +
    'use @Res({ passthrough: true }) and return the body, or respond in the onBusy function. ' +
    'Nest does not send the result of that function if the handler has a plain @Res() or @Next().',
  /** The Observable of a locked method has got no subscriber. Logged once for each method. */
  neverSubscribed: (target: string) =>
    `A call to ${target} has not run, because nobody subscribed to its Observable. ` +
    'Subscribe with an error callback, as in subscribe({ error: (error) => logger.error(error) }). ' +
    'Without that callback, a refused lock ends the process. ' +
    'Ignore this if your code subscribes later, or skips the call on purpose.',
  /** A locked method returned a stream that was garbage-collected while still open, or went unread for too long. */
  streamNotRead: (target: string) =>
    `${target} returned a stream that was left open and unused, so its lock has been released. ` +
    "Finish or destroy each such stream, or pass until: 'return' if it needs no lock.",
  /** No key could be made for the first call of a method. Logged once for each decorator. */
  keyNeverMade: (target: string, why: string, mayNeedUpload: boolean) =>
    `The first call to ${target} had no valid key: ${why} Check its @WithLock() key.` +
    (mayNeedUpload
      ? ' The multipart body had not been read yet. ' +
        'If the key needs one of its fields, put @WithLock() above @UseInterceptors(FileInterceptor(…)). ' +
        'Keep interceptors that need the lock above @WithLock().'
      : ''),
  /** A key for the service, or from a key function, is written like a template. Logged once for each placeholder. */
  unfilledPlaceholder: (key: string, placeholder: string) =>
    `The key ${printValue(key)} is locked as is, without a value for ${printValue(placeholder)}: ${USE_LOCK_KEY} ` +
    `Only @WithLock() templates have placeholders. ${IF_KEY_CHANGES}.`,
  /** A template has the syntax of a route or of JavaScript. Logged once for each template. */
  foreignPlaceholder: (target: string, template: string, placeholder: string) =>
    `@WithLock() on ${target} has ${printValue(placeholder)} in its template ${printValue(template)}: ` +
    'write {0} for the first argument of the method, or use a key function with lockKey. ' +
    `Until then, calls with different values share one lock. ${IF_KEY_CHANGES}.`,
  /** All clients behind a proxy have one key. Logged once for each app. */
  proxyAsClient: (target: string, remedy: string) =>
    `The key of ${target} contains a proxy's address, so all clients behind it share one lock. ` +
    `Make the app trust only its proxy, which must set X-Forwarded-For: ${remedy}. ` +
    'If the app has no proxy, change nothing: a client sent the header itself.',
  /** A method does not run because of `onBackendError: 'skip'`. Logged once per outage. */
  skipped: (target: string, cause: Error) =>
    `${target} is skipped until its lock can be acquired again: ${textOf(cause)}`,
  /** The option `connection` is `'memory:'`. */
  inMemory: () =>
    "connection: 'memory:' keeps the locks in the memory of this process: " +
    'they do NOT exclude other processes, replicas or worker threads, and are lost on restart. ' +
    'Pass a Redis address before you run more than one process.',
  /** An option for TLS is empty text, which counts as not set. */
  emptyTls: (option: string) =>
    `Option "${option}" is empty, so it does not enable TLS. ` +
    "Set its environment variable to 'true' to encrypt the connection, or to 'false' otherwise.",
  /** Nothing reads an option. `service` is the name of the lock module. */
  ignoredOption: (option: string, remedy: string, service: string | undefined) =>
    `${option} is ignored${service === undefined ? '' : ` by the lock module ${printValue(service)}`}. ${remedy}. ` +
    `${IF_LOCKS_MOVE}.`,
  /** Methods run without their locks in production. */
  passThrough: () =>
    'NOTHING IS LOCKED: RedisLockTestingModule runs with passThrough in production. Import RedisLockModule instead.',
  /** A listener of a diagnostics channel threw or rejected. Logged once per channel. */
  listenerFailed: (channel: string, error: unknown) =>
    `A listener on channel ${channel} failed: ${textOf(error)}. ` +
    'Locks are not affected. ' +
    'Further failures are not logged.',
});

const isoTime = (time: number): string => new Date(time).toISOString();

/** `host:pid` of an owner token. */
const replicaOf = ({ owner }: JobRun): string => owner.split(':', 2).join(':');

/** The sentence that advises more `catchUp`, with a space before it. It is empty if the job can have no more. */
function adviseCatchUp({ catchUp }: LoggedJob, purpose: string): string {
  if (catchUp === 'refused' || catchUp === 'longest') return '';
  return ` ${catchUp === 'unset' ? 'Set' : 'Raise'} catchUp to ${purpose}.`;
}

/**
 * Returns a sentence, with a leading space, about whether the latest missed tick will still run. `when` says when the
 * job can run again, as in "when the pause ends".
 */
function explainLatestTick(job: LoggedJob, when: string): string {
  if (job.catchUpMs === 0) return adviseCatchUp(job, `run the latest tick ${when}`);
  return ` The latest tick runs ${when}, unless it is older than catchUp (${job.catchUpMs} ms).`;
}

const NO_CATCH_UP_ADVICE =
  "A job with onBackendError: 'run' never catches up. If that work cannot wait, run the job manually.";

const MAY_HAVE_RUN =
  'Redis may have restarted or failed over since then, and lost the record of a run. ' +
  'Check whether the work was done, and run the job manually if not. If the job is safe to run twice, set catchUp.';

/** Why a tick was missed, and what to do about it. */
function explainMiss(job: LoggedJob, { reason, error, lastRun, isPaused, supersededBy, mayHaveRun }: Skip): string {
  switch (reason) {
    case 'backend':
      return (
        `Redis does not work (${error === undefined ? 'no reply' : quoted(error)}). ` +
        'Unless another replica can reach it, no tick runs until it is back.' +
        explainLatestTick(job, 'then')
      );
    case 'late':
      if (mayHaveRun) return MAY_HAVE_RUN;
      return supersededBy === undefined ? explainLateCall(job) : explainOrder(job, supersededBy);
    case 'clock':
      return (
        `That time, or this machine's clock, is ahead of the clock of Redis by more than minHold (${job.minHoldMs} ms). ` +
        'Synchronize the two clocks.' +
        (job.isRunOnce ? ' Do not pass a tick before it is due.' : '')
      );
    case 'closed':
    case 'overlap':
    case 'elsewhere':
      if (isPaused) return `The job is paused.${explainLatestTick(job, 'when the pause ends')}`;
      return explainOverlap(job, lastRun) + explainLatestTick(job, 'when the lock is free');
  }
}

function explainLateCall(job: LoggedJob): string {
  const cause =
    job.catchUp === 'refused'
      ? `The job was called later than minHold allows (${job.minHoldMs} ms).`
      : `The job was called later than minHold and catchUp allow (${job.minHoldMs} ms and ${job.catchUpMs} ms).`;
  return `${cause} Find out what delayed the process.${adviseCatchUp(job, 'run such a tick anyway')}`;
}

/**
 * Explains that a later tick superseded this one. Either `runOnce()` got its ticks out of order, or a job for a single
 * date reuses the name of a job that has already run for a later date.
 */
function explainOrder({ isRunOnce }: LoggedJob, supersededBy: number): string {
  return (
    `The later tick at ${isoTime(supersededBy)} arrived first, and no run is recorded for this one. ` +
    (isRunOnce ? 'Pass ticks in order.' : 'Use a different job name for each date.')
  );
}

function explainOverlap({ hasMaxHold }: LoggedJob, lastRun: JobRun | undefined): string {
  if (lastRun?.state !== 'running') {
    return (
      'The job is paused, or an earlier run or another holder has not released the lock of the job. ' +
      'Ticks are dropped until the lock is free.'
    );
  }
  return (
    `The run that began at ${isoTime(lastRun.startedAt)} on ${replicaOf(lastRun)} ` +
    'has not released the lock of the job. Ticks are dropped until it does. ' +
    'If its process has died, check whether the job is paused. ' +
    `If the job may hang, ${hasMaxHold ? '' : 'set maxHold above its longest run, and '}${STOP_JOB_ON_LOSS}.`
  );
}

/** What to do about ticks for which no replica was up. */
function adviseOnDowntime({ catchUp, catchUpMs, isRunOnce }: LoggedJob): string {
  if (isRunOnce) return 'runOnce() does not look for missed ticks. To catch up on them, use addJob() with catchUp.';
  if (catchUp === 'refused') return NO_CATCH_UP_ADVICE;

  return catchUp === 'unset'
    ? 'Set catchUp to run the latest missed tick when a replica is back.'
    : `Only the latest tick within catchUp (${catchUpMs} ms) is run.`;
}

const LET_RUN_FINISH =
  "To let a run finish during a deploy, set shutdownGrace and your platform's kill timeout above its duration. " +
  'Also stop on locks.current(jobName)?.signal instead of run.signal, which aborts as soon as the shutdown begins.';

/**
 * Says whether an interrupted run will be retried. A run that had not yet called the job's code is retried even without
 * `'repeat'`. That job may have no `catchUp`, so its message does not mention the option.
 */
function explainRetryStatus(job: LoggedJob, retryStatus: RetryStatus): string {
  switch (retryStatus) {
    case 'repeated':
      return job.repeatsInterrupted
        ? 'It begins again within catchUp, unless a later tick is due or no replica has the job.'
        : 'It begins again if there is still time.';
    case 'too late':
      return job.repeatsInterrupted
        ? `It is not repeated, because catchUp has expired (${job.catchUpMs} ms).` +
            adviseCatchUp(job, 'outlast the longest run plus ttl')
        : 'It is too late to restart it.';
    case 'not asked for':
      return `${adviseRepeat(job)} ${LET_RUN_FINISH}`;
    case 'stopped':
      return 'Its lock was released by force, so it is not repeated.';
    case 'crashed twice':
      return 'It has crashed twice, so it is not repeated. Find out why its process died or lost the lock.';
    case 'not needed':
      return 'It is not repeated, because it was a manual call, a later tick has come, or the job was removed.';
  }
}

function adviseRepeat({ catchUp }: LoggedJob): string {
  if (catchUp === 'refused') return NO_CATCH_UP_ADVICE;

  // `onInterrupted: 'repeat'` requires an explicit `catchUp`, so the advice always mentions `catchUp` too.
  const options =
    catchUp === 'unset' ? "catchUp and onInterrupted: 'repeat'" : "onInterrupted: 'repeat' and a long enough catchUp";
  return `Set ${options} to run it again, but only if the job is safe to run twice.`;
}

/** Why a manual call has not run. */
function explainRefusal(reason: JobSkipReason, error: Error | undefined): string {
  const isTaken = reason === 'overlap' || error === undefined;
  return isTaken ? 'the job is running or paused, or its lock is already held' : quoted(error);
}

const JOB_PROBLEMS = logAt('warn', {
  /** Logged once for each cause. */
  jobMissed: (job: LoggedJob, due: number, cause: Skip) =>
    `Job "${job.name}" has missed its tick of ${isoTime(due)}. ${explainMiss(job, cause)}`,
  jobFoundMissed: (job: LoggedJob, due: number) =>
    `Job "${job.name}" has missed its tick of ${isoTime(due)}, and perhaps later ones: ` +
    `no replica has run it in time. ${adviseOnDowntime(job)}`,
  jobTickDropped: (name: string, due: number) =>
    `Job "${name}" has a new schedule, and drops the tick at ${isoTime(due)} that the old one had planned. ` +
    'If that work cannot wait for the next tick, run the job manually.',
  /** The scheduler logs the error too, but knows neither the job nor its tick. */
  jobRunFailed: (name: string, { due, error = 'Error' }: JobRun) =>
    `The run of job "${name}" for ${isoTime(due)} has failed: ${asSentence(error)} ` +
    'Fix the cause. Before you run the job again, check that this run has stopped, and how far it got.',
  jobInterrupted: (job: LoggedJob, run: JobRun, retryStatus: RetryStatus) =>
    `The run of job "${job.name}" for ${isoTime(run.due)} on ${replicaOf(run)} ` +
    `was interrupted, and may be unfinished. ${explainRetryStatus(job, retryStatus)}`,
  jobCallSkipped: (name: string, reason: JobSkipReason, error: Error | undefined) =>
    `A call to job "${name}" from your code did not run: ${explainRefusal(reason, error)}. Call it again later.`,
  /** The operator may not have seen the reason, because the request does not wait for long. */
  jobRunOnDashboardRefused: (name: string, { reason, error }: Skip, operator: string) =>
    `Job "${name}" did not start the run that ${operator} requested on the dashboard. ` +
    (reason === 'elsewhere'
      ? 'That tick has already succeeded.'
      : `The reason is "${reason}": ${explainRefusal(reason, error)}.`),
  /** Logged once until a write succeeds. */
  jobRecordFailed: (name: string, error: unknown) =>
    `The outcome of a run of job "${name}" is not recorded yet. This process keeps trying, ` +
    `but other replicas may assume the run crashed. ${textOf(error)}`,
  /** Logged once. */
  jobClockOfRedisBehind: (name: string, ms: number) =>
    `The Redis clock is ${Math.round(ms / 1_000)} s behind this machine's clock, which is more than minHold. ` +
    `Job "${name}" follows this machine's clock. Synchronize the clocks: if this one is wrong, ticks run early.`,
  /** Logged once for each method. */
  jobArgumentIgnored: (target: string, name: string) =>
    `${target} ignores the argument passed for its @CurrentRun() parameter, and gets the current run. ` +
    `To run the job for another tick, call locks.runNow('${name}', { due }).`,
  /** `option` is the option of `ScheduleModule` that switches this kind of job on or off. */
  jobNotScheduled: (target: string, decorator: string, option: string) =>
    `@OnOneReplica() on ${target} finds no running ${decorator} in this app, so each call counts as a manual call. ` +
    'To run the job in this process, import ScheduleModule.forRoot(). ' +
    `To leave it to other processes, import ScheduleModule.forRoot({ ${option}: false }). ` +
    `Import it only once. Either choice applies to every ${decorator} in this app.`,
});

const NOTICES = logAt('log', {
  forceReleased: (key: string) => `Lock "${key}" was force-released: forceRelease() was called in this process.`,
  /** An operator has force-released a lock on the dashboard. */
  releasedOnDashboard: (key: string, holder: string, operator: string) =>
    `Lock "${key}" was force-released on the dashboard, by ${operator}. It was held by ${holder}.`,
  jobRunOnDashboard: (name: string, due: number | undefined, operator: string) =>
    `Job "${name}" was asked to run ${due === undefined ? 'now' : `its tick of ${isoTime(due)} again`} ` +
    `on the dashboard, by ${operator}.`,
  jobPausedOnDashboard: (name: string, until: number, operator: string) =>
    `Job "${name}" was paused until ${isoTime(until)} on the dashboard, by ${operator}.`,
  jobResumedOnDashboard: (name: string, operator: string) =>
    `Job "${name}" was resumed on the dashboard, by ${operator}.`,
  jobCatchesUp: (name: string, due: number) => `Job "${name}" is catching up on the run scheduled for ${isoTime(due)}.`,
  jobRepeats: (name: string, due: number) => `Job "${name}" repeats its interrupted run for ${isoTime(due)}.`,
});

/** For debugging. */
const DETAILS = logAt('debug', {
  /** The function of `lead()` threw an error after its signal had aborted. */
  leaderInterrupted: (key: string, error: unknown) =>
    `The leader of "${key}" was asked to finish, and ended with an error: ${textOf(error)}`,
  jobLeftToOthers: (name: string, due: number, isClosing: boolean) =>
    `Job "${name}" skipped the ${isoTime(due)} run on this replica: ` +
    `${isClosing ? 'the app is shutting down' : 'another replica has it'}.`,
  jobMissedAgain: (name: string, due: number) =>
    `Job "${name}" has missed its tick of ${isoTime(due)} too, for the same reason.`,
  /** A client has got an error of this package as its response. Contention is not a fault. */
  refused: (error: Error) => textOf(error),
});

const FAULTS = logAt('error', {
  eventNotHandled: (target: string, count: number, error: unknown) => {
    const line = describeUnhandled('event', target, count, error);
    return count > 1 ? line : `${asSentence(line)} ${CHECK_REDELIVERY}.`;
  },
  /** Like `eventNotHandled`, but for a listener such as `@OnEvent()`, where no broker could redeliver the event. */
  listenerRefused: (target: string, count: number, error: unknown) => describeUnhandled('event', target, count, error),
  /** The function of `lead()` threw an error, which no caller gets. */
  leaderFailed: (key: string, error: unknown) =>
    `The leader of "${key}" threw an error. This process will try to lead again in 1 s: ${textOf(error)}`,
  /** A run that the module has started itself threw an error, which no scheduler gets. */
  jobFailed: (name: string, error: unknown) => `Job "${name}" threw an error: ${textOf(error)}`,
  /** No caller gets this error, for example because Nest does not subscribe to the method's Observable. */
  callbackFailed: (target: string, error: unknown) =>
    `A call to ${target} has failed: ${asSentence(textOf(error))} ` +
    'Its caller may not get this error, so check whether the work was done.',
  /** The caller of a method without a return type has looked for `subscribe()`, and has not awaited the promise. */
  takenForObservable: (target: string, error: unknown) =>
    `A call to ${target} has failed, and nobody awaits it. ` +
    `If the method returns an Observable, declare the return type Observable<…>. The error is: ${textOf(error)}`,
  /** An error that is a bug in the app, and that the app may never see: a client has got it, or a caller drops it. */
  bug: (error: Error) => error.message,
});

/** Logs through Nest's logger. No line has a token or a password. */
export const lockLog = { ...FAULTS, ...PROBLEMS, ...JOB_PROBLEMS, ...NOTICES, ...DETAILS };
