import type { Violation } from '../../watchers/watched.js';
import { meets, type History, type Life, type Run, type Span, type Start, type Write } from '../history.js';
import { isSameRun } from '../job-servers.js';
import { spreadOf, toleranceOf, ttlOf, type Plan } from '../plan.js';
import type { Limit } from './limits.js';

export interface JobViolation extends Violation {
  /** The same for violations that probably have one cause. `what` begins with it. */
  readonly kind: string;
}

/** For each sentence of the manual that could allow a violation: whether it applies. */
export type Excuses = Partial<Record<Limit, boolean>>;

/** How long a replica may need to reconnect, to wake from its longest retry delay, and to start a run. */
export const REACTION_MS = 6_000;

const COMMAND_TIMEOUT_MS = 2_000;

/** How long a command that was sent before a trouble may still fail after it. */
export const AFTERMATH_MS = COMMAND_TIMEOUT_MS + 200;

/** The questions that several invariants ask about a history, and the violations that they have found. */
export class Inquiry {
  readonly violations: JobViolation[] = [];
  readonly spread: number;
  readonly tolerance: number;
  readonly catchUp: number;
  readonly repeats: boolean;
  /** How long a few commands in a row take. */
  readonly commandsMs: number;

  constructor(
    readonly plan: Plan,
    readonly history: History,
  ) {
    this.spread = spreadOf(plan);
    this.tolerance = toleranceOf(plan.options);
    this.catchUp = plan.options.catchUp ?? 0;
    this.repeats = plan.options.onInterrupted === 'repeat';
    this.commandsMs = 10 * plan.latency;
  }

  /** A promise is broken. That is a violation unless one of the excuses applies. */
  report(invariant: Violation['invariant'], kind: string, detail: string, excuses: Excuses = {}): void {
    if (!Object.values(excuses).includes(true)) this.violations.push({ invariant, kind, what: `${kind} (${detail})` });
  }

  // Processes and Redis

  /**
   * Whether the process was there and had no trouble, and Redis was available. A process that shuts down still works.
   */
  works(life: Life, { from, to }: Span): boolean {
    const span = { from: from - AFTERMATH_MS, to };
    const isTroubled = [...life.troubles, ...this.history.outages].some((trouble) => meets(trouble, span));
    return life.from <= from && to <= life.endedAt && !isTroubled;
  }

  /** Whether the process was able to update the record at that time. */
  couldWrite(life: Life, at: number): boolean {
    const to = life.hasShutDown === true ? Math.min(at + this.commandsMs, life.endedAt) : at + this.commandsMs;
    return this.works(life, { from: at, to });
  }

  /** Also if the record is removed. Only the ticks that have started are known afterwards. */
  losesData(from: number, to: number): boolean {
    return this.losesLocks(from, to) || this.history.deletions.some((at) => from <= at && at <= to);
  }

  /** Whether a server has missed a deletion before this time, and no run has started on it since. */
  hasUndeletedRecord(time: number): boolean {
    const { serverOutages, deletions, starts } = this.history;
    const missed = serverOutages.filter(({ from, to }) => deletions.some((at) => from <= at && at <= to));
    return missed.some(({ to }) => to <= time && !starts.some(({ at }) => to < at && at < time));
  }

  losesLocks(from: number, to: number): boolean {
    return this.history.dataLosses.some((at) => from <= at && at <= to);
  }

  /** Whether Redis loses its data in this time, or a record that was read before a loss is written back. */
  forgets(from: number, to: number): boolean {
    return this.#reaches(from, to, (...span) => this.losesData(...span));
  }

  /**
   * As `forgets()`, but a removal does not count: "A tick that has begun does not begin again because its job was
   * removed."
   */
  forgetsTicks(from: number, to: number): boolean {
    return this.#reaches(from, to, (...span) => this.losesLocks(...span));
  }

  #reaches(from: number, to: number, hasLoss: (from: number, to: number) => boolean): boolean {
    const writes = this.history.writes.filter(({ at }) => from < at && at < to);
    return hasLoss(from, to) || writes.some((write) => hasLoss(this.earliestReadFor(write), write.at));
  }

  /**
   * A write follows its read at once. But the process may be paused in between, and a command may be under way for a
   * while.
   */
  earliestReadFor({ life, at }: Write): number {
    const lately = { from: at - this.commandsMs, to: at };
    const beginOf = (spans: readonly Span[]): number =>
      Math.min(at, ...spans.filter((span) => meets(span, lately)).map(({ from }) => from));

    const { outages, serverOutages } = this.history;
    const pausedAt = beginOf([...life.troubles.filter(({ isPause }) => isPause), ...outages, ...serverOutages]);
    return Math.min(pausedAt, Math.max(beginOf(life.troubles), at - COMMAND_TIMEOUT_MS)) - this.commandsMs;
  }

  /** Holders that only read the record do not count. */
  isLockFree(span: Span): boolean {
    return !this.history.holds.some((hold) => hold.to - hold.from > 2 * this.commandsMs && meets(hold, span));
  }

  hasMajority({ servers }: Write): boolean {
    return servers.size > this.plan.servers / 2;
  }

  /** When a majority had the write. A writer that was cut off may complete it much later. */
  majorityAt({ servers }: Write): number {
    return [...servers.values()][Math.floor(this.plan.servers / 2)] ?? Infinity;
  }

  /** Whether a write that has only reached a minority of a quorum could be read in this time. */
  hasMinorityWrite(span: Span, except?: Write): boolean {
    const { writes } = this.history;

    return writes.some((write) => {
      const majorityAt = this.majorityAt(write);
      if (write === except || majorityAt <= write.at + COMMAND_TIMEOUT_MS) return false;

      const replacement = writes.find((later) => later.version > write.version && this.hasMajority(later));
      return meets({ from: write.at, to: Math.max(write.at, Math.min(majorityAt, replacement?.at ?? Infinity)) }, span);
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

  /** From when the fastest clock reaches the tick, until the record has moved on and no call can run it any more. */
  timeOf(due: number): Span {
    const { writes, runs } = this.history;
    // After a loss of data, an older record may come back. Its watermark then passes the tick a second time.
    const laterWrites = writes.slice(writes.findLastIndex(({ watermark = Infinity }) => watermark <= due) + 1);
    const passedAt = laterWrites.find(({ watermark = -Infinity }) => watermark > due)?.at ?? Infinity;

    const lastEnd = Math.max(...runs.filter((run) => run.due === due).map(({ to }) => to));
    const lastCall = Math.max(...this.history.calls.filter((call) => call.due === due).map(({ at }) => at));
    return { from: due - this.spread, to: Math.max(passedAt, lastEnd, lastCall, due + this.spread) + this.commandsMs };
  }

  runsOf(due: number): Run[] {
    return this.history.runs.filter((run) => run.due === due);
  }

  /** The starts of the tick that are in the record, although the method was never called for them. */
  startsWithoutRun(due: number): Start[] {
    const { starts, runs } = this.history;
    return starts.filter(
      (start) => !start.isOfRunNow && start.run.due === due && !runs.some((run) => run.start === start),
    );
  }

  /** Whether a replica whose interval is longer than that of `life` has reported the tick as missed. */
  isMissedUnderLongerPeriod(due: number | undefined, life: Life): boolean {
    const misses = this.history.reports.filter((report) => report.outcome === 'missed' && report.due === due);
    return this.plan.scheduler === 'interval' && misses.some((miss) => miss.life.period > life.period);
  }

  /** The first write that has an end of this run. */
  endOf({ run }: Start): Write | undefined {
    return this.history.writes.find((write) => isSameRun(run, write.run) && write.run?.state !== 'running');
  }

  /** When an operator removed the lock of this run. */
  forcedAt({ start }: Run): number | undefined {
    return (
      start &&
      this.history.holds.find(({ value, forcedAt }) => forcedAt !== undefined && value.includes(start.run.owner))
        ?.forcedAt
    );
  }

  /** When the run got its lock. */
  lockedAt({ start, from }: Run): number {
    return this.history.holds.find(({ value }) => start && value.includes(start.run.owner))?.from ?? from - REACTION_MS;
  }

  /** Whether the lock of the run was taken away before this time, without the end of its lease. */
  isRobbed(run: Run, before: number): boolean {
    return this.losesLocks(this.lockedAt(run), before) || (this.forcedAt(run) ?? Infinity) <= before;
  }

  /** Whether the run was closed by another replica, whose own lock may have been taken away within its lease. */
  isClosedByFormerHolder(run: Run): boolean {
    const end = run.start && this.endOf(run.start);
    if (end === undefined || end.life === run.life) return false;

    const from = end.at - ttlOf(this.plan.options) - this.commandsMs;
    const to = this.lockedAt(run);
    const isForced = this.history.holds.some(({ forcedAt = Infinity }) => from <= forcedAt && forcedAt <= to);
    return isForced || this.losesLocks(from, to);
  }

  /**
   * Whether a replica has reported the tick as missed in an outage, although only a minority of a quorum or a rival did
   * not respond.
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
    const spans = failures.map(({ at }) => ({ from: due - this.spread, to: at }));
    const isSilent = silences.some((silence) => spans.some((span) => meets(silence, span)));
    return this.plan.servers > 1 && rivals.length > 1 && isSilent;
  }
}

export function isCutOffByShutdown({ lost, end, hasEndedInShutdown = false }: Run): boolean {
  return lost === undefined ? end === 'failed' && hasEndedInShutdown : lost.reason === 'shutdown';
}

export const describeRun = ({ due, life, from }: Run): string =>
  `the run of ${due ?? 'a manual call'} on ${life.name} at ${from.toFixed(0)}`;
