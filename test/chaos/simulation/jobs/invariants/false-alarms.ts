// "Once deploys and faults are over, a job that runs on schedule is not in trouble." This invariant has no excuses. It
// only uses what the replicas did, and neither the record nor the reports.
import { meets, type Life, type Look, type Span } from '../history.js';
import { hasTimer } from '../plan.js';
import type { Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

/** "That takes up to five minutes", and less on a replica that has just started. */
const MAX_POLL_INTERVAL_MS = 300_000;

/** "No replica has begun its tick after 5 s." */
const OVERDUE_AFTER_MS = 5_000;

const NOTICE_MS = 1_500;

/** From the call of the latest tick that has run, or else from the start of the world, until the end of a look. */
interface Stretch extends Span {
  readonly due: number;
  /** The processes that were there at some time. */
  readonly lives: readonly Life[];
}

export function checkAlarm(inquiry: Inquiry, look: Look): void {
  if (!look.isInTrouble) return;

  const stretch = stretchBefore(inquiry, look);
  const isOver = isWithoutFault(inquiry, stretch) && isDeployOver(inquiry, stretch, look);
  if (!isOver || !runsWell(inquiry, stretch) || !isOnSchedule(inquiry, stretch)) return;

  const what = `at ${look.from.toFixed(0)}, after the tick ${stretch.due}`;
  inquiry.report('no false alarm', 'a healthy job is in trouble', what);
}

function stretchBefore({ history }: Inquiry, look: Look): Stretch {
  const run = history.runs.findLast(({ due, from }) => due !== undefined && from < look.from);
  const start = history.lives[0]?.from ?? 0;
  const due = run?.due ?? start;
  const from = Math.min(run?.from ?? start, ...history.calls.filter((call) => call.due === due).map(({ at }) => at));

  const span = { from, to: look.to };
  return { ...span, due, lives: history.lives.filter((life) => meets({ from: life.from, to: life.endedAt }, span)) };
}

/** All processes and servers have worked, the clocks agree, and the job was on a replica all the time. */
function isWithoutFault(inquiry: Inquiry, stretch: Stretch): boolean {
  const { history } = inquiry;
  const { lives, from, to } = stretch;

  const isSound = (life: Life): boolean =>
    inquiry.works(life, { from: Math.max(from, life.from), to: Math.min(to, life.endedAt) }) &&
    !inquiry.hasWrongClock(life, to) &&
    !life.removals.some((removal) => meets(removal, stretch));
  const isRelieved = (life: Life): boolean =>
    life.to > to || (life.hasShutDown === true && lives.some((other) => other.from < life.to && life.to < other.to));

  const hasFault = [...history.serverOutages, ...history.forcedReleases].some((fault) => meets(fault, stretch));
  return lives.every((life) => isSound(life) && isRelieved(life)) && !hasFault && !inquiry.forgets(from, to);
}

/**
 * The replicas have started, and have one schedule. If they have replaced replicas with another one, that is all. If
 * both schedules have run side by side, as before a rollback, the replicas have had their time to notice the end.
 */
function isDeployOver({ plan, history }: Inquiry, { lives }: Stretch, look: Look): boolean {
  const present = lives.filter(({ endedAt }) => endedAt > look.from);
  const [oldest, newest] = [present[0], present.at(-1)];
  if (oldest === undefined || newest === undefined) return false;

  const startMs = plan.catchUpDelay === Infinity ? 0 : plan.catchUpDelay;
  const isSettled = ({ from, to, period }: Life): boolean =>
    from + startMs + 1_000 < look.from && to > look.to && period === oldest.period;

  const others = lives.filter(({ period }) => period !== oldest.period);
  const hasRunSinceStart = history.runs.some(
    ({ life, from }) => life.period === oldest.period && newest.from < from && from < look.from,
  );
  const isReplaced = ({ from }: Life): boolean => from < newest.from && !hasRunSinceStart;
  const isNoticed = ({ endedAt }: Life): boolean =>
    endedAt + Math.min(MAX_POLL_INTERVAL_MS, endedAt - newest.from) + OVERDUE_AFTER_MS < look.from;
  // "The module only learns the schedule of runOnce() at a tick."
  const knowsSchedule = plan.scheduler !== 'recipe' || others.length === 0;

  return present.every(isSettled) && others.every((life) => isReplaced(life) || isNoticed(life)) && knowsSchedule;
}

function runsWell({ history }: Inquiry, stretch: Stretch): boolean {
  const runs = history.runs.filter((run) => run.from >= stretch.from && run.from <= stretch.to);
  return runs.every((run) => (run.lost?.at ?? run.to) > stretch.to || outcomeOf(run) === 'succeeded');
}

/** No later tick has been due. "When the replica that ran last goes away, up to two periods may pass." */
function isOnSchedule({ plan, history, spread }: Inquiry, { from, to, due, lives }: Stretch): boolean {
  if (plan.scheduler === 'timeout') return !history.calls.some(({ at }) => from < at && at <= to);

  if (hasTimer(plan)) {
    const isCalledAgain = history.calls.some(({ at, life }) => from + 0.9 * life.period <= at && at <= to);
    // "A tick is lost if all replicas are down at that moment." A replica takes a moment to notice the tick.
    const wasAttended = ({ period }: Life): boolean =>
      to < from + period || lives.some((life) => life.from < from + period && from + period + NOTICE_MS < life.to);
    return (
      !isCalledAgain &&
      lives.every(wasAttended) &&
      lives.every((life) => Math.min(life.to, to) < from + 2 * life.period)
    );
  }

  // A schedule only has the ticks from its first replica on.
  return lives.every(({ period, to: end }) => {
    const since = Math.min(...lives.filter((life) => life.period === period).map((life) => life.from)) - spread;
    const nextTick = (Math.floor(Math.max(due, since) / period) + 1) * period;
    return Math.min(end, to) + spread < nextTick;
  });
}
