import type { EngineContext } from '../context/engine-context.interface.js';
import { steadyNow } from '../time/clock.js';
import type { WaitRequest } from './wait-request.js';

/** A caller that gives up sooner did not mean to wait for a holder, as with `wait: 0` against a double click. */
const MIN_WAIT_MS = 1_000;

/** Fewer callers may be one impatient user of a long import. */
export const STUCK_CALLERS = 5;

/** The default `ttl`. The lock of a process that has died is free by then, and needs no operator. */
const WARN_AFTER_MS = 30_000;

/** A key is forgotten this long after its last caller gave up. The log gets at most `MAX_WARNINGS` in this time. */
const RECENT_MS = 600_000;
const MAX_WARNINGS = 3;

const MAX_KEYS = 1_000;

/** The callers that have given up on a key since this process last acquired it. */
interface Streak {
  callers: number;
  /** When the first of them began to wait. */
  readonly since: number;
  isLogged: boolean;
}

/** Times are by `steadyNow()`. */
interface KeyRecord {
  /** When the last `STUCK_CALLERS` callers gave up, the latest first. */
  times: [number, ...number[]];
  /** Whether the latest one may only have run into a limit that the app has built with `minHold`. */
  mayBeLimit: boolean;
  streak: Streak | undefined;
}

/** A key on which a caller of this process has given up within the last ten minutes. */
export interface RefusedKey extends Readonly<Pick<KeyRecord, 'mayBeLimit'>> {
  readonly key: string;
  /** How many milliseconds ago the last `STUCK_CALLERS` callers gave up, the latest first. */
  readonly agoMs: readonly number[];
  /** For how many milliseconds no caller of this process has got the key, as far as it has tried. */
  readonly refusedMs: number;
}

/**
 * Counts the callers of this process that waited for a held lock and gave up. That is the only sign of a stuck lock,
 * whose holder keeps renewing it. The class warns in the log, and the dashboard reads `recent()`.
 *
 * It sends no command and has no timer, so it cannot tell a holder that hangs from a slow one.
 */
export class GiveUps {
  #records = new Map<string, KeyRecord>();
  #warnedAt: number[] = [];

  constructor(private readonly context: Pick<EngineContext, 'clock' | 'log'>) {}

  /**
   * The caller's `wait` has elapsed, or its signal has aborted, while the key was held.
   *
   * @param isHeldLocally - whether this process holds the key. If not, it may be that only `minHold` keeps it.
   */
  onGaveUp(request: WaitRequest, isHeldLocally: boolean): void {
    const now = steadyNow(this.context.clock);
    if (!hasReallyWaited(request, now)) return;

    const { key, options, requestedAt } = request;
    const known = this.#records.get(key);
    const earlier = known !== undefined && isRecent(known, now) ? known : undefined;
    if (known === undefined && this.#records.size >= MAX_KEYS) this.#makeRoom(now);

    const mayBeLimit = !isHeldLocally && (options.minHold ?? 0) >= options.wait;
    const streak = earlier?.streak ?? { callers: 0, since: requestedAt, isLogged: false };
    streak.callers += 1;
    this.#records.set(key, { times: [now, ...(earlier?.times.slice(0, STUCK_CALLERS - 1) ?? [])], mayBeLimit, streak });

    const mayBeStuck = !mayBeLimit && streak.callers >= STUCK_CALLERS && now - streak.since > WARN_AFTER_MS;
    if (mayBeStuck && !streak.isLogged) streak.isLogged = this.#tryWarn(key, streak, now);
  }

  onAcquired(key: string): void {
    // Performance: in most processes, no caller has ever given up.
    if (this.#records.size === 0) return;

    const record = this.#records.get(key);
    if (record !== undefined) record.streak = undefined;
  }

  /** The key on which a caller gave up last comes first. */
  recent(): RefusedKey[] {
    const now = steadyNow(this.context.clock);

    return this.#recentRecords(now)
      .sort(([, one], [, other]) => other.times[0] - one.times[0])
      .map(([key, { times, mayBeLimit, streak }]) => ({
        key,
        mayBeLimit,
        agoMs: times.map((time) => now - time),
        refusedMs: now - (streak?.since ?? now),
      }));
  }

  #recentRecords(now: number): [string, KeyRecord][] {
    return [...this.#records].filter(([, record]) => isRecent(record, now));
  }

  /**
   * Keeps the half of the keys with the longest streaks, and among equals those that came first. If the oldest keys
   * were dropped instead, thousands of stuck keys would push each other out before any had enough callers.
   */
  #makeRoom(now: number): void {
    const callersOf = ({ streak }: KeyRecord): number => streak?.callers ?? 0;
    const ranked = this.#recentRecords(now).sort(([, one], [, other]) => callersOf(other) - callersOf(one));
    this.#records = new Map(ranked.slice(0, MAX_KEYS / 2));
  }

  #tryWarn(key: string, { callers, since }: Streak, now: number): boolean {
    this.#warnedAt = this.#warnedAt.filter((time) => now - time < RECENT_MS);
    if (this.#warnedAt.length >= MAX_WARNINGS) return false;

    this.#warnedAt.push(now);
    this.context.log.mayBeStuck({
      key,
      callers,
      ms: now - since,
      isLastForNow: this.#warnedAt.length === MAX_WARNINGS,
    });
    return true;
  }
}

/** A caller without a time limit, such as the standby of a leader, does not give up: it is stopped. */
function hasReallyWaited({ options, requestedAt, triesOnce }: WaitRequest, now: number): boolean {
  if (triesOnce === true || options.expectsRefusal === true || options.wait === Infinity) return false;
  return Math.min(options.wait, Math.round(now - requestedAt)) >= MIN_WAIT_MS;
}

function isRecent({ times }: KeyRecord, now: number): boolean {
  return now - times[0] < RECENT_MS;
}
