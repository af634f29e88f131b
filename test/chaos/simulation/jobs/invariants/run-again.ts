// "Run again" never repeats a tick that has succeeded, and runs one that still needs it.
import type { Click, Run } from '../history.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

/** Nor does 'repeat' start a tick again for which "Run again" has succeeded. */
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

/** A click is only refused as out of date if its tick has succeeded. */
export function checkRefusal(inquiry: Inquiry, { to, due, reason }: Click): void {
  const runs = inquiry.history.runs.filter((run) => run.told.due === due && run.to <= to);
  if (reason !== 'elsewhere' || runs.some((run) => outcomeOf(run) === 'succeeded')) return;

  inquiry.report('operator', '"Run again" refuses a tick that has not succeeded', `tick ${due}, at ${to.toFixed(0)}`);
}
