// Checks that a job that runs on schedule is not shown as in trouble once deploys and faults are over. No documented
// limit excuses a violation. The check relies only on what the replicas did, not on the job's record or its events.
import { overlaps, type Life, type Status, type Span } from '../history.js';
import { hasTimer } from '../plan.js';
import type { Inquiry } from './inquiry.js';
import { outcomeOf } from './reports.js';

/** A replica reads each job's record at least this often, and more often just after startup. */
const MAX_POLL_INTERVAL_MS = 300_000;

/** A tick counts as overdue if no replica has started it after this long. */
const OVERDUE_AFTER_MS = 5_000;

const NOTICE_MS = 1_500;

/** The period up to a status read, from the call for the latest tick that ran, or else from the first startup. */
interface Stretch extends Span {
  readonly due: number;
  /** The processes that were alive at any time in this period. */
  readonly lives: readonly Life[];
}

export function checkAlarm(inquiry: Inquiry, status: Status): void {
  if (!status.isInTrouble) return;

  const stretch = stretchBefore(inquiry, status);
  const isOver = isWithoutFault(inquiry, stretch) && isDeployOver(inquiry, stretch, status);
  if (!isOver || !runsWell(inquiry, stretch) || !isOnSchedule(inquiry, stretch)) return;

  const what = `at ${status.from.toFixed(0)}, after the tick ${stretch.due}`;
  inquiry.report('no false alarm', 'a healthy job is in trouble', what);
}

function stretchBefore({ history }: Inquiry, status: Status): Stretch {
  const run = history.runs.findLast(({ due, from }) => due !== undefined && from < status.from);
  const start = history.lives[0]?.from ?? 0;
  const due = run?.due ?? start;
  const from = Math.min(run?.from ?? start, ...history.calls.filter((call) => call.due === due).map(({ at }) => at));

  const span = { from, to: status.to };
  return { ...span, due, lives: history.lives.filter((life) => overlaps({ from: life.from, to: life.endedAt }, span)) };
}

/** True if no process or server had a fault, the clocks agreed, and some replica always had the job. */
function isWithoutFault(inquiry: Inquiry, stretch: Stretch): boolean {
  const { history } = inquiry;
  const { lives, from, to } = stretch;

  const isHealthy = (life: Life): boolean =>
    inquiry.works(life, { from: Math.max(from, life.from), to: Math.min(to, life.endedAt) }) &&
    !inquiry.hasWrongClock(life, to) &&
    !life.removals.some((removal) => overlaps(removal, stretch));
  const isUpOrReplaced = (life: Life): boolean =>
    life.to > to || (life.hasShutDown === true && lives.some((other) => other.from < life.to && life.to < other.to));

  const hasFault = [...history.serverOutages, ...history.forcedReleases].some((fault) => overlaps(fault, stretch));
  return lives.every((life) => isHealthy(life) && isUpOrReplaced(life)) && !hasFault && !inquiry.forgets(from, to);
}

/**
 * True if all live replicas have finished starting and share one schedule. Any replica with another schedule must have
 * been replaced by them. If it ran beside them, as before a rollback, they must have had time to notice it is gone.
 */
function isDeployOver({ plan, history }: Inquiry, { lives }: Stretch, status: Status): boolean {
  const present = lives.filter(({ endedAt }) => endedAt > status.from);
  const [oldest, newest] = [present[0], present.at(-1)];
  if (oldest === undefined || newest === undefined) return false;

  const startMs = plan.catchUpDelay === Infinity ? 0 : plan.catchUpDelay;
  const isSettled = ({ from, to, period }: Life): boolean =>
    from + startMs + 1_000 < status.from && to > status.to && period === oldest.period;

  const others = lives.filter(({ period }) => period !== oldest.period);
  const hasRunSinceStart = history.runs.some(
    ({ life, from }) => life.period === oldest.period && newest.from < from && from < status.from,
  );
  const isReplaced = ({ from }: Life): boolean => from < newest.from && !hasRunSinceStart;
  const isNoticed = ({ endedAt }: Life): boolean =>
    endedAt + Math.min(MAX_POLL_INTERVAL_MS, endedAt - newest.from) + OVERDUE_AFTER_MS < status.from;
  // With `runOnce()`, the module only learns a new schedule at the job's next tick.
  const knowsSchedule = plan.scheduler !== 'recipe' || others.length === 0;

  return present.every(isSettled) && others.every((life) => isReplaced(life) || isNoticed(life)) && knowsSchedule;
}

function runsWell({ history }: Inquiry, stretch: Stretch): boolean {
  const runs = history.runs.filter((run) => run.from >= stretch.from && run.from <= stretch.to);
  return runs.every((run) => (run.lost?.at ?? run.to) > stretch.to || outcomeOf(run) === 'succeeded');
}

/** True if no tick has come due since the last run. An interval may take two periods if that run's replica is gone. */
function isOnSchedule({ plan, history, maxSkew }: Inquiry, { from, to, due, lives }: Stretch): boolean {
  if (plan.scheduler === 'timeout') return !history.calls.some(({ at }) => from < at && at <= to);

  if (hasTimer(plan)) {
    const isCalledAgain = history.calls.some(({ at, life }) => from + 0.9 * life.period <= at && at <= to);
    // An interval's tick is lost unless some replica is up at the due time and stays long enough to notice the tick.
    const wasAnyUp = ({ period }: Life): boolean =>
      to < from + period || lives.some((life) => life.from < from + period && from + period + NOTICE_MS < life.to);
    return (
      !isCalledAgain && lives.every(wasAnyUp) && lives.every((life) => Math.min(life.to, to) < from + 2 * life.period)
    );
  }

  // For each schedule, ignore the ticks that were due before the first replica with that schedule started.
  return lives.every(({ period, to: end }) => {
    const since = Math.min(...lives.filter((life) => life.period === period).map((life) => life.from)) - maxSkew;
    const nextTick = (Math.floor(Math.max(due, since) / period) + 1) * period;
    return Math.min(end, to) + maxSkew < nextTick;
  });
}
