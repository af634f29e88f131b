// A job runs as often as its schedule says: not less often while all is well, and a timer not more often.
import { meets, type Call, type Life, type Run, type Span } from '../history.js';
import { ttlOf } from '../plan.js';
import { isRedisBehind } from './catching-up.js';
import { describeRun, type Inquiry } from './inquiry.js';
import { isOfOneSchedule, isStruckAt } from './reports.js';

/** "Such a tick begins up to a second late." */
const RHYTHM_DELAY_MS = 1_000;

/** After the storm, each tick of a calendar runs. */
export function checkTickRuns(inquiry: Inquiry, due: number): void {
  const { history, spread } = inquiry;
  if (due - spread < history.calm.from || inquiry.runsOf(due).length > 0) return;

  inquiry.report('keeps running', 'a tick does not run although all is well', `tick ${due}`, {
    redisFallsBehind: isRedisBehind(inquiry, due),
    changedSchedule: isOfOneSchedule(inquiry, due),
  });
}

/** "Under @Interval(), ticks are at least minHold apart", and "@Timeout() runs once for all replicas" within it. */
export function checkTimerGaps(inquiry: Inquiry): void {
  const { history, plan } = inquiry;
  const minHoldOf = ({ life }: Run | Call): number =>
    plan.scheduler === 'interval' ? 0.9 * life.period : (plan.options.minHold ?? 60_000);
  const runs = history.runs.filter(({ due, start }) => due !== undefined && start?.run.attempt === 1);

  for (const [index, run] of runs.entries()) {
    const before = runs[index - 1];
    if (before === undefined) continue;

    // A tick is claimed between its first call and its run.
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

/** The claim of the run's tick, if a replica with a shorter period has made it. */
function claimUnderShorterPeriod({ history }: Inquiry, run: Run): Call | undefined {
  return history.claims.find(({ due, life }) => due === run.due && life.period < run.life.period);
}

/** The call that has led to the run, if it was stalled from its start until the tick's claimant was called. */
function stalledCallOf({ history, commandsMs }: Inquiry, run: Run, claimantCalledAt: number): Call | undefined {
  const call = history.calls.findLast(({ life, at }) => life === run.life && at <= run.from);
  if (call === undefined) return undefined;

  const stalls = [...history.outages, ...run.life.troubles];
  return stalls.some(({ from, to }) => from <= call.at + commandsMs && claimantCalledAt <= to) ? call : undefined;
}

/** "Up to two periods may pass" between the runs of an interval, "and the job follows a new period at once". */
export function checkIntervalRuns(inquiry: Inquiry): void {
  const { history } = inquiry;

  for (const call of history.calls) {
    const span = { from: call.at - 2 * call.life.period - 1_000, to: call.at + 1_000 };
    const hasRun = history.runs.some((run) => run.due !== undefined && meets(run, span));
    if (hasRun || !isAllWell(inquiry, call.life, span)) continue;

    inquiry.report('keeps running', 'an interval does not run', `${call.life.name} at ${call.at.toFixed(0)}`, {
      redisFallsBehind: meets(span, { from: history.setBackAt, to: history.setBackAt + call.life.period }),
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

/** "With catchUp, the interval keeps its rhythm", whichever replicas come and go. */
export function checkIntervalRhythm(inquiry: Inquiry, run: Run): void {
  const { history, plan, catchUp, commandsMs } = inquiry;
  const { period } = run.life;
  if (run.due === undefined || catchUp <= RHYTHM_DELAY_MS + commandsMs) return;

  const due = run.from + period;
  const calledAt = history.calls.find((call) => call.due === run.due)?.at ?? run.from;
  const span = { from: calledAt, to: due + RHYTHM_DELAY_MS + 2 * commandsMs };
  const hasNextRun = history.runs.some((next) => next.from > run.from && next.from <= span.to);
  if (hasNextRun || span.to > history.calm.to || run.to > calledAt + period / 2) return;

  // "A paused job misses its ticks." unmet-intervals.ts checks what follows the pause.
  if (history.holds.some((hold) => hold.isPause && meets(hold, { ...span, from: calledAt + period }))) return;

  const present = history.lives.filter((life) => meets({ from: life.from, to: life.endedAt }, span));
  const isSound = (life: Life): boolean =>
    (life.endedAt > span.to || life.hasShutDown === true) &&
    inquiry.works(life, { from: Math.max(span.from, life.from), to: Math.min(span.to, life.endedAt) });
  const isReady = ({ from, to }: Life): boolean => from + plan.catchUpDelay < calledAt + period && to > span.to;
  // "The key of an old tick can delay one run." A Redis that is frozen may set that key after its replica has ended.
  const lastClaimOf = ({ endedAt }: Life): number =>
    history.outages.find(({ from, to }) => from <= endedAt && endedAt <= to)?.to ?? endedAt;
  const hasNewPeriod = history.lives.some(
    (life) => life.period !== period && life.from < span.to && lastClaimOf(life) + life.period + period > span.from,
  );
  const hasFault = inquiry.forgets(span.from, span.to) || history.setBackAt <= span.to;
  if (hasNewPeriod || hasFault || history.serverOutages.some((outage) => meets(outage, span))) return;

  if (present.every(isSound) && present.some(isReady)) {
    inquiry.report('caught up', 'an interval loses its rhythm', `after ${describeRun(run)}`, {
      abandonedClaim: hasAbandonedClaim(inquiry, calledAt),
      startWithoutRun: history.starts.some(
        (start) => run.to < start.at && start.at <= span.to && isStruckAt(inquiry, start),
      ),
    });
  }
}

/** Whether a replica has died just after a call, and the lease of its claim may last until this time. */
function hasAbandonedClaim({ history, plan, commandsMs }: Inquiry, time: number): boolean {
  const lastCalls = history.calls.filter(
    ({ life, at }) => life.hasShutDown !== true && life.endedAt <= at + commandsMs,
  );
  return lastCalls.some(({ at }) => at <= time && time <= at + commandsMs + ttlOf(plan.options));
}

/** Whether the caller was up for the whole time, and no replica that could have claimed a tick had any trouble. */
function isAllWell(inquiry: Inquiry, life: Life, span: Span): boolean {
  const { history } = inquiry;
  const { from } = span;
  if (life.from > from || span.to > history.calm.to || !inquiry.isLockFree(span)) return false;

  const present = history.lives.filter((each) => meets({ from: each.from, to: each.endedAt }, span));
  return present.every(
    (each) => each.to > span.to && inquiry.works(each, { ...span, from: Math.max(from, each.from) }),
  );
}
