// "A job that has missed its latest tick is in trouble until it runs again."
import type { Look, Report, Span } from '../history.js';
import { hasTimer } from '../plan.js';
import { describeRun, REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import { mustBeExpected } from './noticing.js';
import { isKnownToRecord, isOfOneSchedule } from './reports.js';

/** The tick that a look shows as missed is the one that was reported last, and the job has not run since. */
export function checkMissedTick(inquiry: Inquiry, look: Look): void {
  const { history } = inquiry;
  const { missedTick = -Infinity } = look;
  const at = `at ${look.from.toFixed(0)}`;

  const isSince = (time: number): boolean => time > missedTick + marginOf(inquiry);
  const run = history.runs.find(
    (each) => each.from < look.from && (each.due === missedTick || isSince(inquiry.lockedAt(each))),
  );
  if (look.missedTick !== undefined && run !== undefined) {
    const span = { from: Math.min(inquiry.lockedAt(run), missedTick), to: look.to };
    inquiry.report(
      'operator',
      'a job that has run shows a missed tick',
      `${at}, after ${describeRun(run)}`,
      limitsOf(inquiry, span),
    );
  }

  const miss = history.reports.findLast((report) => isInRecord(inquiry, report) && report.at < look.from);
  if (miss === undefined || hasStartSince(inquiry, miss.due, look)) return;

  if (!look.isInTrouble || missedTick < miss.due - marginOf(inquiry)) {
    // A process that is frozen reports a miss long after it has recorded it.
    const update = history.writes.find(({ life, watermark }) => life === miss.life && watermark === miss.due);
    const span = { from: Math.min(miss.at - REACTION_MS, update?.at ?? Infinity), to: look.to };
    inquiry.report('operator', 'a missed tick does not show', `${at}, tick ${miss.due}`, limitsOf(inquiry, span));
  }
}

/** For calendars. A tick that has not run shows as overdue or as missed, even if no replica could report it. */
export function checkTickWithoutRun(inquiry: Inquiry, due: number): void {
  const { history, plan } = inquiry;

  for (const look of history.looks) {
    const isLongPast = look.from > due + REACTION_MS;
    if (!isLongPast || look.isInTrouble || hasStartSince(inquiry, due, look)) continue;

    inquiry.report('operator', 'a tick without a run does not show', `at ${look.from.toFixed(0)}, tick ${due}`, {
      ...limitsOf(inquiry, { from: due - plan.period - inquiry.spread, to: look.to }),
      ...(mustBeExpected(inquiry, due, look.to) && { reportAfterDataLoss: false }),
      unknownTicks:
        plan.scheduler === 'date' || plan.scheduler === 'recipe' || !isKnownToRecord(inquiry, due, look.from),
      changedSchedule: isOfOneSchedule(inquiry, due),
    });
  }
}

/** Whether the report came with a record update. The others are by replicas that could not use the record. */
function isInRecord({ history }: Inquiry, { outcome, reason, due, at }: Report): boolean {
  const isSuperseded =
    reason === 'late' && history.writes.some((write) => write.at <= at && (write.watermark ?? due) > due);
  return outcome === 'missed' && reason !== 'backend' && reason !== 'clock' && !isSuperseded;
}

/** Whether a run may have started between the tick and the look, by the clock of some replica. */
function hasStartSince(inquiry: Inquiry, due: number, look: Look): boolean {
  return inquiry.history.starts.some(({ at }) => at >= due - marginOf(inquiry) && at <= look.to);
}

/** How far the clock of a run may be from the tick, which for a timer is by the clock of another replica. */
function marginOf({ plan, spread }: Inquiry): number {
  return (hasTimer(plan) ? 2 * spread : spread) + 1;
}

function limitsOf(inquiry: Inquiry, span: Span): Excuses {
  return {
    reportAfterDataLoss: inquiry.forgets(span.from, span.to),
    reportOnQuorum: inquiry.hasMinorityWrite(span),
  };
}
