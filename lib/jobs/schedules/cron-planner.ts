import { findLastTick, LONGEST_GAP_MS, type ForwardTicks } from './last-tick.js';

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** A daylight saving time change only affects `cron`'s results from three hours before it to three hours after. */
const REACH_OF_CHANGE_MS = 3 * HOUR_MS;

/** The size limit of each planner's caches. It covers six hours of a pattern that fires every minute. */
const MAX_REPLIES = 512;

/** The size limit of the planner cache, for apps that keep generating new cron patterns at runtime. */
const MAX_PLANNERS = 1_000;

/** A time zone of Luxon, the date library of `cron`. */
interface Zone {
  /** Minutes ahead of UTC. */
  offset(time: number): number;
}

/**
 * The public members of `CronTime` in `cron` 3.1 to 4.4. Most are optional, because our `CronJobLike` type only
 * requires `getNextDateFrom`.
 */
export interface CronTime {
  /** The pattern, or a Luxon `DateTime` if `realDate` is set. */
  readonly source?: unknown;
  readonly realDate?: boolean;
  readonly timeZone?: string;
  readonly utcOffset?: number;
  /** Returns the next fire time. It is only called to find out which time zone `cron` uses. */
  sendAt?(): { readonly zone: Zone };
  /** The six fields of the pattern, starting with the seconds. */
  toJSON?(): readonly string[];
  readonly getNextDateFrom: (start: Date, zone?: Zone | string) => { toMillis(): number };
}

/** Two consecutive fire times (epoch milliseconds) of a `CronJob` that is not restarted in between. */
export interface Step {
  readonly from: number;
  readonly to: number;
}

/**
 * Cached planners, by `cron` implementation and then by pattern and zone. An app may load several versions of `cron`,
 * which calculate different fire times, so the `getNextDateFrom` function identifies the version.
 */
const planners = new WeakMap<CronTime['getNextDateFrom'], Map<string, CronPlanner>>();

/**
 * Asks `cron` when a job would first fire if it were started at a given time. Around a daylight saving time change, the
 * answers for different start times may contradict each other. `CronSchedule` resolves those conflicts.
 *
 * Performance: one answer can take several milliseconds. So answers are cached, and jobs with the same pattern and zone
 * share a planner.
 */
export class CronPlanner implements ForwardTicks {
  readonly resolution: number;
  readonly #time: CronTime;
  readonly #zone: Zone | undefined;
  readonly #replies = new Map<number, number>();
  /** Caches the results of `stepsAtChangeNear()`. The key is the number of days since 1970. */
  readonly #stepsAtChange = new Map<number, readonly Step[]>();

  static of(time: CronTime): CronPlanner {
    const { source, timeZone, utcOffset, getNextDateFrom } = time;
    if (typeof source !== 'string') return new CronPlanner(time);

    const byPattern = planners.getOrInsertComputed(getNextDateFrom, () => new Map<string, CronPlanner>());
    return remember(byPattern, MAX_PLANNERS, `${source}|${timeZone}|${utcOffset}`, () => new CronPlanner(time));
  }

  private constructor(time: CronTime) {
    this.#time = time;
    // Ask `cron` which zone it really uses, because the options can be ambiguous: `timeZone: ''` means UTC in cron 4.4,
    // but the system's zone in cron 3.
    this.#zone = time.sendAt?.().zone;
    this.resolution = time.toJSON?.()[0] === '0' ? MINUTE_MS : SECOND_MS;
  }

  nextAfter(time: number): number {
    // Only a custom implementation of `CronTime` has no zone. It may fire at any millisecond, so ask it directly,
    // without rounding `time` or caching the answer.
    if (this.#zone === undefined) return this.#ask(time, this.#time.timeZone);

    // Performance: `cron` searches second by second. For a pattern that only fires on full minutes, a search from
    // 12:00:59 finds the same time as a search from 12:00:03, but faster. So move `time` to second 59 of its minute.
    // For other patterns, round it down to a whole second.
    const start = time - (time % this.resolution) + this.resolution - SECOND_MS;
    return remember(this.#replies, MAX_REPLIES, start, () => this.#planAt(start));
  }

  /**
   * Returns the fire times on either side of a daylight saving time change, as `{ from, to }` pairs. A `cron` search
   * that starts between `from` and `to` may fail to find `to`.
   *
   * Only a change on or near the day of `time` counts. On other days, the array is empty.
   */
  stepsAtChangeNear(time: number): readonly Step[] {
    const day = Math.floor(time / DAY_MS);
    return remember(this.#stepsAtChange, MAX_REPLIES, day, () => this.#findStepsAtChange(day));
  }

  /**
   * Returns the next fire time that `cron` would calculate if the current time were `start`.
   *
   * When the clocks go back, a time such as 2:30 occurs twice, with two different UTC offsets. cron 4 picks the 2:30
   * with today's offset, so it answers differently in summer and in winter. This method corrects that, and picks the
   * 2:30 with the same offset as `start`.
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

    // `cron` can also be wrong in the hour before the clock change, so include the fire times around the start of that
    // hour. For example, Pacific/Chatham changes its clocks at 2:45, and a cron 3 search from 1:45 already overlooks a
    // tick at 2:00.
    return [this.#stepAcross(change - HOUR_MS), this.#stepAcross(change)];
  }

  #stepAcross(time: number): Step {
    const from = findLastTick(this, time - LONGEST_GAP_MS, time - 1) ?? time - LONGEST_GAP_MS;
    return { from, to: this.nextAfter(from) };
  }

  /**
   * Returns the time between `from` and `to` at which the zone's UTC offset changes, or `undefined` if it stays the
   * same. A binary search is enough, because no zone changes its clocks twice within two days.
   */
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

/** Returns the cached value for `key`, or calculates and caches it. A cache that has reached `limit` is cleared. */
function remember<K, V>(cache: Map<K, V>, limit: number, key: K, calculate: () => V): V {
  if (cache.has(key)) return cache.get(key) as V;

  const value = calculate();
  if (cache.size >= limit) cache.clear();
  cache.set(key, value);
  return value;
}
