// Checks the conditions under which a run may start.
import type { Run } from '../history.js';
import { isSameRun } from '../job-servers.js';
import { describeRun, type Inquiry } from './inquiry.js';

/**
 * "Runs do not overlap unless one loses its lock." A job only begins while it holds its lock, and after Redis has
 * recorded its start.
 */
export function checkNoOverlap(inquiry: Inquiry, run: Run): void {
  const what = describeRun(run);

  if (!run.hadLock) inquiry.report('no overlap', 'a run starts without its lock', what);
  if (run.start === undefined) inquiry.report('no overlap', 'a run starts before its start is recorded', what);

  for (const other of run.hadLock ? run.rivals : []) {
    inquiry.report('no overlap', 'two holders', `${what}, and ${describeRun(other)}`, {
      unnoticedLoss: inquiry.isLockRemoved(other, run.from) || inquiry.isLockRemoved(run, run.from),
    });
  }
}

/** Checks that the tick and attempt in the method's `RunningJob` argument match those in the record. */
export function checkKnowsItself(inquiry: Inquiry, run: Run): void {
  const { info, start } = run;
  if (start === undefined) return;

  // If the reply to a start is lost, the start is written again, possibly with a new attempt. Use the last write.
  const recorded = inquiry.history.writes.findLast((write) => write.at <= run.from && isSameRun(start.run, write.run));
  const isTrue = info.due === recorded?.run?.due && info.attempt === recorded.run.attempt;
  if (!isTrue) inquiry.report('knows itself', 'a run is not the one in the record', describeRun(run));
}

/** Checks that a calendar tick starts no later than `minHold` and `catchUp` allow, and not after a later tick. */
export function checkUnmet(inquiry: Inquiry, run: Run): void {
  const { plan, history, catchUp, tolerance } = inquiry;
  const { due, from, life } = run;
  if (due === undefined) return;

  const what = describeRun(run);
  const lateness = Math.floor(from + life.skew) - due;
  if (lateness > Math.max(catchUp, tolerance)) {
    inquiry.report('only when due', 'a run starts too late', `${what}, by ${lateness} ms`);
  }

  // A replica that has just started may repeat a tick before its own clock reaches it. A first attempt must wait.
  const isFirstAttempt = run.start?.run.attempt === 1;
  if (lateness < 0 && isFirstAttempt) inquiry.report('only when due', 'a run starts too early', what);

  // Catching up begins `catchUpDelay` after the start of the app.
  const isFromBeforeStart = plan.scheduler === 'cron' && due < Math.floor(life.from + life.skew);
  if (isFromBeforeStart && from < life.from + plan.catchUpDelay - 1) {
    inquiry.report('only when due', 'a replica catches up within catchUpDelay', what);
  }

  const later = history.runs.findLast((other) => (other.due ?? -Infinity) > due && other.from < from);
  if (later !== undefined) {
    inquiry.report('only when due', 'a run starts after a later tick', `${what}, after ${describeRun(later)}`, {
      dateOutOfOrder: plan.scheduler === 'date' && catchUp === 0,
      twiceAfterDataLoss: inquiry.losesData(later.start?.at ?? later.from, from),
      unnoticedLoss: inquiry.isLockRemoved(run, from),
      wrongClock: inquiry.isPassedEarly(due),
    });
  }
}
