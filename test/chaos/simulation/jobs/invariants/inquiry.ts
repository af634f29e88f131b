import type { Violation } from '../../watchers/watched.js';
import {
  overlaps,
  type Call,
  type History,
  type Life,
  type Restart,
  type Run,
  type Span,
  type Start,
  type Write,
} from '../history.js';
import { isSameRun } from '../job-servers.js';
import { catchUpOf, hasDefaultCatchUp, longestTtlOf, maxSkewOf, toleranceOf, type Plan } from '../plan.js';
import type { Limit } from './limits.js';

export interface JobViolation extends Violation {
  /** Groups violations that probably have the same cause. The message in `what` starts with this text. */
  readonly kind: string;
}

/** The documented limits that could excuse a violation, each with `true` if it applies in this case. */
export type Excuses = Partial<Record<Limit, boolean>>;

/** How long a replica may need to reconnect, to wake from its longest retry delay, and to start a run. */
export const REACTION_MS = 6_000;

const COMMAND_TIMEOUT_MS = 2_000;

/** For this long after a fault has ended, a command that was sent during the fault may still time out. */
export const AFTERMATH_MS = COMMAND_TIMEOUT_MS + 200;

/** Answers the questions that several invariants ask about a history, and collects the violations they find. */
export class Inquiry {
  readonly violations: JobViolation[] = [];
  readonly maxSkew: number;
  readonly tolerance: number;
  readonly catchUp: number;
  readonly repeats: boolean;
  /** An upper bound for the time that a few consecutive Redis commands take. */
  readonly commandsMs: number;

  constructor(
    readonly plan: Plan,
    readonly history: History,
  ) {
    this.maxSkew = maxSkewOf(plan);
    this.tolerance = toleranceOf(plan.options);
    this.catchUp = catchUpOf(plan);
    this.repeats = plan.options.onInterrupted === 'repeat';
    this.commandsMs = 10 * plan.latency;
  }

  /** Records a broken guarantee as a violation, unless one of the documented limits in `excuses` applies. */
  report(invariant: Violation['invariant'], kind: string, detail: string, excuses: Excuses = {}): void {
    if (!Object.values(excuses).includes(true)) this.violations.push({ invariant, kind, what: `${kind} (${detail})` });
  }

  // Processes and Redis

  /** True if the process was alive, fault-free and able to use Redis throughout the span, even if shutting down. */
  works(life: Life, { from, to }: Span): boolean {
    const span = { from: from - AFTERMATH_MS, to };
    const isTroubled = [...life.troubles, ...this.history.outages].some((trouble) => overlaps(trouble, span));
    return life.from <= from && to <= life.endedAt && !isTroubled;
  }

  /** Whether the process was able to update the record at that time. */
  couldWrite(life: Life, at: number): boolean {
    const to = life.hasShutDown === true ? Math.min(at + this.commandsMs, life.endedAt) : at + this.commandsMs;
    return this.works(life, { from: at, to });
  }

  /**
   * True if Redis lost its data, or the job's record was deleted, between these times. After a deletion, Redis only
   * remembers which of the job's ticks have started.
   */
  losesData(from: number, to: number): boolean {
    return this.losesLocks(from, to) || this.history.deletions.some((at) => from <= at && at <= to);
  }

  /** True if a quorum server missed a deletion and no run has started since, so it may still have the old record. */
  hasUndeletedRecord(time: number): boolean {
    const { serverOutages, deletions, starts } = this.history;
    const missed = serverOutages.filter(({ from, to }) => deletions.some((at) => from <= at && at <= to));
    return missed.some(({ to }) => to <= time && !starts.some(({ at }) => to < at && at < time));
  }

  losesLocks(from: number, to: number): boolean {
    return this.history.dataLosses.some((at) => from <= at && at <= to);
  }

  /**
   * True if the process could reclaim its locks after this restart. It was neither frozen nor cut off until the grace
   * period had ended, no other outage came in between, and no process began to use the new server before that period.
   */
  couldReclaim(life: Life, { from, to, grace }: Restart): boolean {
    if (grace === undefined) return false;

    const { outages, lives, setBackAt } = this.history;
    const span = { from: from - AFTERMATH_MS, to: grace.to };
    const isTroubled = [...life.troubles, ...outages.filter((outage) => outage.from !== from)].some((trouble) =>
      overlaps(trouble, span),
    );
    // A process that has never reached the former server cannot tell that this is a new one.
    const hasNewcomer = lives.some((other) => from - this.commandsMs <= other.from && other.from <= grace.from);
    return !isTroubled && !hasNewcomer && life.from < to && grace.to < Math.min(life.endedAt, setBackAt);
  }

  /** Like `losesLocks()`, but ignores the restarts after which this process could reclaim its locks. */
  losesLocksOf(life: Life, from: number, to: number): boolean {
    const { dataLosses, restarts } = this.history;
    const isReclaimed = (at: number): boolean =>
      restarts.some((restart) => restart.from <= at && at < restart.to && this.couldReclaim(life, restart));
    return dataLosses.some((at) => from <= at && at <= to && !isReclaimed(at));
  }

  /** Like `losesData()`, but also true if a write in this span is based on a read from before a loss or deletion. */
  forgets(from: number, to: number): boolean {
    return this.#reaches(from, to, (...span) => this.losesData(...span));
  }

  /** Like `forgets()`, but ignores deleted records: removing a job must never make one of its ticks run again. */
  forgetsTicks(from: number, to: number): boolean {
    return this.#reaches(from, to, (...span) => this.losesLocks(...span));
  }

  #reaches(from: number, to: number, hasLoss: (from: number, to: number) => boolean): boolean {
    const writes = this.history.writes.filter(({ at }) => from < at && at < to);
    return hasLoss(from, to) || writes.some((write) => hasLoss(this.earliestReadFor(write), write.at));
  }

  /**
   * The earliest time at which the writer may have read the record that this write is based on. Normally the read comes
   * just before the write, but a frozen process or a delayed command can separate them.
   */
  earliestReadFor({ life, at }: Write): number {
    const lately = { from: at - this.commandsMs, to: at };
    const beginOf = (spans: readonly Span[]): number =>
      Math.min(at, ...spans.filter((span) => overlaps(span, lately)).map(({ from }) => from));

    const { outages, serverOutages } = this.history;
    const pausedAt = beginOf([...life.troubles.filter(({ isPause }) => isPause), ...outages, ...serverOutages]);
    return Math.min(pausedAt, Math.max(beginOf(life.troubles), at - COMMAND_TIMEOUT_MS)) - this.commandsMs;
  }

  /** True if nobody held the job lock during the span. Ignores very short holds, which only read the record. */
  isLockFree(span: Span): boolean {
    return !this.history.holds.some((hold) => hold.to - hold.from > 2 * this.commandsMs && overlaps(hold, span));
  }

  hasMajority({ servers }: Write): boolean {
    return servers.size > this.plan.servers / 2;
  }

  /** The time at which a majority of servers had the write. That can be much later if the writer was cut off. */
  majorityAt({ servers }: Write): number {
    return [...servers.values()][Math.floor(this.plan.servers / 2)] ?? Infinity;
  }

  /** True if, during the span, a reader could have seen a write that had reached only a minority of the quorum. */
  hasMinorityWrite(span: Span, except?: Write): boolean {
    const { writes } = this.history;

    return writes.some((write) => {
      const majorityAt = this.majorityAt(write);
      if (write === except || majorityAt <= write.at + COMMAND_TIMEOUT_MS) return false;

      const replacement = writes.find((later) => later.version > write.version && this.hasMajority(later));
      return overlaps(
        { from: write.at, to: Math.max(write.at, Math.min(majorityAt, replacement?.at ?? Infinity)) },
        span,
      );
    });
  }

  // Clocks

  hasWrongClock({ skew }: Life, at: number): boolean {
    return Math.abs(skew) > this.tolerance || at >= this.history.setBackAt;
  }

  /** Whether a replica whose clock is too far ahead moved the watermark to or past this tick before it was due. */
  isPassedEarly(due: number): boolean {
    return this.history.writes.some(
      ({ at, life, watermark = -Infinity }) =>
        life.skew > this.tolerance && watermark >= due && at < due + this.tolerance,
    );
  }

  // Ticks and runs

  /** The span from when the fastest clock reaches the tick until the watermark is past it and no call can run it. */
  timeOf(due: number): Span {
    const { writes, runs } = this.history;
    // After a data loss, an older record may come back, and the watermark passes the tick again. Use the last time.
    const laterWrites = writes.slice(writes.findLastIndex(({ watermark = Infinity }) => watermark <= due) + 1);
    const passedAt = laterWrites.find(({ watermark = -Infinity }) => watermark > due)?.at ?? Infinity;

    const lastEnd = Math.max(...runs.filter((run) => run.due === due).map(({ to }) => to));
    const lastCall = Math.max(...this.history.calls.filter((call) => call.due === due).map(({ at }) => at));
    return {
      from: due - this.maxSkew,
      to: Math.max(passedAt, lastEnd, lastCall, due + this.maxSkew) + this.commandsMs,
    };
  }

  /** The first restart after which the default `catchUp` cannot trust the record about this tick, up to `time`. */
  restartSince(due: number, time: number): Restart | undefined {
    // Redis reports its uptime in whole seconds.
    const isAfterTick = ({ to }: Restart): boolean => to + 1_000 + this.maxSkew + this.commandsMs > due;
    const restarts = hasDefaultCatchUp(this.plan) ? this.history.restarts : [];
    return restarts.find((restart) => isAfterTick(restart) && restart.from <= time);
  }

  /** The call with which this replica's scheduler fired for the tick, if that was at most two seconds late. */
  callOnTime(due: number, life: Life): Call | undefined {
    return this.history.calls.find(
      (call) => call.life === life && call.due === due && call.at + life.skew <= due + 2_000,
    );
  }

  runsOf(due: number): Run[] {
    return this.history.runs.filter((run) => run.due === due);
  }

  /** The starts of this tick that were recorded in Redis, but after which the job's method was never called. */
  startsWithoutRun(due: number): Start[] {
    const { starts, runs } = this.history;
    return starts.filter(
      (start) => !start.isOfRunNow && start.run.due === due && !runs.some((run) => run.start === start),
    );
  }

  /** True if the tick was reported as missed by a replica that has a longer interval than `life`. */
  isMissedUnderLongerPeriod(due: number | undefined, life: Life): boolean {
    const misses = this.history.reports.filter((report) => report.outcome === 'missed' && report.due === due);
    return this.plan.scheduler === 'interval' && misses.some((miss) => miss.life.period > life.period);
  }

  /** The first write that records this run as ended. */
  endOf({ run }: Start): Write | undefined {
    return this.history.writes.find((write) => isSameRun(run, write.run) && write.run?.state !== 'running');
  }

  /** The time at which an operator force-released this run's lock, if that happened. */
  forcedAt({ start }: Run): number | undefined {
    return (
      start &&
      this.history.holds.find(({ value, forcedAt }) => forcedAt !== undefined && value.includes(start.run.owner))
        ?.forcedAt
    );
  }

  /** The time at which the run acquired the job lock. */
  lockedAt({ start, from }: Run): number {
    return this.history.holds.find(({ value }) => start && value.includes(start.run.owner))?.from ?? from - REACTION_MS;
  }

  /** True if a data loss or a forced release removed the run's lock by this time. An expired lease does not count. */
  isLockRemoved(run: Run, before: number): boolean {
    return this.losesLocksOf(run.life, this.lockedAt(run), before) || (this.forcedAt(run) ?? Infinity) <= before;
  }

  /** True if another replica recorded this run's end, and may have lost the job lock without noticing it yet. */
  isClosedByFormerHolder(run: Run): boolean {
    const end = run.start && this.endOf(run.start);
    if (end === undefined || end.life === run.life) return false;

    const from = end.at - longestTtlOf(this.plan.options) - this.commandsMs;
    const to = this.lockedAt(run);
    const isForced = this.history.holds.some(({ forcedAt = Infinity }) => from <= forcedAt && forcedAt <= to);
    return isForced || this.losesLocksOf(end.life, from, to);
  }

  /**
   * True if competing claims may have split the quorum for this tick: a replica reported the tick as missed in an
   * outage while a single server, or one of the competing replicas, was not responding.
   */
  hasSplitClaim(due: number): boolean {
    const { reports, serverOutages, calls } = this.history;
    const rivals = calls.filter((call) => call.due === due);
    const deadRivals = rivals.filter(
      ({ life, at }) => life.hasShutDown !== true && life.endedAt <= at + this.commandsMs,
    );
    const deaths = deadRivals.map(({ life }) => ({ from: life.endedAt, to: Infinity }));
    const silences = [...serverOutages, ...deaths, ...rivals.flatMap(({ life }) => life.troubles)];

    const failures = reports.filter((report) => report.due === due && report.reason === 'backend');
    const spans = failures.map(({ at }) => ({ from: due - this.maxSkew, to: at }));
    const isSilent = silences.some((silence) => spans.some((span) => overlaps(silence, span)));
    return this.plan.servers > 1 && rivals.length > 1 && isSilent;
  }
}

export function isCutOffByShutdown({ lost, end, hasEndedInShutdown = false }: Run): boolean {
  return lost === undefined ? end === 'failed' && hasEndedInShutdown : lost.reason === 'shutdown';
}

export const describeRun = ({ due, life, from }: Run): string =>
  `the run of ${due ?? 'a manual call'} on ${life.name} at ${from.toFixed(0)}`;
