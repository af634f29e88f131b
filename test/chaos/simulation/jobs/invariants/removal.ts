// Checks that `removeJob()` stops the job on its replica, and deletes the record unless `keepRecord` is set.
import { overlaps, type Life, type Status, type Removal, type Run } from '../history.js';
import { describeRun, REACTION_MS, type Inquiry } from './inquiry.js';

export function checkRemoval(inquiry: Inquiry, life: Life, removal: Removal): void {
  const { history } = inquiry;
  const runs = history.runs.filter((run) => run.life === life);

  // A run that already has its lock may continue after the removal, but no tick may acquire the lock afterwards.
  for (const run of runs) {
    const beginsMeanwhile = removal.from < inquiry.lockedAt(run) && run.from < removal.to;
    if (run.due !== undefined && beginsMeanwhile) inquiry.report('removed', 'a removed job runs', describeRun(run));
  }

  if (removal.keepsRecord) return;

  // Once the replica's runs have ended, the record must have been deleted after this replica's last write.
  const end = Math.min(removal.to, life.to, history.calm.to);
  const lastMoments = { from: end - REACTION_MS, to: end };
  const isOver = removal.from < lastMoments.from && !runs.some((run) => overlaps(run, lastMoments));
  if (!isOver || !inquiry.works(life, { from: removal.from, to: end })) return;

  const written = history.writes.findLast((write) => write.life === life && !write.isInTombstone && write.at <= end);
  const deletedAt = history.deletions.findLast((at) => at <= end) ?? -Infinity;
  if (deletedAt < Math.max(removal.from, written?.at ?? -Infinity)) {
    inquiry.report('removed', 'a removed job has a record', `${life.name} at ${end.toFixed(0)}`);
  }
}

/** Checks that a single-date job that is removed after its run started stays gone, even if other replicas have it. */
export function checkReminderGone(inquiry: Inquiry, status: Status): void {
  const { plan, history, catchUp, tolerance, maxSkew } = inquiry;
  const [run] = history.runs;
  if (run === undefined || !status.isKnown) return;

  const removedAt = history.deletions.find((at) => at > run.from) ?? Infinity;
  const from = removedAt + REACTION_MS;
  const to = (plan.date ?? 0) + Math.max(catchUp, tolerance) - maxSkew;
  if (from < status.from && status.to < to) {
    inquiry.report('removed', 'a reminder that was sent and removed is known', `at ${status.from.toFixed(0)}`, {
      reportAfterDataLoss: inquiry.forgetsTicks(inquiry.lockedAt(run), status.to),
      undeletedRecord: inquiry.hasUndeletedRecord(status.to),
    });
  }
}

/** "The job may call removeJob(name) in its own run." No replica runs that tick again. */
export function checkSelfRemoval(inquiry: Inquiry, run: Run): void {
  const { removedJobAt = Infinity, life } = run;
  const again = inquiry.history.runs.find((other) => inquiry.lockedAt(other) > removedJobAt + inquiry.commandsMs);
  if (again === undefined) return;

  inquiry.report('once', 'a reminder runs after it has removed itself', describeRun(again), {
    twiceWithoutEnd: !inquiry.works(life, { from: removedJobAt, to: removedJobAt + inquiry.commandsMs }),
    twiceAfterDataLoss: inquiry.forgetsTicks(inquiry.lockedAt(run), again.from),
  });
}

/** Checks that a job stays gone once all replicas have removed it and had time to delete its record. */
export function checkGone(inquiry: Inquiry, status: Status): void {
  const { lives, runs } = inquiry.history;
  const removalOf = ({ removals }: Life): Removal | undefined =>
    removals.find(({ from, to, keepsRecord }) => from < status.from && status.to < to && !keepsRecord);

  const present = lives.filter((life) => overlaps(life, status));
  const from = Math.min(...present.map((life) => removalOf(life)?.from ?? Infinity));
  if (!status.isKnown || from === Infinity) return;

  const involved = lives.filter((life) => life.from <= status.to && life.endedAt >= from - REACTION_MS);
  const removedAt = Math.max(...involved.map((life) => removalOf(life)?.from ?? Infinity));
  const to = Math.max(removedAt, ...runs.filter((run) => run.from <= status.to).map((run) => run.to)) + REACTION_MS;
  if (to < status.from && involved.every((life) => inquiry.works(life, { from, to }))) {
    inquiry.report('removed', 'a job that no replica has is known', `at ${status.from.toFixed(0)}`);
  }
}
