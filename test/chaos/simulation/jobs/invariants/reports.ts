// Checks that each missed tick and each run is reported exactly once, with its true outcome.
import { overlaps, type Report, type Run, type Write } from '../history.js';
import { isSameRun } from '../job-servers.js';
import { describeRun, isCutOffByShutdown, REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import { mustBeExpected } from './noticing.js';

/** Checks that a calendar tick is reported as missed once if it did not run, and never if it ran. */
export function checkReportsOfTick(inquiry: Inquiry, due: number): void {
  const { reports } = inquiry.history;
  const misses = reports.filter((report) => report.outcome === 'missed' && report.due === due);
  const hasRun = inquiry.runsOf(due).length > 0;
  const what = `tick ${due}, ${misses.map(({ reason, life }) => `${reason} on ${life.name}`).join(', ')}`;

  // A tick that did not run should get one report: the first that came with a record update, or else the very first.
  const expected = hasRun ? undefined : (misses.find((miss) => !isWithoutRecord(miss)) ?? misses[0]);
  for (const miss of misses.filter((each) => each !== expected)) {
    const excuses: Excuses = {
      ...limitsOfRecord(inquiry, due),
      reportWithoutRecord: isWithoutRecord(miss) && hasCause(inquiry, miss),
      undeletedRecord: misses.some(({ at }) => inquiry.hasUndeletedRecord(at)),
      splitClaim: miss.reason === 'backend' && inquiry.hasSplitClaim(due),
      reportOfForgottenDate: isOfSupersededDate(inquiry, miss) && laterTicksBefore(inquiry, miss) >= 8,
      reportOfSupersededDate: misses.some((each) => isOfSupersededDate(inquiry, each)) && !hasRun,
    };
    if (hasRun) inquiry.report('no false report', `a tick that runs is missed: ${miss.reason}`, what, excuses);
    else inquiry.report('counted once', `a miss is reported twice: ${miss.reason}`, what, excuses);
  }

  for (const miss of misses.filter((each) => each.reason === 'backend' && isOnlyPaused(inquiry, each))) {
    inquiry.report('no false report', 'a pause is taken for an outage', `${what}, at ${miss.at.toFixed(0)}`, {
      splitClaim: inquiry.hasSplitClaim(due),
    });
  }

  if (!hasRun && misses.length === 0 && !isCoveredByEarlierReport(inquiry, due)) reportUnreportedTick(inquiry, due);
}

/** Checks that the run is reported exactly once, with the outcome that it really had. */
export function checkReportOfRun(inquiry: Inquiry, run: Run): void {
  const { history, plan } = inquiry;
  const { start, life } = run;
  if (start === undefined || run.to > history.calm.to - 1_000) return;

  // An event identifies its run only by tick and attempt. If two runs share both, their events cannot be checked.
  const isOfRun = ({ due, attempt }: Pick<Report, 'due' | 'attempt'>): boolean =>
    due === start.run.due && attempt === start.run.attempt;
  if (history.starts.filter((each) => isOfRun(each.run)).length > 1) return;

  const outcomes = history.reports.filter(isOfRun).map(({ outcome }) => outcome);
  const truth = outcomeOf(run);
  const end = inquiry.endOf(start);
  const span = { from: start.at, to: Math.max(end?.at ?? Infinity, run.lost?.at ?? run.to) + inquiry.commandsMs };
  const what = `${describeRun(run)} is ${truth}, and reported as ${outcomes.join(' and ') || 'nothing'}`;
  const lastUpdateAt = history.writes.findLast((write) => isSameRun(start.run, write.run))?.at ?? 0;
  const limits: Excuses = {
    reportAfterDataLoss: inquiry.losesData(span.from, Math.max(span.to, lastUpdateAt)),
    reportOnQuorum: inquiry.hasMinorityWrite(span),
  };

  if (!outcomes.includes(truth)) {
    inquiry.report('reported', `the end of a run is not: ${truth}`, what, {
      ...limits,
      ...(isLostBeforeReply(inquiry, end) && { reportAfterDataLoss: true }),
      reportLostWithProcess: truth === 'interrupted' && hasEndedBeforeReply(inquiry, end),
      reportOfOnlyTick:
        (plan.scheduler === 'timeout' || plan.date !== undefined) && life.endedAt < Infinity && end === undefined,
    });
  }
  if (outcomes.filter((outcome) => outcome === truth).length > 1) {
    inquiry.report('counted once', `the end of a run is reported twice: ${truth}`, what, limits);
  }
  for (const outcome of outcomes.filter((each) => each !== truth)) {
    const endedAt = run.lost?.at ?? run.to;
    const isUnrecorded = !inquiry.couldWrite(life, endedAt) || inquiry.isLockRemoved(run, endedAt + inquiry.commandsMs);
    const unrecordedEnd = outcome === 'interrupted' && isUnrecorded;
    const closedByFormerHolder = outcome === 'interrupted' && inquiry.isClosedByFormerHolder(run);
    const excuses = { ...limits, unrecordedEnd, closedByFormerHolder };
    inquiry.report('no false report', `a run is reported as ${outcome}`, what, excuses);
  }
}

export function outcomeOf(run: Run): 'succeeded' | 'failed' | 'interrupted' {
  if (run.lost?.reason === 'maxHold') return 'failed';
  return run.lost !== undefined || isCutOffByShutdown(run) ? 'interrupted' : (run.end ?? 'interrupted');
}

/** The documented limits that can excuse any wrong report that is based on the record. */
function limitsOfRecord(inquiry: Inquiry, due: number): Excuses {
  const span = inquiry.timeOf(due);
  return {
    reportAfterDataLoss: inquiry.forgets(span.from, span.to),
    reportOnQuorum: inquiry.hasMinorityWrite(span),
    wrongClock: inquiry.isPassedEarly(due),
  };
}

function reportUnreportedTick(inquiry: Inquiry, due: number): void {
  const { writes, reports } = inquiry.history;
  const passing = writes.find(({ watermark = -Infinity }) => watermark >= due);

  const starts = inquiry.startsWithoutRun(due);
  const isInterrupted = reports.some((report) => report.outcome === 'interrupted' && report.due === due);
  const updates = [passing, ...starts.map((start) => inquiry.endOf(start))];

  inquiry.report('reported', 'a tick neither runs nor is reported', `tick ${due}`, {
    ...limitsOfRecord(inquiry, due),
    ...(updates.some((update) => isLostBeforeReply(inquiry, update)) && { reportAfterDataLoss: true }),
    startWithoutRun: isInterrupted && starts.some((start) => hasFaultAt(inquiry, start)),
    reportLostWithProcess: updates.some((update) => hasEndedBeforeReply(inquiry, update)),
    unknownTicks: !isKnownToRecord(inquiry, due, passing?.at ?? Infinity) || isBetweenDates(inquiry, due, passing),
    changedSchedule: isInScheduleChange(inquiry, due),
  });
}

const isWithoutRecord = ({ reason }: Report): boolean => reason === 'backend' || reason === 'clock';

/** True if the reason in the report is real: the replica did have a wrong clock, or could not use Redis. */
function hasCause(inquiry: Inquiry, { reason, life, due, at }: Report): boolean {
  if (reason === 'clock') return inquiry.hasWrongClock(life, at);

  return !inquiry.works(life, { from: Math.max(life.from, due - life.skew), to: at });
}

/** True if the replica's only fault was one freeze. A freeze extends `backendWait`, and is not a Redis outage. */
function isOnlyPaused({ history }: Inquiry, { life, due, at }: Report): boolean {
  const pause = life.troubles.find((each) => each.isPause && overlaps(each, { from: due - life.skew, to: at }));
  if (pause === undefined) return false;

  // A frozen process cannot reconnect until it resumes, so also look for faults from just before the freeze.
  const span = { from: Math.min(pause.from, due - life.skew) - REACTION_MS, to: at };
  const troubles = [...life.troubles, ...history.outages, ...history.serverOutages];
  return troubles.every((each) => each === pause || !overlaps(each, span));
}

function isOfSupersededDate({ plan, history }: Inquiry, { reason, due, at }: Report): boolean {
  const hasDates = plan.scheduler === 'date' || plan.scheduler === 'recipe';
  const isSuperseded = history.writes.some((write) => write.at <= at && (write.watermark ?? -Infinity) > due);
  return hasDates && reason === 'late' && isSuperseded;
}

function laterTicksBefore({ history }: Inquiry, { due, at }: Report): number {
  return history.starts.filter((start) => start.at <= at && start.run.due > due).length;
}

/**
 * True if an earlier tick was reported as missed with the reason `down`, and that report stands for this tick too. Such
 * a report includes all later ticks that were due when it was made, up to the next tick that ran.
 */
function isCoveredByEarlierReport({ history, maxSkew }: Inquiry, due: number): boolean {
  return history.reports.some((down) => {
    if (down.reason !== 'down' || down.due > due || down.at + maxSkew < due) return false;
    return !history.runs.some(
      (run) => run.due !== undefined && down.due < run.due && run.due < due && run.from < down.at,
    );
  });
}

/** True if the writing process ended before it could learn that Redis had accepted the update. */
function hasEndedBeforeReply(inquiry: Inquiry, update: Write | undefined): boolean {
  if (update === undefined || update.life.endedAt === Infinity) return false;

  const { life, at } = update;
  const hadTime = (from: number, ms: number): boolean => inquiry.works(life, { from, to: from + ms });
  for (let from = at; from < life.endedAt; from += 500) {
    if (hadTime(from, REACTION_MS)) return false;
  }
  return !hadTime(at, 2 * inquiry.plan.latency);
}

/** True if a fault delayed the reply to the update, and Redis lost its data before the writer had a confirmation. */
function isLostBeforeReply(inquiry: Inquiry, update: Write | undefined): boolean {
  if (update === undefined) return false;

  const moment = { from: update.at, to: update.at + inquiry.commandsMs };
  const troubles = [...update.life.troubles, ...inquiry.history.outages].filter((trouble) => overlaps(trouble, moment));
  return troubles.some(({ to }) => inquiry.losesData(update.at, to + REACTION_MS));
}

/** True if the writer died, froze, or lost Redis or its lock between sending this write and getting the reply. */
export function hasFaultAt(inquiry: Inquiry, { life, at }: Write): boolean {
  // The notice of a forced release may still be in flight when the write is sent, so also look just before the write.
  const unnoticed = { from: at - 2 * inquiry.plan.latency, to: at + inquiry.commandsMs };
  const isReleased = inquiry.history.forcedReleases.some((release) => overlaps(release, unnoticed));
  return !inquiry.works(life, { from: at, to: at + inquiry.commandsMs }) || isReleased;
}

/** True if the record that exists at `time` goes back far enough to include this tick, or should do so by then. */
export function isKnownToRecord(inquiry: Inquiry, due: number, time: number): boolean {
  const { history } = inquiry;
  if (mustBeExpected(inquiry, due, time)) return true;

  const lostAt = Math.max(...[...history.dataLosses, ...history.deletions].filter((at) => at < time));
  // A write into the tombstone leaves the job removed, so it does not start a new record.
  const first = history.writes.find(
    ({ at, watermark, next, isInTombstone }) =>
      at > lostAt && at < time && !isInTombstone && (watermark ?? next) !== undefined,
  );
  return (first?.watermark ?? first?.next ?? Infinity) <= due;
}

/** True if the tick was passed as a plain `Date`. Without a schedule, the record could not predict the tick. */
function isBetweenDates({ plan, history }: Inquiry, due: number, passing: Write | undefined): boolean {
  if (plan.scheduler === 'date') return true;

  const before = history.writes.findLast(({ watermark = -Infinity }) => watermark < due);
  return plan.scheduler === 'recipe' && before?.next === undefined && passing?.next === undefined;
}

/** True if a replica whose schedule lacks this tick wrote the record near the tick, too late for others to fix it. */
export function isInScheduleChange(inquiry: Inquiry, due: number): boolean {
  const { writes } = inquiry.history;
  const { from, to } = inquiry.timeOf(due);
  if (mustBeExpected(inquiry, due, to)) return false;

  const since =
    writes.findLast(({ at, watermark }, index) => at < from && watermark !== writes[index - 1]?.watermark)?.at ??
    -Infinity;
  return writes.some(({ at, life }) => since <= at && at <= to && life.name !== 'admin' && due % life.period !== 0);
}
