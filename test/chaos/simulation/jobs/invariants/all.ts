import type { History, Status } from '../history.js';
import { hasTimer, type Plan } from '../plan.js';
import { checkCaughtUp, checkRepeated } from './catching-up.js';
import { checkAlarm } from './false-alarms.js';
import { Inquiry, type JobViolation } from './inquiry.js';
import { checkKnown, checkNextTick } from './known.js';
import { checkLastRun } from './last-run.js';
import { checkWatermark } from './watermark.js';
import { checkOnce } from './once.js';
import { checkMissedTick, checkTickWithoutRun } from './operator-view.js';
import { checkFollowingTick, checkWaitingTick, ticksOfInterval } from './unmet-intervals.js';
import { checkGone, checkReminderGone, checkRemoval, checkSelfRemoval } from './removal.js';
import { checkReportOfRun, checkReportsOfTick } from './reports.js';
import { checkRestart } from './restarts.js';
import { checkRefusal, checkRunAgain } from './run-again.js';
import { checkKnowsItself, checkNoOverlap, checkUnmet } from './runs.js';
import { checkIntervalRhythm, checkIntervalRuns, checkTickRuns, checkTimerGaps } from './rhythm.js';
import { checkRestored } from './snapshot.js';
import { checkCalledTick, checkIdleInterval } from './true-alarms.js';

/**
 * Checks a history against the "Guarantees" in docs/jobs-reference.md. jobs.long.spec.ts lists the invariants. In this
 * folder, sentences in double quotes are quoted from that page or from ../README.md.
 */
export function checkInvariants(plan: Plan, history: History): JobViolation[] {
  const inquiry = new Inquiry(plan, history);

  for (const error of history.errors) inquiry.report('no crash', 'an unexpected error', error);
  for (const status of history.statuses) {
    checkLastRun(inquiry, status);
    checkGone(inquiry, status);
    if (plan.date === undefined) checkRecurringStatus(inquiry, status);
    else checkReminderGone(inquiry, status);
  }
  for (const click of history.clicks) checkRefusal(inquiry, click);
  for (const write of history.writes) checkWatermark(inquiry, write);
  for (const run of history.runs) {
    checkNoOverlap(inquiry, run);
    checkKnowsItself(inquiry, run);
    checkOnce(inquiry, run);
    checkRunAgain(inquiry, run);
    checkReportOfRun(inquiry, run);
  }
  for (const life of history.lives) life.removals.forEach((removal) => checkRemoval(inquiry, life, removal));
  for (const lost of history.lostSinceSnapshot) checkRestored(inquiry, lost);
  for (const restart of history.restarts) checkRestart(inquiry, restart);

  if (hasTimer(plan)) checkTimer(inquiry);
  else if (plan.date === undefined) checkCalendar(inquiry);
  else checkReminder(inquiry, plan.date);
  return inquiry.violations;
}

/** These checks expect a tick in every period, so they do not apply to a job with a single date. */
function checkRecurringStatus(inquiry: Inquiry, status: Status): void {
  checkMissedTick(inquiry, status);
  checkAlarm(inquiry, status);
  checkCalledTick(inquiry, status);
  checkKnown(inquiry, status);
  checkNextTick(inquiry, status);
}

function checkTimer(inquiry: Inquiry): void {
  checkTimerGaps(inquiry);
  if (inquiry.plan.scheduler !== 'interval') return;

  checkIntervalRuns(inquiry);
  for (const run of inquiry.history.runs) checkIntervalRhythm(inquiry, run);
  for (const status of inquiry.history.statuses) checkIdleInterval(inquiry, status);
  for (const claim of ticksOfInterval(inquiry)) {
    checkWaitingTick(inquiry, claim);
    checkFollowingTick(inquiry, claim);
  }
}

function checkReminder(inquiry: Inquiry, date: number): void {
  for (const run of inquiry.history.runs) checkUnmet(inquiry, run);

  const remover = inquiry.history.runs.find(({ removedJobAt }) => removedJobAt !== undefined);
  if (remover === undefined) checkRepeated(inquiry, date);
  else checkSelfRemoval(inquiry, remover);
}

function checkCalendar(inquiry: Inquiry): void {
  for (const run of inquiry.history.runs) checkUnmet(inquiry, run);

  for (const due of ticksOf(inquiry)) {
    checkReportsOfTick(inquiry, due);
    checkTickWithoutRun(inquiry, due);
    checkTickRuns(inquiry, due);
    checkCaughtUp(inquiry, due);
    checkRepeated(inquiry, due);
  }
}

/** Lists each schedule's ticks while it was in use. Omits the simulation's last period, whose outcome may be open. */
function ticksOf({ history, maxSkew }: Inquiry): number[] {
  const { lives, calm } = history;
  const remaining = lives.filter(({ to }) => to === Infinity);
  const end = calm.to - Math.max(...remaining.map(({ period }) => period)) - maxSkew - 3_000;

  const ticks = new Set<number>();
  for (const { period, from, to } of lives) {
    const replacedAt = lives.find((later) => later.from >= to)?.from ?? Infinity;
    const first = Math.max(0, Math.ceil(from / period) * period);
    for (let due = first; due < Math.min(replacedAt, end); due += period) ticks.add(due);
  }
  return [...ticks];
}
