// Each tick either runs, or shows as trouble in time. operator-view.ts has the ticks of a calendar that no replica had.
import { meets, type Call, type Look, type Span } from '../history.js';
import { hasTimer } from '../plan.js';
import { isRedisBehind } from './catching-up.js';
import { REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import {
  attends,
  hasJob,
  isDeletedWhileWaiting,
  lastLossBefore,
  lastRivalBefore,
  noticedAt,
  followsScheduleAt,
  reactionOf,
} from './noticing.js';
import { outcomeOf } from './reports.js';

/**
 * A tick for which a replica was called, and which no replica has started, shows as overdue. It shows as missed once
 * Redis works and the longer of `minHold` and `catchUp` is over. From then on, a successful manual run ends the
 * trouble.
 */
export function checkCalledTick(inquiry: Inquiry, look: Look): void {
  const { history, plan, spread } = inquiry;
  const lately = { from: look.from - reactionOf(inquiry), to: look.to };
  const call = latestCallOfWitness(inquiry, lately);
  if (call === undefined) return;

  // The call of an interval may belong to a tick that another replica has started.
  const since = hasTimer(plan) ? call.at - call.life.period + REACTION_MS / 6 : call.due - spread - 1;
  const starts = history.starts.filter(({ at }) => since <= at && at <= look.to);
  const isOver = missedAt(inquiry, call) < lately.from && !hasLaterTick(inquiry, call, look);
  const what = `at ${look.from.toFixed(0)}, tick ${call.due} of ${call.life.name}`;
  const report = (kind: string): void => inquiry.report('operator', kind, what, limitsOf(inquiry, call, look));

  if (starts.length === 0) {
    if (!look.isInTrouble) report('a tick that was called and has not started does not show');
    else if (isOver && look.missedTick === undefined) report('a tick that cannot run any more does not show as missed');
    return;
  }

  const run = history.runs.find(({ start }) => start === starts.at(-1));
  if (run === undefined || run.due !== undefined || !isOver || !look.isInTrouble) return;

  const isSinceTick = inquiry.lockedAt(run) > call.at + 2 * spread;
  const hasSucceeded = outcomeOf(run) === 'succeeded' && run.to < look.from && look.run?.state === 'succeeded';
  if (isSinceTick && hasSucceeded) report('a manual run does not end the trouble');
}

/** An interval is in trouble after two periods without a run, and after one if all replicas were down at its tick. */
export function checkIdleInterval(inquiry: Inquiry, look: Look): void {
  const { history, spread } = inquiry;
  const latest = history.lives.filter(({ from }) => from <= look.to).toSorted((one, other) => one.to - other.to || 0);
  const period = latest.at(-1)?.period;
  if (look.isInTrouble || period === undefined) return;

  const start = history.starts.findLast(({ at }) => at <= look.to);
  const startedAt = start?.at ?? -Infinity;
  const isLost = lastLossBefore(inquiry, look.to) >= startedAt;
  const isUndisturbed = !isLost && lastRivalBefore(inquiry, period, look.to) < startedAt;
  const due = Math.max(startedAt, isUndisturbed ? startedAt : followsScheduleAt(inquiry, period, look.to)) + period;

  const calledAt = history.calls.find((call) => call.due === start?.run.due)?.at ?? -Infinity;
  const isAttended = history.lives.some((life) =>
    meets(life, { from: Math.min(calledAt + period, due) - 1_000, to: due }),
  );
  if (look.from < due + (isAttended ? period : 0) + 2 * spread + REACTION_MS) return;

  const what = `at ${look.from.toFixed(0)}, due at ${due.toFixed(0)}`;
  inquiry.report('operator', 'an interval that does not run does not show', what, {
    wrongClock: history.setBackAt <= look.to,
  });
}

/** The latest call of a replica that has had the job ever since, and has worked lately. */
function latestCallOfWitness(inquiry: Inquiry, lately: Span): Call | undefined {
  const { history, plan } = inquiry;

  return history.calls.findLast(({ life, at, due }) => {
    const span = { from: at, to: lately.to };
    if (at > lately.from || !hasJob(inquiry, life, span) || !attends(inquiry, life, lately)) return false;
    if (!hasTimer(plan)) return due <= lately.from;

    // "An interval gets a second period" while another replica is up.
    const isAlone = !history.lives.some((other) => other !== life && meets(other, { ...span, from: at - life.period }));
    return isAlone || at + life.period <= lately.from;
  });
}

function missedAt({ plan, tolerance, catchUp, spread }: Inquiry, { due, at, life }: Call): number {
  return hasTimer(plan) ? at + Math.max(0.9 * life.period, catchUp) : due + spread + Math.max(tolerance, catchUp);
}

function hasLaterTick({ plan, history, spread }: Inquiry, call: Call, look: Look): boolean {
  if (hasTimer(plan)) return history.calls.some(({ at }) => call.at < at && at <= look.to);

  const lives = history.lives.filter(({ from, endedAt }) => from <= look.to && endedAt >= call.at);
  return lives.some(({ period }) => (Math.floor(call.due / period) + 1) * period <= look.to + spread);
}

function limitsOf(inquiry: Inquiry, { life, at, due }: Call, look: Look): Excuses {
  const { history, plan } = inquiry;

  // A loss is no excuse if the replica had no Redis from its call on, because it then knows that it has missed the tick.
  const lostAt = lastLossBefore(inquiry, look.to);
  const isRecent = lostAt > -Infinity && noticedAt(inquiry, history.lives, lostAt) > at;
  const hadRedis = [at, Math.max(at, lostAt - 1)].some((time) => inquiry.works(life, { from: time, to: time }));

  const since = hasTimer(plan) ? due - life.period + REACTION_MS / 6 : due;
  const update = history.writes.find(({ watermark = -Infinity }) => watermark >= since);
  const oldClaims = history.claims.filter((claim) => claim.at < at && claim.life.period > life.period);
  const isKeyTaken = oldClaims.some((claim) => at < claim.at + 0.9 * claim.life.period);

  // By clocks that differ by more than the `minHold` of an interval, a run may seem to have started after a later tick.
  const lastRun = history.runs.findLast(({ from }) => from < at);
  const lead = (lastRun?.life.skew ?? -Infinity) - Math.min(...plan.skews);
  const seemsLater = hasTimer(plan) && lead > 0.9 * life.period && at - life.period <= (lastRun?.from ?? 0) + lead;
  return {
    keyOfLongerPeriod: isKeyTaken && look.from < at + life.period,
    reportAfterDataLoss: (isRecent && hadRedis) || (update !== undefined && inquiry.forgets(update.at, look.to)),
    deletedWhileWaiting: isDeletedWhileWaiting(inquiry, look),
    reportOnQuorum: inquiry.hasMinorityWrite({ from: at, to: look.to }),
    changedSchedule: lastRivalBefore(inquiry, life.period, look.to) >= at,
    wrongClock: inquiry.hasWrongClock(life, look.to) || inquiry.isPassedEarly(due) || seemsLater,
    redisFallsBehind: isRedisBehind(inquiry, due),
  };
}
