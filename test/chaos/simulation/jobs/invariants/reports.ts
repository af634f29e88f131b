// Each tick and each run is reported once, and as what it was.
import { meets, type Report, type Run, type Write } from '../history.js';
import { isSameRun } from '../job-servers.js';
import { describeRun, isCutOffByShutdown, REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import { mustBeExpected } from './noticing.js';

/** "A tick that does not run is reported once, and a tick that runs is not." For calendars. */
export function checkReportsOfTick(inquiry: Inquiry, due: number): void {
  const { reports } = inquiry.history;
  const misses = reports.filter((report) => report.outcome === 'missed' && report.due === due);
  const hasRun = inquiry.runsOf(due).length > 0;
  const what = `tick ${due}, ${misses.map(({ reason, life }) => `${reason} on ${life.name}`).join(', ')}`;

  // One report is the right one if the tick has not run. That is the first one that came with a record update.
  const rightOne = hasRun ? undefined : (misses.find((miss) => !isWithoutRecord(miss)) ?? misses[0]);
  for (const miss of misses.filter((each) => each !== rightOne)) {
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

  if (!hasRun && misses.length === 0 && !isCoveredByEarlierReport(inquiry, due)) reportSilence(inquiry, due);
}

/** "An interrupted run is reported once. Every other run is reported once, by the replica that ran it." */
export function checkReportOfRun(inquiry: Inquiry, run: Run): void {
  const { history, plan } = inquiry;
  const { start, life } = run;
  if (start === undefined || run.to > history.calm.to - 1_000) return;

  // Events name a run by its tick and its attempt, so they cannot be told apart if two runs have both in common.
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
    const isUnrecorded = !inquiry.couldWrite(life, endedAt) || inquiry.isRobbed(run, endedAt + inquiry.commandsMs);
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

/** The limits of each report that depends on the record. */
function limitsOfRecord(inquiry: Inquiry, due: number): Excuses {
  const span = inquiry.timeOf(due);
  return {
    reportAfterDataLoss: inquiry.forgets(span.from, span.to),
    reportOnQuorum: inquiry.hasMinorityWrite(span),
    wrongClock: inquiry.isPassedEarly(due),
  };
}

function reportSilence(inquiry: Inquiry, due: number): void {
  const { writes, reports } = inquiry.history;
  const passing = writes.find(({ watermark = -Infinity }) => watermark >= due);

  const starts = inquiry.startsWithoutRun(due);
  const isInterrupted = reports.some((report) => report.outcome === 'interrupted' && report.due === due);
  const updates = [passing, ...starts.map((start) => inquiry.endOf(start))];

  inquiry.report('reported', 'a tick neither runs nor is reported', `tick ${due}`, {
    ...limitsOfRecord(inquiry, due),
    ...(updates.some((update) => isLostBeforeReply(inquiry, update)) && { reportAfterDataLoss: true }),
    startWithoutRun: isInterrupted && starts.some((start) => isStruckAt(inquiry, start)),
    reportLostWithProcess: updates.some((update) => hasEndedBeforeReply(inquiry, update)),
    unknownTicks: !isKnownToRecord(inquiry, due, passing?.at ?? Infinity) || isBetweenDates(inquiry, due, passing),
    changedSchedule: isOfOneSchedule(inquiry, due),
  });
}

const isWithoutRecord = ({ reason }: Report): boolean => reason === 'backend' || reason === 'clock';

/** Whether the replica has really had trouble with Redis, or with a clock. */
function hasCause(inquiry: Inquiry, { reason, life, due, at }: Report): boolean {
  if (reason === 'clock') return inquiry.hasWrongClock(life, at);

  return !inquiry.works(life, { from: Math.max(life.from, due - life.skew), to: at });
}

/**
 * "A stall of the process extends backendWait." Whether the replica was paused once, and Redis was available for it.
 */
function isOnlyPaused({ history }: Inquiry, { life, due, at }: Report): boolean {
  const pause = life.troubles.find((each) => each.isPause && meets(each, { from: due - life.skew, to: at }));
  if (pause === undefined) return false;

  // A connection that breaks during the pause is only made anew after it.
  const span = { from: Math.min(pause.from, due - life.skew) - REACTION_MS, to: at };
  const troubles = [...life.troubles, ...history.outages, ...history.serverOutages];
  return troubles.every((each) => each === pause || !meets(each, span));
}

function isOfSupersededDate({ plan, history }: Inquiry, { reason, due, at }: Report): boolean {
  const hasDates = plan.scheduler === 'date' || plan.scheduler === 'recipe';
  const isSuperseded = history.writes.some((write) => write.at <= at && (write.watermark ?? -Infinity) > due);
  return hasDates && reason === 'late' && isSuperseded;
}

function laterTicksBefore({ history }: Inquiry, { due, at }: Report): number {
  return history.starts.filter((start) => start.at <= at && start.run.due > due).length;
}

/** An event with `down` "also stands for the ticks after it, up to the next one that has an event". */
function isCoveredByEarlierReport({ history, spread }: Inquiry, due: number): boolean {
  return history.reports.some((down) => {
    if (down.reason !== 'down' || down.due > due || down.at + spread < due) return false;
    return !history.runs.some(
      (run) => run.due !== undefined && down.due < run.due && run.due < due && run.from < down.at,
    );
  });
}

/** Whether the writer of the update has ended before it could learn that Redis has accepted it. */
function hasEndedBeforeReply(inquiry: Inquiry, update: Write | undefined): boolean {
  if (update === undefined || update.life.endedAt === Infinity) return false;

  const { life, at } = update;
  const hadTime = (from: number, ms: number): boolean => inquiry.works(life, { from, to: from + ms });
  for (let from = at; from < life.endedAt; from += 500) {
    if (hadTime(from, REACTION_MS)) return false;
  }
  return !hadTime(at, 2 * inquiry.plan.latency);
}

/** Whether Redis has lost the update, and its receipt, while the writer was still kept from the reply. */
function isLostBeforeReply(inquiry: Inquiry, update: Write | undefined): boolean {
  if (update === undefined) return false;

  const moment = { from: update.at, to: update.at + inquiry.commandsMs };
  const troubles = [...update.life.troubles, ...inquiry.history.outages].filter((trouble) => meets(trouble, moment));
  return troubles.some(({ to }) => inquiry.losesData(update.at, to + REACTION_MS));
}

/** Whether the writer has died, was paused, or has lost Redis or its lock between its write and the reply. */
export function isStruckAt(inquiry: Inquiry, { life, at }: Write): boolean {
  // The message of a release and the write may cross on their ways.
  const unnoticed = { from: at - 2 * inquiry.plan.latency, to: at + inquiry.commandsMs };
  const isReleased = inquiry.history.forcedReleases.some((release) => meets(release, unnoticed));
  return !inquiry.works(life, { from: at, to: at + inquiry.commandsMs }) || isReleased;
}

/** Whether a record that Redis still had at this time was made before the tick, and knew the schedule, or had to. */
export function isKnownToRecord(inquiry: Inquiry, due: number, time: number): boolean {
  const { history } = inquiry;
  if (mustBeExpected(inquiry, due, time)) return true;

  const lostAt = Math.max(...[...history.dataLosses, ...history.deletions].filter((at) => at < time));
  const first = history.writes.find(
    ({ at, watermark, next }) => at > lostAt && at < time && (watermark ?? next) !== undefined,
  );
  return (first?.watermark ?? first?.next ?? Infinity) <= due;
}

/** A `Date` has no schedule, so it leaves no next tick in the record. */
function isBetweenDates({ plan, history }: Inquiry, due: number, passing: Write | undefined): boolean {
  if (plan.scheduler === 'date') return true;

  const before = history.writes.findLast(({ watermark = -Infinity }) => watermark < due);
  return plan.scheduler === 'recipe' && before?.next === undefined && passing?.next === undefined;
}

/**
 * Whether a replica whose schedule does not have the tick has kept the record around it, and too late to be corrected.
 */
export function isOfOneSchedule(inquiry: Inquiry, due: number): boolean {
  const { writes } = inquiry.history;
  const { from, to } = inquiry.timeOf(due);
  if (mustBeExpected(inquiry, due, to)) return false;

  const since =
    writes.findLast(({ at, watermark }, index) => at < from && watermark !== writes[index - 1]?.watermark)?.at ??
    -Infinity;
  return writes.some(({ at, life }) => since <= at && at <= to && life.name !== 'admin' && due % life.period !== 0);
}
