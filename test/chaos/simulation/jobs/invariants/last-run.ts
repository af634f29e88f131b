// "lastRun() returns the latest run." It also has to show that run's true state.
import { overlaps, type Status } from '../history.js';
import { isSameRun } from '../job-servers.js';
import type { Excuses, Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

export function checkLastRun(inquiry: Inquiry, status: Status): void {
  const { history } = inquiry;
  const shown = status.run;
  const start = history.starts.find((each) => isSameRun(each.run, shown));
  const latest = history.runs.findLast((each) => each.from < status.from && each.start !== undefined)?.start;

  const since = Math.min(start?.at ?? status.from, latest?.at ?? status.from);
  const report = (kind: string, excuses: Excuses = {}): void =>
    inquiry.report('lastRun', kind, `at ${status.from.toFixed(0)}, the run of ${shown?.due}`, {
      reportAfterDataLoss: inquiry.losesData(since, status.to),
      ...excuses,
    });
  // A single-date job that was removed must stay invisible, even while its run is repeated. See checkReminderGone().
  const isGone = shown === null && inquiry.plan.date !== undefined && latest?.isInTombstone === true;
  if (latest !== undefined && !isGone && (start?.at ?? -Infinity) < latest.at) report('an older run');

  const run = start && history.runs.find((each) => each.start === start);
  if (start === undefined || run === undefined || shown === null) return;

  const endedAt = run.lost?.at ?? run.to;
  const isTrue = endedAt <= status.to && shown.state === outcomeOf(run);
  if (shown.state === 'running') {
    const hasLock = history.holds.some((hold) => hold.value.includes(shown.owner) && overlaps(hold, status));
    if (!hasLock) report('running, but it has no lock');
  } else if (!isTrue) {
    // The status may show the run as ended before the run itself notices that its lock is gone.
    const lastSeen = Math.min(endedAt, status.to);
    const isInProgress = (inquiry.endOf(start)?.at ?? Infinity) >= status.from;
    const isUnrecorded = !inquiry.couldWrite(run.life, lastSeen) || inquiry.isLockRemoved(run, status.to);
    report(`${shown.state}, but it is not`, {
      unrecordedEnd: shown.state === 'interrupted' && isUnrecorded,
      lockOutOfSight:
        shown.state === 'interrupted' && isInProgress && history.serverOutages.some((each) => overlaps(each, status)),
      closedByFormerHolder: shown.state === 'interrupted' && inquiry.isClosedByFormerHolder(run),
    });
  }
}
