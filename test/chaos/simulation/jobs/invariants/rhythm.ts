// A job runs as often as its schedule says: not less often while all is well, and a timer not more often.
import { meets, type Life, type Run, type Span } from '../history.js';
import { isRedisBehind } from './catching-up.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { isOfOneSchedule } from './reports.js';

/** After the storm, each tick of a calendar runs. */
export function checkTickRuns(inquiry: Inquiry, due: number): void {
  const { history, spread } = inquiry;
  if (due - spread < history.calm.from || inquiry.runsOf(due).length > 0) return;

  inquiry.report('keeps running', 'a tick does not run although all is well', `tick ${due}`, {
    redisFallsBehind: isRedisBehind(inquiry, due),
    changedSchedule: isOfOneSchedule(inquiry, due),
  });
}

/** "Under @Interval(), ticks are at least minHold apart", and "@Timeout() runs once for all replicas" within it. */
export function checkTimerGaps(inquiry: Inquiry): void {
  const { history, plan } = inquiry;
  const minHoldOf = ({ life }: Run): number =>
    plan.scheduler === 'interval' ? 0.9 * life.period : (plan.options.minHold ?? 60_000);
  const runs = history.runs.filter(({ due, start }) => due !== undefined && start?.run.attempt === 1);

  for (const [index, run] of runs.entries()) {
    const before = runs[index - 1];
    if (before === undefined) continue;

    // A tick is claimed between its first call and its run.
    const calledAt = ({ due, from }: Run): number => history.calls.find((call) => call.due === due)?.at ?? from;
    const earliest = Math.min(calledAt(before), calledAt(run));
    if (run.from - earliest >= Math.min(minHoldOf(before), minHoldOf(run)) - inquiry.commandsMs) continue;

    inquiry.report('once', 'two ticks of a timer within minHold', `${describeRun(before)}, and ${describeRun(run)}`, {
      twiceAfterDataLoss: inquiry.forgets(earliest, run.from),
      wrongClock: earliest <= history.setBackAt && history.setBackAt <= run.from,
    });
  }
}

/** "Up to two periods may pass" between the runs of an interval, "and the job follows a new period at once". */
export function checkIntervalRuns(inquiry: Inquiry): void {
  const { history } = inquiry;

  for (const call of history.calls) {
    const span = { from: call.at - 2 * call.life.period - 1_000, to: call.at + 1_000 };
    const hasRun = history.runs.some((run) => run.due !== undefined && meets(run, span));
    if (hasRun || !isAllWell(inquiry, call.life, span)) continue;

    inquiry.report('keeps running', 'an interval does not run', `${call.life.name} at ${call.at.toFixed(0)}`, {
      redisFallsBehind: meets(span, { from: history.setBackAt, to: history.setBackAt + call.life.period }),
    });
  }

  for (const { outcome, reason, due, at } of history.reports) {
    const [run] = inquiry.runsOf(due);
    if (outcome !== 'missed' || run === undefined) continue;

    const span = { from: history.calls.find((call) => call.due === due)?.at ?? run.from, to: Math.max(at, run.from) };
    inquiry.report('no false report', `a tick of an interval that runs is missed: ${reason}`, `tick ${due}`, {
      reportWithoutRecord: reason === 'backend',
      reportAfterDataLoss: inquiry.losesData(span.from, span.to),
    });
  }
}

/** Whether the caller was up for the whole time, and no replica that could have claimed a tick had any trouble. */
function isAllWell(inquiry: Inquiry, life: Life, span: Span): boolean {
  const { history } = inquiry;
  const { from } = span;
  if (life.from > from || span.to > history.calm.to || !inquiry.isLockFree(span)) return false;

  const present = history.lives.filter((each) => meets({ from: each.from, to: each.endedAt }, span));
  return present.every(
    (each) => each.to > span.to && inquiry.works(each, { ...span, from: Math.max(from, each.from) }),
  );
}
