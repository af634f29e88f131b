// Checks that "Run again" never repeats a tick that has succeeded, and refuses no other tick as out of date.
import type { Click, Run } from '../history.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

/** Checks that "Run again" repeats no successful tick, and that `'repeat'` does not follow a successful "Run again". */
export function checkRunAgain(inquiry: Inquiry, run: Run): void {
  const { runs } = inquiry.history;
  const last = runs.slice(0, runs.indexOf(run)).findLast(({ info }) => info.due === run.info.due);
  if (last === undefined || outcomeOf(last) !== 'succeeded') return;

  const isRepetition = last.isRunAgain && run.info.attempt > 1;
  if (!run.isRunAgain && !isRepetition) return;

  const kind = isRepetition ? 'a tick is repeated after "Run again"' : '"Run again" repeats a tick that has succeeded';
  inquiry.report('once', kind, `tick ${run.info.due}: ${describeRun(last)}, and ${describeRun(run)}`, {
    unrecordedEnd: !inquiry.couldWrite(last.life, last.to),
    twiceAfterDataLoss: inquiry.forgets(inquiry.lockedAt(last), run.from),
  });
}

/** Checks that "Run again" only refuses a click as out of date if the tick has already succeeded. */
export function checkRefusal(inquiry: Inquiry, { to, due, reason }: Click): void {
  const runs = inquiry.history.runs.filter((run) => run.info.due === due && run.to <= to);
  if (reason !== 'elsewhere' || runs.some((run) => outcomeOf(run) === 'succeeded')) return;

  inquiry.report('operator', '"Run again" refuses a tick that has not succeeded', `tick ${due}, at ${to.toFixed(0)}`);
}
