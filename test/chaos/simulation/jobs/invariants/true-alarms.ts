// Checks that each tick either runs or soon shows as trouble. operator-view.ts covers calendar ticks that no replica
// called.
import { overlaps, type Call, type Status, type Span } from '../history.js';
import { hasTimer } from '../plan.js';
import { isRedisBehind } from './catching-up.js';
import { REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import {
  isWatching,
  hasJob,
  isDeletedWhileWaiting,
  lastLossBefore,
  endOfOtherSchedule,
  noticedAt,
  followsScheduleAt,
  reactionOf,
} from './noticing.js';
import { outcomeOf } from './reports.js';

/**
 * Checks the status after a replica called the job for a tick, but no replica started the run. The tick must first show
 * as overdue. It must show as missed once Redis works and both `minHold` and `catchUp` are over. After that, a
 * successful manual run must clear the trouble.
 */
export function checkCalledTick(inquiry: Inquiry, status: Status): void {
  const { history, plan, maxSkew } = inquiry;
  const lately = { from: status.from - reactionOf(inquiry), to: status.to };
  const call = latestWatchedCall(inquiry, lately);
  if (call === undefined) return;

  // Interval timers differ by replica, so another replica may have started this tick almost a period earlier.
  const since = hasTimer(plan) ? call.at - call.life.period + REACTION_MS / 6 : call.due - maxSkew - 1;
  const starts = history.starts.filter(({ at }) => since <= at && at <= status.to);
  const isOver = missedAt(inquiry, call) < lately.from && !hasLaterTick(inquiry, call, status);
  const what = `at ${status.from.toFixed(0)}, tick ${call.due} of ${call.life.name}`;
  const report = (kind: string): void => inquiry.report('operator', kind, what, limitsOf(inquiry, call, status));

  if (starts.length === 0) {
    if (!status.isInTrouble) report('a tick that was called and has not started does not show');
    else if (isOver && status.missedTick === undefined)
      report('a tick that cannot run any more does not show as missed');
    return;
  }

  const run = history.runs.find(({ start }) => start === starts.at(-1));
  if (run === undefined || run.due !== undefined || !isOver || !status.isInTrouble) return;

  const isSinceTick = inquiry.lockedAt(run) > call.at + 2 * maxSkew;
  const hasSucceeded = outcomeOf(run) === 'succeeded' && run.to < status.from && status.run?.state === 'succeeded';
  if (isSinceTick && hasSucceeded) report('a manual run does not end the trouble');
}

/** Checks that an interval shows trouble two periods after its last run, or one if no replica was up at its tick. */
export function checkIdleInterval(inquiry: Inquiry, status: Status): void {
  const { history, maxSkew } = inquiry;
  const latest = history.lives.filter(({ from }) => from <= status.to).toSorted((one, other) => one.to - other.to || 0);
  const period = latest.at(-1)?.period;
  if (status.isInTrouble || period === undefined) return;

  const start = history.starts.findLast(({ at }) => at <= status.to);
  const startedAt = start?.at ?? -Infinity;
  const isLost = lastLossBefore(inquiry, status.to) >= startedAt;
  const isUndisturbed = !isLost && endOfOtherSchedule(inquiry, period, status.to) < startedAt;
  const due = Math.max(startedAt, isUndisturbed ? startedAt : followsScheduleAt(inquiry, period, status.to)) + period;

  const calledAt = history.calls.find((call) => call.due === start?.run.due)?.at ?? -Infinity;
  const wasAnyUp = history.lives.some((life) =>
    overlaps(life, { from: Math.min(calledAt + period, due) - 1_000, to: due }),
  );
  if (status.from < due + (wasAnyUp ? period : 0) + 2 * maxSkew + REACTION_MS) return;

  const what = `at ${status.from.toFixed(0)}, due at ${due.toFixed(0)}`;
  inquiry.report('operator', 'an interval that does not run does not show', what, {
    wrongClock: history.setBackAt <= status.to,
  });
}

/** The latest call whose replica has had the job ever since that call, and had no fault during the span `lately`. */
function latestWatchedCall(inquiry: Inquiry, lately: Span): Call | undefined {
  const { history, plan } = inquiry;

  return history.calls.findLast(({ life, at, due }) => {
    const span = { from: at, to: lately.to };
    if (at > lately.from || !hasJob(inquiry, life, span) || !isWatching(inquiry, life, lately)) return false;
    if (!hasTimer(plan)) return due <= lately.from;

    // While another replica is up, an interval gets one more period before its tick counts as overdue.
    const isAlone = !history.lives.some(
      (other) => other !== life && overlaps(other, { ...span, from: at - life.period }),
    );
    return isAlone || at + life.period <= lately.from;
  });
}

function missedAt({ plan, tolerance, catchUp, maxSkew }: Inquiry, { due, at, life }: Call): number {
  return hasTimer(plan) ? at + Math.max(0.9 * life.period, catchUp) : due + maxSkew + Math.max(tolerance, catchUp);
}

function hasLaterTick({ plan, history, maxSkew }: Inquiry, call: Call, status: Status): boolean {
  if (hasTimer(plan)) return history.calls.some(({ at }) => call.at < at && at <= status.to);

  const lives = history.lives.filter(({ from, endedAt }) => from <= status.to && endedAt >= call.at);
  return lives.some(({ period }) => (Math.floor(call.due / period) + 1) * period <= status.to + maxSkew);
}

function limitsOf(inquiry: Inquiry, { life, at, due }: Call, status: Status): Excuses {
  const { history, plan } = inquiry;

  // A replica that could not reach Redis since its call knows that it missed the tick. Data loss is then no excuse.
  const lostAt = lastLossBefore(inquiry, status.to);
  const isRecent = lostAt > -Infinity && noticedAt(inquiry, history.lives, lostAt) > at;
  const hadRedis = [at, Math.max(at, lostAt - 1)].some((time) => inquiry.works(life, { from: time, to: time }));

  const since = hasTimer(plan) ? due - life.period + REACTION_MS / 6 : due;
  const update = history.writes.find(({ watermark = -Infinity }) => watermark >= since);
  const oldClaims = history.claims.filter((claim) => claim.at < at && claim.life.period > life.period);
  const isKeyTaken = oldClaims.some((claim) => at < claim.at + 0.9 * claim.life.period);

  // If clocks differ by more than the interval's `minHold`, the last run may seem to have started after this tick.
  const lastRun = history.runs.findLast(({ from }) => from < at);
  const lead = (lastRun?.life.skew ?? -Infinity) - Math.min(...plan.skews);
  const seemsLater = hasTimer(plan) && lead > 0.9 * life.period && at - life.period <= (lastRun?.from ?? 0) + lead;
  return {
    keyOfLongerPeriod: isKeyTaken && status.from < at + life.period,
    reportAfterDataLoss: (isRecent && hadRedis) || (update !== undefined && inquiry.forgets(update.at, status.to)),
    deletedWhileWaiting: isDeletedWhileWaiting(inquiry, status),
    reportOnQuorum: inquiry.hasMinorityWrite({ from: at, to: status.to }),
    changedSchedule: endOfOtherSchedule(inquiry, life.period, status.to) >= at,
    wrongClock: inquiry.hasWrongClock(life, status.to) || inquiry.isPassedEarly(due) || seemsLater,
    redisFallsBehind: isRedisBehind(inquiry, due),
  };
}
