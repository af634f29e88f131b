// "Run again" never repeats a tick that has succeeded, and runs one that still needs it.
import type { Click, Run } from '../history.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

/** Nor does 'repeat' begin a tick again for which "Run again" has succeeded. */
export function checkRunAgain(inquiry: Inquiry, run: Run): void {
  const { runs } = inquiry.history;
  const last = runs.slice(0, runs.indexOf(run)).findLast(({ told }) => told.due === run.told.due);
  if (last === undefined || outcomeOf(last) !== 'succeeded') return;

  const isRepetition = last.isRunAgain && run.told.attempt > 1;
  if (!run.isRunAgain && !isRepetition) return;

  const kind = isRepetition ? 'a tick is repeated after "Run again"' : '"Run again" repeats a tick that has succeeded';
  inquiry.report('once', kind, `tick ${run.told.due}: ${describeRun(last)}, and ${describeRun(run)}`, {
    unrecordedEnd: !inquiry.couldWrite(last.life, last.to),
    twiceAfterDataLoss: inquiry.forgets(inquiry.lockedAt(last), run.from),
  });
}

/** A click is only refused as out of date if something has happened to the job since the page was read. */
export function checkRefusal(inquiry: Inquiry, click: Click): void {
  const { writes, runs } = inquiry.history;
  if (click.reason !== 'elsewhere') return;

  const { from, to, due } = click;
  const shown = writes.findLast(({ at }) => at < from);
  const hasMoved = writes.some(
    ({ at, mark, run }) => from <= at && at <= to && (mark !== shown?.mark || run?.startedAt !== shown?.run?.startedAt),
  );
  const hasSucceeded = runs.some((run) => run.told.due === due && run.to <= to && outcomeOf(run) === 'succeeded');
  if (hasMoved || hasSucceeded) return;

  inquiry.report('operator', '"Run again" refuses the tick that the page offers', `tick ${due}, at ${to.toFixed(0)}`, {
    reportAfterDataLoss: inquiry.forgets(from, to),
    reportOnQuorum: inquiry.hasMinorityWrite(click),
  });
}
