import type { History } from '../history.js';
import { hasTimer, type Plan } from '../plan.js';
import { checkMadeUp, checkRepeated } from './catching-up.js';
import { checkAlarm } from './false-alarms.js';
import { Inquiry, type JobViolation } from './inquiry.js';
import { checkLastRun } from './last-run.js';
import { checkMark } from './mark.js';
import { checkOnce } from './once.js';
import { checkMissedTick, checkTickWithoutRun } from './operator-view.js';
import { checkRemoval } from './removal.js';
import { checkReportOfRun, checkReportsOfTick } from './reports.js';
import { checkKnowsItself, checkNoOverlap, checkOwed } from './runs.js';
import { checkIntervalRhythm, checkIntervalRuns, checkTickRuns, checkTimerGaps } from './rhythm.js';

/** Judges a history by the promises under "Jobs" in docs/guarantees.md. jobs.long.spec.ts lists the invariants. */
export function checkInvariants(plan: Plan, history: History): JobViolation[] {
  const inquiry = new Inquiry(plan, history);

  for (const error of history.errors) inquiry.report('no crash', 'an unexpected error', error);
  for (const look of history.looks) {
    checkLastRun(inquiry, look);
    checkMissedTick(inquiry, look);
    checkAlarm(inquiry, look);
  }
  for (const write of history.writes) checkMark(inquiry, write);
  for (const run of history.runs) {
    checkNoOverlap(inquiry, run);
    checkKnowsItself(inquiry, run);
    checkOnce(inquiry, run);
    checkReportOfRun(inquiry, run);
  }
  for (const life of history.lives) life.removals.forEach((removal) => checkRemoval(inquiry, life, removal));

  if (hasTimer(plan)) checkTimer(inquiry);
  else checkCalendar(inquiry);
  return inquiry.violations;
}

function checkTimer(inquiry: Inquiry): void {
  checkTimerGaps(inquiry);
  if (inquiry.plan.scheduler !== 'interval') return;

  checkIntervalRuns(inquiry);
  for (const run of inquiry.history.runs) checkIntervalRhythm(inquiry, run);
}

function checkCalendar(inquiry: Inquiry): void {
  for (const run of inquiry.history.runs) checkOwed(inquiry, run);

  for (const due of ticksOf(inquiry)) {
    checkReportsOfTick(inquiry, due);
    checkTickWithoutRun(inquiry, due);
    checkTickRuns(inquiry, due);
    checkMadeUp(inquiry, due);
    checkRepeated(inquiry, due);
  }
}

/** The ticks of each schedule, for as long as it is the latest one or a replica has it. The last period is left open. */
function ticksOf({ history, spread }: Inquiry): number[] {
  const { lives, calm } = history;
  const end = calm.to - Math.max(...lives.map(({ period }) => period)) - spread - 3_000;

  const ticks = new Set<number>();
  for (const { period, from, to } of lives) {
    const replacedAt = lives.find((later) => later.from >= to)?.from ?? Infinity;
    const first = Math.max(0, Math.ceil(from / period) * period);
    for (let due = first; due < Math.min(replacedAt, end); due += period) ticks.add(due);
  }
  return [...ticks];
}
