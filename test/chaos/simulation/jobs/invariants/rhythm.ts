// Checks that a job runs as often as scheduled while there are no faults, and that a timer job never runs more often.
import { overlaps, type Call, type Life, type Run, type Span } from '../history.js';
import { ttlOf } from '../plan.js';
import { isRedisBehind } from './catching-up.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { isInScheduleChange, hasFaultAt } from './reports.js';

/** How late an interval's run may start if a replica catches up on its tick. */
const RHYTHM_DELAY_MS = 1_000;

/** Checks that every calendar tick runs once the faults are over. */
export function checkTickRuns(inquiry: Inquiry, due: number): void {
  const { history, maxSkew } = inquiry;
  if (due - maxSkew < history.calm.from || inquiry.runsOf(due).length > 0) return;

  inquiry.report('keeps running', 'a tick does not run although all is well', `tick ${due}`, {
    redisFallsBehind: isRedisBehind(inquiry, due),
    changedSchedule: isInScheduleChange(inquiry, due),
  });
}

/** Checks that two ticks of an `@Interval()` or `@Timeout()` job are at least `minHold` apart, across all replicas. */
export function checkTimerGaps(inquiry: Inquiry): void {
  const { history, plan } = inquiry;
  const minHoldOf = ({ life }: Run | Call): number =>
    plan.scheduler === 'interval' ? 0.9 * life.period : (plan.options.minHold ?? 60_000);
  const runs = history.runs.filter(({ due, start }) => due !== undefined && start?.run.attempt === 1);

  for (const [index, run] of runs.entries()) {
    const before = runs[index - 1];
    if (before === undefined) continue;

    // `minHold` starts when a tick is claimed, some time between its first call and its run. So measure from that call.
    const calledAt = ({ due, from }: Run): number => history.calls.find((call) => call.due === due)?.at ?? from;
    const earliest = Math.min(calledAt(before), calledAt(run));
    if (run.from - earliest >= Math.min(minHoldOf(before), minHoldOf(run)) - inquiry.commandsMs) continue;

    const keepsMinHoldOf = (call: Call | undefined): boolean =>
      call !== undefined && run.from - call.at >= minHoldOf(call) - inquiry.commandsMs;
    inquiry.report('once', 'two ticks of a timer within minHold', `${describeRun(before)}, and ${describeRun(run)}`, {
      twiceAfterDataLoss: inquiry.forgetsTicks(earliest, run.from),
      wrongClock: earliest <= history.setBackAt && history.setBackAt <= run.from,
      claimOfShorterPeriod: keepsMinHoldOf(claimUnderShorterPeriod(inquiry, before)),
      stalledClaim: plan.scheduler === 'interval' && keepsMinHoldOf(stalledCallOf(inquiry, before, earliest)),
    });
  }
}

/** Returns the claim of the run's tick, if the claiming replica had a shorter period than the replica that ran it. */
function claimUnderShorterPeriod({ history }: Inquiry, run: Run): Call | undefined {
  return history.claims.find(({ due, life }) => due === run.due && life.period < run.life.period);
}

/** Returns the call that led to the run, if a fault that hit this call lasted at least until `claimantCalledAt`. */
function stalledCallOf({ history, commandsMs }: Inquiry, run: Run, claimantCalledAt: number): Call | undefined {
  const call = history.calls.findLast(({ life, at }) => life === run.life && at <= run.from);
  if (call === undefined) return undefined;

  const stalls = [...history.outages, ...run.life.troubles];
  return stalls.some(({ from, to }) => from <= call.at + commandsMs && claimantCalledAt <= to) ? call : undefined;
}

/** Checks that a fault-free interval job runs at least every two periods, and that no run is reported as missed. */
export function checkIntervalRuns(inquiry: Inquiry): void {
  const { history } = inquiry;

  for (const call of history.calls) {
    const span = { from: call.at - 2 * call.life.period - 1_000, to: call.at + 1_000 };
    const hasRun = history.runs.some((run) => run.due !== undefined && overlaps(run, span));
    if (hasRun || !isAllWell(inquiry, call.life, span)) continue;

    inquiry.report('keeps running', 'an interval does not run', `${call.life.name} at ${call.at.toFixed(0)}`, {
      redisFallsBehind: overlaps(span, { from: history.setBackAt, to: history.setBackAt + call.life.period }),
    });
  }

  for (const { outcome, reason, due, at } of history.reports) {
    const [run] = inquiry.runsOf(due);
    if (outcome !== 'missed' || run === undefined) continue;

    const span = { from: history.calls.find((call) => call.due === due)?.at ?? run.from, to: Math.max(at, run.from) };
    inquiry.report('no false report', `a tick of an interval that runs is missed: ${reason}`, `tick ${due}`, {
      reportWithoutRecord: reason === 'backend',
      dueOfMissedTick: inquiry.isMissedUnderLongerPeriod(due, run.life),
      reportAfterDataLoss: inquiry.losesData(span.from, span.to),
      reportOnQuorum: inquiry.hasMinorityWrite(span),
    });
  }
}

/** Checks that an interval with `catchUp` runs again one period after this run, even as replicas come and go. */
export function checkIntervalRhythm(inquiry: Inquiry, run: Run): void {
  const { history, plan, catchUp, commandsMs } = inquiry;
  const { period } = run.life;
  if (run.due === undefined || catchUp <= RHYTHM_DELAY_MS + commandsMs) return;

  const due = run.from + period;
  const calledAt = history.calls.find((call) => call.due === run.due)?.at ?? run.from;
  const span = { from: calledAt, to: due + RHYTHM_DELAY_MS + 2 * commandsMs };
  const hasNextRun = history.runs.some((next) => next.from > run.from && next.from <= span.to);
  if (hasNextRun || span.to > history.calm.to || run.to > calledAt + period / 2) return;

  // A paused job misses its ticks. unmet-intervals.ts checks what follows the pause.
  if (history.holds.some((hold) => hold.isPause && overlaps(hold, { ...span, from: calledAt + period }))) return;

  const present = history.lives.filter((life) => overlaps({ from: life.from, to: life.endedAt }, span));
  const isHealthy = (life: Life): boolean =>
    (life.endedAt > span.to || life.hasShutDown === true) &&
    inquiry.works(life, { from: Math.max(span.from, life.from), to: Math.min(span.to, life.endedAt) });
  const isReady = ({ from, to }: Life): boolean => from + plan.catchUpDelay < calledAt + period && to > span.to;
  // After a period change, an old tick key can delay one run. If Redis was frozen, it may set that key only after the
  // replica that sent the command has ended.
  const lastClaimOf = ({ endedAt }: Life): number =>
    history.outages.find(({ from, to }) => from <= endedAt && endedAt <= to)?.to ?? endedAt;
  const hasNewPeriod = history.lives.some(
    (life) => life.period !== period && life.from < span.to && lastClaimOf(life) + life.period + period > span.from,
  );
  const hasFault = inquiry.forgets(span.from, span.to) || history.setBackAt <= span.to;
  if (hasNewPeriod || hasFault || history.serverOutages.some((outage) => overlaps(outage, span))) return;

  if (present.every(isHealthy) && present.some(isReady)) {
    inquiry.report('caught up', 'an interval loses its rhythm', `after ${describeRun(run)}`, {
      abandonedClaim: hasAbandonedClaim(inquiry, calledAt),
      startWithoutRun: history.starts.some(
        (start) => run.to < start.at && start.at <= span.to && hasFaultAt(inquiry, start),
      ),
    });
  }
}

/** True if a replica died just after calling the job, and its claim on the tick key may still be held at `time`. */
function hasAbandonedClaim({ history, plan, commandsMs }: Inquiry, time: number): boolean {
  const lastCalls = history.calls.filter(
    ({ life, at }) => life.hasShutDown !== true && life.endedAt <= at + commandsMs,
  );
  return lastCalls.some(({ at }) => at <= time && time <= at + commandsMs + ttlOf(plan));
}

/** True if `life` was up and the job lock free throughout the span, and no replica had a fault or stopped. */
function isAllWell(inquiry: Inquiry, life: Life, span: Span): boolean {
  const { history } = inquiry;
  const { from } = span;
  if (life.from > from || span.to > history.calm.to || !inquiry.isLockFree(span)) return false;

  const present = history.lives.filter((each) => overlaps({ from: each.from, to: each.endedAt }, span));
  return present.every(
    (each) => each.to > span.to && inquiry.works(each, { ...span, from: Math.max(from, each.from) }),
  );
}
