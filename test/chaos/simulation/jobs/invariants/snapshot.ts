// Checks that a replica restores the last record that it saw, after Redis loads an older snapshot. No limit excuses a
// violation.
import type { Run, Span } from '../history.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { hasJob, noticedAt } from './noticing.js';
import { outcomeOf } from './reports.js';

/** @param lost - the period from the snapshot until Redis crashed. */
export function checkRestored(inquiry: Inquiry, lost: Span): void {
  const { history, plan, maxSkew } = inquiry;
  const run = history.runs.findLast(({ from }) => from < lost.to);
  if (run?.due === undefined || outcomeOf(run) !== 'succeeded') return;

  const { due } = run;
  const from = restoredAt(inquiry, run, lost);
  const again = inquiry.runsOf(due).find((other) => other.from > from);
  if (again !== undefined) inquiry.report('once', 'a tick runs again after an older snapshot', describeRun(again));

  const nextTick = plan.date === undefined ? due + 0.9 * plan.period - maxSkew : Infinity;
  const isAfterwards = (span: Span): boolean => from < span.from && span.to < nextTick;
  const alarm = history.statuses.find((status) => status.isInTrouble && isAfterwards(status));
  if (alarm !== undefined && !history.starts.some(({ at }) => from < at && at < alarm.to)) {
    inquiry.report('no false alarm', 'a job is in trouble after an older snapshot', `at ${alarm.from.toFixed(0)}`);
  }
}

/** When the run's replica must have restored the record. `Infinity` if it cannot, or if a new replica starts first. */
function restoredAt(inquiry: Inquiry, run: Run, lost: Span): number {
  const { writes, deletions, lives, starts } = inquiry.history;
  const to = noticedAt(inquiry, [run.life], lost.to);

  const isRecordInSnapshot = writes.some(({ at }) => at < lost.from) && !deletions.some((at) => at < to);
  const isEndRecorded = run.to + inquiry.commandsMs < lost.to && inquiry.couldWrite(run.life, run.to);
  const isLastStart = starts.findLast(({ at }) => at < lost.to) === run.start;
  const hasNewReplica = lives.some(({ from }) => run.from < from && from < to);

  const knowsRecord = isEndRecorded && isLastStart && hasJob(inquiry, run.life, { from: run.from, to });
  return isRecordInSnapshot && knowsRecord && !hasNewReplica ? to : Infinity;
}
