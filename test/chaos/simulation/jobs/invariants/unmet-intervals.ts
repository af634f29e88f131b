// Checks the guarantees of `catchUp` for interval jobs. A later tick may run in place of the missed one.
import { overlaps, type Claim, type Life, type Span } from '../history.js';
import { ttlOf } from '../plan.js';
import { REACTION_MS, type Excuses, type Inquiry } from './inquiry.js';
import { isWatching, endOfOtherSchedule, followsScheduleAt, reactionOf } from './noticing.js';
import { hasFaultAt } from './reports.js';

/** Returns one claim per tick. If a tick key ends early, another claim within `minHold` belongs to the same tick. */
export function ticksOfInterval(inquiry: Inquiry): Claim[] {
  const { history, commandsMs } = inquiry;
  const begun = history.starts.flatMap(({ watermark, run }) => (watermark === run.due ? [watermark] : []));

  const ticks: Claim[] = [];
  for (const claim of history.claims) {
    const { from, to } = timeOfTick(inquiry, claim.due);
    const lately = { from: from - 0.9 * claim.life.period - commandsMs, to };
    const others = [...begun, ...ticks.map(({ due }) => due)].filter((due) => due !== claim.due);
    if (!others.some((due) => overlaps(timeOfTick(inquiry, due), lately))) ticks.push(claim);
  }
  return ticks;
}

/**
 * The span in which the tick was claimed. The tick's time is the time of that claim. After a fault or shutdown, the
 * tick may be claimed again, so the span then lasts until the tick is in the record.
 */
function timeOfTick(inquiry: Inquiry, due: number): Span {
  const { calls, claims, writes } = inquiry.history;
  const claim = claims.find((each) => each.due === due);
  const recordedAt = writes.find(({ watermark }) => watermark === due)?.at ?? claim?.at ?? Infinity;

  const from = calls.find((call) => call.due === due)?.at ?? recordedAt;
  const isSmooth =
    claim !== undefined && inquiry.couldWrite(claim.life, claim.at) && claim.life.to > claim.at + inquiry.commandsMs;
  return { from, to: isSmooth ? Math.min(claim.at, recordedAt) : recordedAt };
}

/** Checks that a tick that waits behind a long run or a pause starts once the job lock is free. */
export function checkWaitingTick(inquiry: Inquiry, { life, at, due }: Claim): void {
  const calledAt = timeOfTick(inquiry, due).from;
  const until = Math.min(firstRunAfter(inquiry, calledAt), calledAt + inquiry.catchUp);
  const chance = findChance(inquiry, { from: at, to: until }, REACTION_MS, (time) => isWatching(inquiry, life, time));
  if (chance === undefined) return;

  const what = `tick ${due}, ${life.name} could have started it from ${chance.from.toFixed(0)}`;
  inquiry.report('caught up', 'the waiting tick of an interval is not caught up', what, {
    ...limitsOf(inquiry, { from: calledAt, to: chance.to }),
    changedSchedule: endOfOtherSchedule(inquiry, life.period, chance.to) >= at - life.period,
  });
}

/** Checks that the tick after `previous` runs as soon as a replica is up, Redis is available and the lock is free. */
export function checkFollowingTick(inquiry: Inquiry, previous: Claim): void {
  const { history, plan, catchUp } = inquiry;
  const { period } = previous.life;
  const { from: calledAt, to: at } = timeOfTick(inquiry, previous.due);
  const due = at + period;
  const earliest = calledAt + 0.9 * period - inquiry.commandsMs;
  const until = Math.min(firstRunAfter(inquiry, calledAt, previous.due), earliest + catchUp);

  const isReady = (life: Life, time: Span): boolean =>
    life.period === period && life.from + plan.catchUpDelay <= time.from && isWatching(inquiry, life, time);
  const isAnyReady = (time: Span): boolean => history.lives.some((life) => isReady(life, time));
  const chance = findChance(inquiry, { from: due, to: until }, reactionOf(inquiry), isAnyReady);
  if (chance === undefined) return;

  const isRecorded = history.writes.some((write) => write.at >= calledAt && write.at < due);
  // If the record was lost just before the previous tick, a new replica may recreate the record without that tick.
  const lastWrite = history.writes.findLast((write) => write.at < calledAt);
  const hasWatermark = history.writes.some(
    (write) => write.at >= calledAt && write.at < due && write.watermark !== undefined,
  );
  const isMadeAnew = !hasWatermark && inquiry.losesData(lastWrite?.at ?? -Infinity, at);
  const hasOtherSchedule = endOfOtherSchedule(inquiry, period, chance.to) >= at;
  const what = `due at ${due.toFixed(0)}, a replica could have started it from ${chance.from.toFixed(0)}`;
  inquiry.report('caught up', 'a missed tick of an interval is not caught up', what, {
    ...limitsOf(inquiry, { from: earliest, to: chance.to }),
    abandonedClaim: hasAbandonedClaim(inquiry, { from: calledAt, to: chance.to }),
    noRecord: !isRecorded || isMadeAnew || inquiry.forgets(at, chance.to),
    changedSchedule: hasOtherSchedule && followsScheduleAt(inquiry, period, chance.to) >= due,
  });
}

function firstRunAfter({ history }: Inquiry, time: number, except?: number): number {
  return (
    history.runs.find(({ due, from }) => due !== undefined && due !== except && from >= time)?.from ?? history.calm.to
  );
}

/** Finds a period of `ms` within `span` in which a replica was ready and the job lock was free. */
function findChance(inquiry: Inquiry, span: Span, ms: number, isReady: (time: Span) => boolean): Span | undefined {
  for (let from = span.from; from + ms < span.to; from += 1_000) {
    const time = { from, to: from + ms };
    if (isReady(time) && inquiry.isLockFree(time)) return time;
  }
  return undefined;
}

function limitsOf(inquiry: Inquiry, { from, to }: Span): Excuses {
  const { starts, reports, setBackAt } = inquiry.history;
  return {
    startWithoutRun: starts.some((start) => from <= start.at && start.at <= to && hasFaultAt(inquiry, start)),
    splitClaim: reports.some(({ due }) => from <= due && due <= to && inquiry.hasSplitClaim(due)),
    wrongClock: setBackAt <= to,
  };
}

/** True if a replica died just as it claimed a tick, and that claim's lease lasts into the span. */
function hasAbandonedClaim({ history, plan, commandsMs }: Inquiry, { from, to }: Span): boolean {
  const abandoned = history.claims.filter(
    ({ life, at }) => life.hasShutDown !== true && life.endedAt <= at + commandsMs,
  );
  return abandoned.some(({ at }) => at <= to && from <= at + ttlOf(plan));
}
