// "A running job reclaims its lock like any other holder, and other replicas do not repeat its tick." "Ticks that are
// due in the two-second grace period run afterwards, in order." The data that the restart has lost excuses nothing
// here.
import { overlaps, type Call, type Restart, type Run, type Span } from '../history.js';
import { hasTimer, longestTtlOf, ttlOf } from '../plan.js';
import { describeRun, type Inquiry } from './inquiry.js';

/** How long a replica needs to find the new server, and to renew a lease there. */
const RECONNECT_MS = 1_000;

/** "A job has three seconds after a grace period to start the ticks that it held back." */
const BACKLOG_MS = 3_000;

export function checkRestart(inquiry: Inquiry, restart: Restart): void {
  const { grace } = restart;
  if (grace === undefined) return;

  const { runs, calls } = inquiry.history;
  for (const run of runs.filter(({ from, to }) => from < restart.from && restart.to < to)) {
    if (mustKeepLock(inquiry, run, restart)) checkKeptRun(inquiry, run, restart);
  }

  if (!hasOnlyBacklog(inquiry, restart, grace)) return;
  // A replica that has not found the new server yet still sees an outage.
  const from = Math.max(grace.from, restart.to + RECONNECT_MS) + 2 * inquiry.maxSkew;
  for (const call of calls.filter(({ at }) => from < at && at < grace.to)) checkTickInGrace(inquiry, call);
}

/** A lease is renewed after a third of its `ttl`, so the rest has to outlast the outage. */
function mustKeepLock(inquiry: Inquiry, run: Run, restart: Restart): boolean {
  const ttl = run.due === undefined ? longestTtlOf(inquiry.plan.options) : ttlOf(inquiry.plan, run.life.period);
  const outlastsOutage = restart.to - restart.from + RECONNECT_MS < 0.6 * ttl;
  const wasHeld = (run.lost?.at ?? Infinity) > restart.from && !inquiry.isLockRemoved(run, run.to);
  const otherOutages = inquiry.history.outages.filter(({ from }) => from !== restart.from);
  const isTroubled = [...run.life.troubles, ...otherOutages].some((trouble) =>
    overlaps(trouble, { from: run.from, to: run.to + RECONNECT_MS }),
  );
  return outlastsOutage && wasHeld && !isTroubled && inquiry.couldReclaim(run.life, restart);
}

function checkKeptRun(inquiry: Inquiry, run: Run, restart: Restart): void {
  const { history, plan } = inquiry;
  const what = describeRun(run);

  if (['expired', 'stolen', 'unreachable'].includes(run.lost?.reason ?? '')) {
    inquiry.report('no overlap', 'a run loses its lock in a restart', what);
  }

  const endsWell = run.lost === undefined && run.end === 'succeeded' && run.life.to > run.to + RECONNECT_MS;
  if (!endsWell || run.start === undefined || history.deletions.length > 0) return;

  if (inquiry.endOf(run.start)?.run?.state !== 'succeeded') {
    inquiry.report('reported', 'a run that spans a restart is not recorded as a success', what);
  }

  const again = hasTimer(plan) || run.due === undefined ? undefined : inquiry.runsOf(run.due).at(-1);
  if (again !== undefined && again !== run && !inquiry.losesLocks(restart.to, again.from)) {
    inquiry.report('once', 'a run that spans a restart begins again', `${what}, and ${describeRun(again)}`);
  }
}

/** True if the grace period is all that delays the job: its runs are short, and the restart is the only fault. */
function hasOnlyBacklog(inquiry: Inquiry, restart: Restart, grace: Span): boolean {
  const { history, plan, tolerance, maxSkew } = inquiry;
  const span = { from: restart.from - ttlOf(plan), to: grace.to + BACKLOG_MS };

  const present = history.lives.filter((life) => overlaps({ from: life.from, to: life.endedAt }, span));
  const areReplicasWell = present.every(
    (life) => life.to > span.to && life.removals.length === 0 && inquiry.couldReclaim(life, restart),
  );
  const faults = [
    ...present.flatMap(({ troubles }) => troubles),
    ...history.outages.filter(({ from }) => from !== restart.from),
    ...history.deletions.map((at) => ({ from: at, to: at })),
    ...history.holds.filter(({ isPause }) => isPause),
    ...history.runs.filter(({ due, from, to }) => due === undefined || to - from > Math.min(400, plan.period / 2)),
    ...history.lives.filter(({ hasShutDown }) => !hasShutDown).map(({ endedAt }) => ({ from: endedAt, to: endedAt })),
  ];

  // "A tick does not begin later than minHold and catchUp allow."
  const mayStartLate = hasTimer(plan) || tolerance > span.to - grace.from + 2 * maxSkew;
  const hasOneSchedule = plan.release === undefined && maxSkew < plan.period / 10;
  const hasFault = faults.some((fault) => overlaps(fault, span)) || inquiry.losesLocks(restart.to, span.to);
  return areReplicasWell && mayStartLate && hasOneSchedule && !hasFault;
}

function checkTickInGrace(inquiry: Inquiry, { due, life }: Call): void {
  const { history, plan } = inquiry;
  const what = `tick ${due} on ${life.name}`;
  if (plan.scheduler === 'timeout') return;

  if (history.reports.some((report) => report.outcome === 'missed' && report.due === due)) {
    inquiry.report('no false report', 'a tick in a grace period is missed', what);
  }

  // An interval fires at a different time on each replica, and one of those calls per period becomes a run.
  const range = hasTimer(plan) ? plan.period : 1;
  const runs = history.runs.filter((run) => run.due !== undefined && Math.abs(run.due - due) < range);
  if (runs.length === 0) inquiry.report('keeps running', 'a tick in a grace period does not run', what);
  if (inquiry.runsOf(due).length > 1) inquiry.report('once', 'a tick in a grace period runs twice', what);

  const overtaken = runs.find((run) =>
    history.runs.some((other) => other.from < run.from && (other.due ?? -Infinity) > (run.due ?? Infinity)),
  );
  if (overtaken !== undefined) inquiry.report('only when due', 'a tick in a grace period runs out of order', what);
}
