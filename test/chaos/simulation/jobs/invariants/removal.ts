// "removeJob() stops the job on this replica, and deletes its record" unless it gets `keepRecord`.
import { meets, type Life, type Look, type Removal, type Run } from '../history.js';
import { describeRun, REACTION_MS, type Inquiry } from './inquiry.js';

export function checkRemoval(inquiry: Inquiry, life: Life, removal: Removal): void {
  const { history } = inquiry;
  const runs = history.runs.filter((run) => run.life === life);

  // "A run that has its lock already goes on."
  for (const run of runs) {
    const beginsMeanwhile = removal.from < inquiry.lockedAt(run) && run.from < removal.to;
    if (run.due !== undefined && beginsMeanwhile) inquiry.report('removed', 'a removed job runs', describeRun(run));
  }

  if (removal.keepsRecord) return;

  // Once all work of the replica has ended, its last word is the deletion.
  const end = Math.min(removal.to, life.to, history.calm.to);
  const lastMoments = { from: end - REACTION_MS, to: end };
  const isOver = removal.from < lastMoments.from && !runs.some((run) => meets(run, lastMoments));
  if (!isOver || !inquiry.works(life, { from: removal.from, to: end })) return;

  const written = history.writes.findLast((write) => write.life === life && !write.isInTombstone && write.at <= end);
  const deletedAt = history.deletions.findLast((at) => at <= end) ?? -Infinity;
  if (deletedAt < Math.max(removal.from, written?.at ?? -Infinity)) {
    inquiry.report('removed', 'a removed job has a record', `${life.name} at ${end.toFixed(0)}`);
  }
}

/** "A job for one date that is removed after its run has begun stays gone", although other replicas still have it or add it. */
export function checkReminderGone(inquiry: Inquiry, look: Look): void {
  const { plan, history, catchUp, tolerance, spread } = inquiry;
  const [run] = history.runs;
  if (run === undefined || !look.isKnown) return;

  const removedAt = history.deletions.find((at) => at > run.from) ?? Infinity;
  const from = removedAt + REACTION_MS;
  const to = (plan.date ?? 0) + Math.max(catchUp, tolerance) - spread;
  if (from < look.from && look.to < to) {
    inquiry.report('removed', 'a reminder that was sent and removed is known', `at ${look.from.toFixed(0)}`, {
      reportAfterDataLoss: inquiry.forgetsTicks(inquiry.lockedAt(run), look.to),
      undeletedRecord: inquiry.hasUndeletedRecord(look.to),
    });
  }
}

/** "The job may call removeJob(name) in its own run. No replica runs that tick again." */
export function checkSelfRemoval(inquiry: Inquiry, run: Run): void {
  const { removedJobAt = Infinity, life } = run;
  const again = inquiry.history.runs.find((other) => inquiry.lockedAt(other) > removedJobAt + inquiry.commandsMs);
  if (again === undefined) return;

  inquiry.report('once', 'a reminder runs after it has removed itself', describeRun(again), {
    twiceWithoutEnd: !inquiry.works(life, { from: removedJobAt, to: removedJobAt + inquiry.commandsMs }),
    twiceAfterDataLoss: inquiry.forgetsTicks(inquiry.lockedAt(run), again.from),
  });
}

/** A job that was removed from all replicas stays gone, whatever happens once they have deleted its record. */
export function checkGone(inquiry: Inquiry, look: Look): void {
  const { lives, runs } = inquiry.history;
  const removalOf = ({ removals }: Life): Removal | undefined =>
    removals.find(({ from, to, keepsRecord }) => from < look.from && look.to < to && !keepsRecord);

  const present = lives.filter((life) => meets(life, look));
  const from = Math.min(...present.map((life) => removalOf(life)?.from ?? Infinity));
  if (!look.isKnown || from === Infinity) return;

  const involved = lives.filter((life) => life.from <= look.to && life.endedAt >= from - REACTION_MS);
  const removedAt = Math.max(...involved.map((life) => removalOf(life)?.from ?? Infinity));
  const to = Math.max(removedAt, ...runs.filter((run) => run.from <= look.to).map((run) => run.to)) + REACTION_MS;
  if (to < look.from && involved.every((life) => inquiry.works(life, { from, to }))) {
    inquiry.report('removed', 'a job that no replica has is known', `at ${look.from.toFixed(0)}`);
  }
}
