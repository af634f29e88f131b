import { findLastTick, LONGEST_GAP_MS, type ForwardTicks } from './last-tick.js';

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** A clock change affects the replies of `cron` for less than this time, before and after it. */
const REACH_OF_CHANGE_MS = 3 * HOUR_MS;

/** Bounds the memory of a planner. It is enough for six hours of a pattern with a tick in each minute. */
const MAX_REPLIES = 512;

/** Bounds the memory of an app that makes up patterns while it runs. */
const MAX_PLANNERS = 1_000;

/** A time zone of Luxon, the date library of `cron`. */
interface Zone {
  /** Minutes ahead of UTC. */
  offset(time: number): number;
}

/** The public members of `CronTime`, in versions 3.1 to 4.4 of `cron`. `CronJobLike` only promises the last one. */
export interface CronTime {
  /** The pattern, or a Luxon `DateTime` if `realDate` is set. */
  readonly source?: unknown;
  readonly realDate?: boolean;
  readonly timeZone?: string;
  readonly utcOffset?: number;
  /** The next firing from now. */
  sendAt?(): { readonly zone: Zone };
  /** The six fields of the pattern, starting with the seconds. */
  toJSON?(): readonly string[];
  readonly getNextDateFrom: (start: Date, zone?: Zone | string) => { toMillis(): number };
}

/** Two consecutive firings of a running job. */
export interface Step {
  readonly from: number;
  readonly to: number;
}

/** The versions of `cron` plan differently, so each implementation has planners of its own. */
const planners = new WeakMap<CronTime['getNextDateFrom'], Map<string, CronPlanner>>();

/**
 * Asks `cron` which firing it plans for a job that starts at a given time. Around a clock change, the replies for
 * different times may contradict each other. `CronSchedule` resolves that.
 *
 * Performance: a reply takes up to several milliseconds. So replies are kept, and equal patterns share a planner.
 */
export class CronPlanner implements ForwardTicks {
  readonly resolution: number;
  readonly #time: CronTime;
  readonly #zone: Zone | undefined;
  readonly #replies = new Map<number, number>();
  /** By the number of the day since 1970. */
  readonly #stepsAtChange = new Map<number, readonly Step[]>();

  static of(time: CronTime): CronPlanner {
    const { source, timeZone, utcOffset, getNextDateFrom } = time;
    if (typeof source !== 'string') return new CronPlanner(time);

    const byPattern = planners.get(getNextDateFrom) ?? new Map<string, CronPlanner>();
    planners.set(getNextDateFrom, byPattern);
    return remember(byPattern, MAX_PLANNERS, `${source}|${timeZone}|${utcOffset}`, () => new CronPlanner(time));
  }

  private constructor(time: CronTime) {
    this.#time = time;
    // The options do not always name the zone: `timeZone: ''` is UTC in cron 4.4, and the system's zone in cron 3.
    this.#zone = time.sendAt?.().zone;
    this.resolution = time.toJSON?.()[0] === '0' ? MINUTE_MS : SECOND_MS;
  }

  nextAfter(time: number): number {
    // Without a zone, this is an imitation of `CronTime`, whose ticks may be at any millisecond.
    if (this.#zone === undefined) return this.#ask(time, this.#time.timeZone);

    // Performance: `cron` tries one second after another, so it starts at the last one that has the same reply.
    const start = time - (time % this.resolution) + this.resolution - SECOND_MS;
    return remember(this.#replies, MAX_REPLIES, start, () => this.#planAt(start));
  }

  /** The steps within which the replies may contradict each other. Empty unless the clocks change around that day. */
  stepsAtChangeNear(time: number): readonly Step[] {
    const day = Math.floor(time / DAY_MS);
    return remember(this.#stepsAtChange, MAX_REPLIES, day, () => this.#findStepsAtChange(day));
  }

  /**
   * Of a time of day that occurs twice, cron 4 picks the one with the zone's present offset. For a running job, the
   * present is `start`. This gives that job's reply in any season.
   */
  #planAt(start: number): number {
    const next = this.#ask(start, this.#zone);
    const offset = this.#offsetAt(start);

    if (next <= start) {
      const secondTime = next + this.#offsetAt(next) - offset;
      return secondTime > start ? secondTime : this.#planAt(start + MINUTE_MS);
    }

    const clocksGoBack = this.#offsetAt(next + REACH_OF_CHANGE_MS) < offset;
    if (!clocksGoBack) return next;

    const firstTime = this.#ask(start, fixedZone(offset));
    return this.#offsetAt(firstTime) === offset ? firstTime : next;
  }

  #ask(start: number, zone: Zone | string | undefined): number {
    return this.#time.getNextDateFrom(new Date(start), zone).toMillis();
  }

  #findStepsAtChange(day: number): readonly Step[] {
    const change = this.#findClockChange(day * DAY_MS - REACH_OF_CHANGE_MS, (day + 1) * DAY_MS + REACH_OF_CHANGE_MS);
    if (change === undefined) return [];

    // Chatham changes its clocks at 2:45. There, cron 3 already overlooks a tick at 2:00 if it searches from 1:45.
    return [this.#stepAcross(change - HOUR_MS), this.#stepAcross(change)];
  }

  #stepAcross(time: number): Step {
    const from = findLastTick(this, time - LONGEST_GAP_MS, time - 1) ?? time - LONGEST_GAP_MS;
    return { from, to: this.nextAfter(from) };
  }

  /** The first moment with a new offset. No zone changes its clocks twice within two days. */
  #findClockChange(from: number, to: number): number | undefined {
    const oldOffset = this.#offsetAt(from);
    if (this.#offsetAt(to) === oldOffset) return undefined;

    let before = from;
    let after = to;
    while (after - before > 1) {
      const middle = Math.floor((before + after) / 2);
      if (this.#offsetAt(middle) === oldOffset) before = middle;
      else after = middle;
    }
    return after;
  }

  #offsetAt(time: number): number {
    return (this.#zone?.offset(time) ?? 0) * MINUTE_MS;
  }
}

function fixedZone(offsetMs: number): string {
  const minutes = Math.abs(offsetMs) / MINUTE_MS;
  return `UTC${offsetMs < 0 ? '-' : '+'}${Math.floor(minutes / 60)}:${String(minutes % 60).padStart(2, '0')}`;
}

/** Calculates the value of a key only once. A full cache starts over. */
function remember<K, V>(cache: Map<K, V>, limit: number, key: K, calculate: () => V): V {
  if (cache.has(key)) return cache.get(key) as V;

  const value = calculate();
  if (cache.size >= limit) cache.clear();
  cache.set(key, value);
  return value;
}
