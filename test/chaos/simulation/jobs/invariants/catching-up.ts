// Checks the guarantees of `catchUp` and `onInterrupted: 'repeat'` for calendar jobs.
import { overlaps, type Life, type Run, type Span } from '../history.js';
import { isCutOffByShutdown, REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import { addedAt } from './noticing.js';
import { isKnownToRecord, isInScheduleChange, hasFaultAt, outcomeOf } from './reports.js';

/** A period in which the replica `life` could have started the tick, and so should have. */
interface Chance extends Span {
  readonly life: Life;
}

/** "With catchUp, the latest tick runs as soon as a replica is up, Redis works and the job's lock is free." */
export function checkCaughtUp(inquiry: Inquiry, due: number): void {
  const { history, catchUp, tolerance, maxSkew } = inquiry;
  const until = inquiry.runsOf(due)[0]?.from ?? Infinity;
  const starts = inquiry.startsWithoutRun(due).filter(({ at }) => at < until);

  const chance = findChance(inquiry, due, { from: due + maxSkew, to: Math.min(until, due + catchUp) }, history.lives);
  if (chance !== undefined) {
    inquiry.report('caught up', 'a missed tick is not caught up', describeChance(due, chance), {
      ...limitsOfChance(inquiry, due, chance),
      startWithoutRun: starts.length > (inquiry.repeats ? 1 : 0) && starts.every((start) => hasFaultAt(inquiry, start)),
    });
  }

  // If a start was recorded but the method never ran, the process must retry while `minHold` or `catchUp` allows it.
  const start = starts.at(-1);
  if (start === undefined) return;

  const span = { from: start.at, to: Math.min(until, due + Math.max(catchUp, tolerance)) };
  const second = findChance(inquiry, due, span, [start.life]);
  if (second !== undefined) {
    inquiry.report('caught up', 'a start without a run is not retried', describeChance(due, second), {
      ...limitsOfChance(inquiry, due, second),
      outageWithoutCatchUp: catchUp === 0 && hasOutage(inquiry, start.life, { from: due - maxSkew, to: second.from }),
      outageBeyondCatchUp:
        second.from > due + catchUp && hasOutage(inquiry, start.life, { from: due + catchUp, to: due + catchUp }),
    });
  }
}

/** With 'repeat', an interrupted tick begins again. "That happens after each shutdown and after one crash." */
export function checkRepeated(inquiry: Inquiry, due: number): void {
  const { history, catchUp } = inquiry;
  const runs = inquiry.runsOf(due);
  const last = runs.at(-1);
  if (!inquiry.repeats || last === undefined || outcomeOf(last) !== 'interrupted') return;

  const shutdowns = runs.filter(isCutOffByShutdown);
  const crashes = runs.length - shutdowns.length;
  if (crashes > 1) return;

  const chance = findChance(inquiry, due, { from: last.lost?.at ?? last.to, to: due + catchUp }, history.lives);
  if (chance === undefined) return;

  const unheard = shutdowns.filter((run) => !inquiry.couldWrite(run.life, run.lost?.at ?? run.to)).length;
  const notStarted = inquiry.startsWithoutRun(due).filter((start) => hasFaultAt(inquiry, start)).length;
  inquiry.report('caught up', 'an interrupted run is not repeated', describeChance(due, chance), {
    ...limitsOfChance(inquiry, due, chance),
    ...(isKeptByTombstone(inquiry, last, chance) && { noRecord: false }),
    unheardShutdown: crashes + unheard > 1,
    startWithoutRun: crashes + unheard + notStarted > 1,
  });
}

/**
 * True if the job was removed after this run got its lock, and the tombstone still records the run. The run must then
 * be repeated. A manual run or a data loss would have replaced the tombstone.
 */
function isKeptByTombstone(inquiry: Inquiry, run: Run, chance: Chance): boolean {
  const { deletions, starts } = inquiry.history;
  const from = inquiry.lockedAt(run);
  const removedAt = deletions.find((at) => from <= at && at <= chance.to);
  // If the job removed itself during this run, the manual says that the run is not repeated.
  if (removedAt === undefined || run.removedJobAt !== undefined) return false;

  const hasManualRun = starts.some(({ isOfRunNow, at }) => isOfRunNow && removedAt <= at && at <= chance.to);
  return !hasManualRun && !inquiry.forgetsTicks(from, chance.to);
}

function limitsOfChance(inquiry: Inquiry, due: number, chance: Chance): Excuses {
  const { history, maxSkew } = inquiry;
  const starts = history.starts.filter(({ run, at }) => run.due === due && at < chance.to);
  const inRecord = starts.map((start) => ({ from: start.at, to: inquiry.endOf(start)?.at ?? Infinity }));
  const isStopped = history.forcedReleases.some((release) => inRecord.some((run) => overlaps(run, release)));

  // A replica whose own scheduler fired for the tick knows about that tick, even without a record.
  const isUnknown = !wasCalled(due, chance.life, chance.to) && !isKnownToRecord(inquiry, due, chance.to);
  const isDeleted = history.deletions.some((at) => due - maxSkew <= at && at <= chance.to);
  // A new job's first write may have reached only a minority of a quorum. Readers then see the record as deleted.
  const [first] = history.writes;
  const isOnMinority =
    inquiry.plan.servers > 1 &&
    first !== undefined &&
    (first.watermark ?? first.next) === due &&
    hasFaultAt(inquiry, first);
  return {
    releasedByForce: isStopped || inquiry.runsOf(due).some(({ lost }) => lost?.reason === 'forced'),
    noRecord: isUnknown || isDeleted || isOnMinority || inquiry.losesData(starts[0]?.at ?? Infinity, chance.to),
    splitClaim: inquiry.hasSplitClaim(due),
    claimOnMinority: hasClaimOnMinority(inquiry, due, chance),
    wrongClock: inquiry.isPassedEarly(due),
    redisFallsBehind: isRedisBehind(inquiry, due),
    changedSchedule: isInScheduleChange(inquiry, due),
  };
}

/** True if a replica died while claiming the tick, and a quorum server was unavailable before that claim expired. */
function hasClaimOnMinority({ history, plan, commandsMs, tolerance }: Inquiry, due: number, chance: Span): boolean {
  const abandoned = history.calls.filter(
    (call) => call.due === due && call.life.hasShutDown !== true && call.life.endedAt <= call.at + commandsMs,
  );
  const isClaimed = abandoned.some(({ at }) => overlaps({ from: at, to: at + tolerance }, chance));
  return plan.servers > 1 && isClaimed && history.serverOutages.some((outage) => overlaps(outage, chance));
}

/** True if the job is allowed to miss this tick because the Redis clock has just fallen behind the replicas. */
export function isRedisBehind({ history, plan, tolerance, maxSkew }: Inquiry, due: number): boolean {
  const followsClosely = (time: number): boolean =>
    due + maxSkew + plan.period >= time && due <= time + 2 * (plan.period + tolerance) + maxSkew;

  // If all replica clocks are ahead of Redis, a tick that is recorded late can match the Redis clock by chance. At the
  // next tick, the Redis clock then seems to have just fallen behind, so the job may miss ticks again.
  const moves = history.writes.filter(({ watermark }, index) => watermark !== history.writes[index - 1]?.watermark);
  const agreeing = moves.filter(({ at, watermark = Infinity }) => {
    const redisNow = at < history.setBackAt ? at : at - history.setBackMs;
    const areAllAhead = plan.skews.every((skew) => at + skew > redisNow + tolerance);
    return areAllAhead && watermark <= redisNow + tolerance;
  });
  const firstRefusal = history.reports.find(({ reason, at }) => reason === 'clock' && at >= history.setBackAt);
  return followsClosely(firstRefusal?.at ?? Infinity) || agreeing.some(({ at }) => followsClosely(at));
}

/** Finds a period within `span`, before the next tick, with a replica up, Redis available and the job lock free. */
function findChance(inquiry: Inquiry, due: number, span: Span, lives: readonly Life[]): Chance | undefined {
  const { history, maxSkew } = inquiry;
  const nextTick = Math.min(...history.lives.map(({ period }) => (Math.floor(due / period) + 1) * period));

  // Once "Run again" has succeeded for a tick, that tick no longer needs to be caught up.
  const again = history.runs.find((run) => run.isRunAgain && run.info.due === due && outcomeOf(run) === 'succeeded');
  const end = Math.min(span.to, nextTick, again?.from ?? Infinity) - maxSkew;

  for (let from = span.from; from + REACTION_MS < end; from += 1_000) {
    const time = { from, to: from + REACTION_MS };
    const life = lives.find((each) => isReadyFor(inquiry, due, each, time));
    if (life !== undefined && inquiry.isLockFree(time)) return { ...time, life };
  }
  return undefined;
}

function isReadyFor(inquiry: Inquiry, due: number, life: Life, time: Span): boolean {
  const { plan, tolerance } = inquiry;
  const hasTick = due % life.period === 0 && Math.abs(life.skew) <= tolerance;
  if (!hasTick || life.to < time.to || time.from + life.skew < due) return false;

  // A replica only learns of a `runOnce()` job through a call, so it catches up on no tick from before its start.
  if (plan.scheduler === 'recipe' && !wasCalled(due, life, time.to)) return false;

  if (!canVouchFor(inquiry, due, life, time)) return false;

  // Catching up begins `catchUpDelay` after the start of the app.
  const delay = plan.scheduler === 'cron' && !wasCalled(due, life, time.to) ? plan.catchUpDelay : 0;
  // "A replica repeats its own run only after the method has returned."
  const isRunning = inquiry.runsOf(due).some((run) => run.life === life && run.to >= time.from);
  return addedAt(life, time.to) + delay <= time.from && !isRunning && inquiry.works(life, time);
}

/**
 * False if the default `catchUp` keeps this replica from running the tick, because a restart may have lost its run.
 * A replica that was called on time still runs it, unless another one may have claimed it before the restart.
 */
function canVouchFor(inquiry: Inquiry, due: number, life: Life, time: Span): boolean {
  const restart = inquiry.restartSince(due, time.to);
  if (restart === undefined) return true;

  const [first, ...rivals] = inquiry.history.calls.filter((call) => call.due === due && call.at < restart.from);
  const mayHaveLostClaim = first !== undefined && (first.life !== life || rivals.length > 0);
  return inquiry.callOnTime(due, life) !== undefined && !mayHaveLostClaim;
}

/** True if the replica had the job without a break from before the tick until `until`, so its scheduler fired. */
function wasCalled(due: number, life: Life, until: number): boolean {
  return addedAt(life, until) + life.skew < due;
}

function hasOutage({ history }: Inquiry, { troubles }: Life, span: Span): boolean {
  return [...history.outages, ...troubles.filter(({ isPause }) => !isPause)].some((outage) => overlaps(outage, span));
}

function describeChance(due: number, { life, from }: Chance): string {
  return `tick ${due}, ${life.name} could have started it from ${from.toFixed(0)}`;
}
