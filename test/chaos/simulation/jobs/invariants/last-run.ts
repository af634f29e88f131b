// "lastRun() returns the latest run, in its true state."
import { meets, type Look } from '../history.js';
import { isSameRun } from '../job-servers.js';
import type { Excuses, Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

export function checkLastRun(inquiry: Inquiry, look: Look): void {
  const { history } = inquiry;
  const said = look.run;
  const start = history.starts.find((each) => isSameRun(each.run, said));
  const latest = history.runs.findLast((each) => each.from < look.from && each.start !== undefined)?.start;

  const since = Math.min(start?.at ?? look.from, latest?.at ?? look.from);
  const report = (kind: string, excuses: Excuses = {}): void =>
    inquiry.report('lastRun', kind, `at ${look.from.toFixed(0)}, the run of ${said?.due}`, {
      reportAfterDataLoss: inquiry.losesData(since, look.to),
      ...excuses,
    });
  // A reminder that was removed has to stay gone, even while it is repeated: see checkReminderGone().
  const isGone = said === null && inquiry.plan.date !== undefined && latest?.isInTombstone === true;
  if (latest !== undefined && !isGone && (start?.at ?? -Infinity) < latest.at) report('an older run');

  const run = start && history.runs.find((each) => each.start === start);
  if (start === undefined || run === undefined || said === null) return;

  const endedAt = run.lost?.at ?? run.to;
  const isTrue = endedAt <= look.to && said.state === outcomeOf(run);
  if (said.state === 'running') {
    const hasLock = history.holds.some((hold) => hold.value.includes(said.owner) && meets(hold, look));
    if (!hasLock) report('running, but it has no lock');
  } else if (!isTrue) {
    // The holder learns of the loss of its lock later than Redis.
    const lastSeen = Math.min(endedAt, look.to);
    const isInProgress = (inquiry.endOf(start)?.at ?? Infinity) >= look.from;
    const isUnrecorded = !inquiry.couldWrite(run.life, lastSeen) || inquiry.isRobbed(run, look.to);
    report(`${said.state}, but it is not`, {
      unrecordedEnd: said.state === 'interrupted' && isUnrecorded,
      lockOutOfSight:
        said.state === 'interrupted' && isInProgress && history.serverOutages.some((each) => meets(each, look)),
      closedByFormerHolder: said.state === 'interrupted' && inquiry.isClosedByFormerHolder(run),
    });
  }
}
