// A job is in trouble if "it has missed its latest tick, even in a pause, and has not run since."
import type { Status, Report, Span } from '../history.js';
import { hasTimer } from '../plan.js';
import { describeRun, REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import { mustBeExpected } from './noticing.js';
import { isKnownToRecord, isInScheduleChange } from './reports.js';

/** Checks that the status shows the latest reported miss, and shows no miss once the job has run again. */
export function checkMissedTick(inquiry: Inquiry, status: Status): void {
  const { history } = inquiry;
  const { missedTick = -Infinity } = status;
  const at = `at ${status.from.toFixed(0)}`;

  const isSince = (time: number): boolean => time > missedTick + marginOf(inquiry);
  const run = history.runs.find(
    (each) => each.from < status.from && (each.due === missedTick || isSince(inquiry.lockedAt(each))),
  );
  if (status.missedTick !== undefined && run !== undefined) {
    const span = { from: Math.min(inquiry.lockedAt(run), missedTick), to: status.to };
    inquiry.report(
      'operator',
      'a job that has run shows a missed tick',
      `${at}, after ${describeRun(run)}`,
      limitsOf(inquiry, span),
    );
  }

  const miss = history.reports.findLast((report) => isInRecord(inquiry, report) && report.at < status.from);
  if (miss === undefined || hasStartSince(inquiry, miss.due, status)) return;

  if (!status.isInTrouble || missedTick < miss.due - marginOf(inquiry)) {
    // A frozen process may report a miss long after writing it to the record, so look for data loss from that write on.
    const update = history.writes.find(({ life, watermark }) => life === miss.life && watermark === miss.due);
    const span = { from: Math.min(miss.at - REACTION_MS, update?.at ?? Infinity), to: status.to };
    inquiry.report('operator', 'a missed tick does not show', `${at}, tick ${miss.due}`, limitsOf(inquiry, span));
  }
}

/** Checks that a calendar tick without a run shows as overdue or missed, even if no replica could report it. */
export function checkTickWithoutRun(inquiry: Inquiry, due: number): void {
  const { history, plan } = inquiry;

  for (const status of history.statuses) {
    const isLongPast = status.from > due + REACTION_MS;
    if (!isLongPast || status.isInTrouble || hasStartSince(inquiry, due, status)) continue;

    inquiry.report('operator', 'a tick without a run does not show', `at ${status.from.toFixed(0)}, tick ${due}`, {
      ...limitsOf(inquiry, { from: due - plan.period - inquiry.maxSkew, to: status.to }),
      ...(mustBeExpected(inquiry, due, status.to) && { reportAfterDataLoss: false }),
      unknownTicks:
        plan.scheduler === 'date' || plan.scheduler === 'recipe' || !isKnownToRecord(inquiry, due, status.from),
      changedSchedule: isInScheduleChange(inquiry, due),
    });
  }
}

/** True if the reported miss is also in the record. Misses due to outages, wrong clocks or a later tick are not. */
function isInRecord({ history }: Inquiry, { outcome, reason, due, at }: Report): boolean {
  const isSuperseded =
    reason === 'late' && history.writes.some((write) => write.at <= at && (write.watermark ?? due) > due);
  return outcome === 'missed' && reason !== 'backend' && reason !== 'clock' && !isSuperseded;
}

/** True if a run may have started between the tick and the status read, allowing for clock skew. */
function hasStartSince(inquiry: Inquiry, due: number, status: Status): boolean {
  return inquiry.history.starts.some(({ at }) => at >= due - marginOf(inquiry) && at <= status.to);
}

/** The margin for clock skew between a run and a tick. Doubled for timers, whose ticks come from a replica clock. */
function marginOf({ plan, maxSkew }: Inquiry): number {
  return (hasTimer(plan) ? 2 * maxSkew : maxSkew) + 1;
}

function limitsOf(inquiry: Inquiry, span: Span): Excuses {
  return {
    reportAfterDataLoss: inquiry.forgets(span.from, span.to),
    reportOnQuorum: inquiry.hasMinorityWrite(span),
  };
}
