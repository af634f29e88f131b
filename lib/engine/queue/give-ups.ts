import type { EngineContext } from '../context/engine-context.interface.js';
import type { StuckLock } from '../context/lock-log.interface.js';
import { steadyNow } from '../time/clock.js';
import type { WaitRequest } from './wait-request.js';

/** Giving up sooner than this is no sign of a stuck lock. Such callers expect refusals, as after a double click. */
const MIN_WAIT_MS = 1_000;

/** How many callers must give up before a key counts as stuck. Fewer could be one user retrying during a long task. */
export const STUCK_CALLERS = 5;

/** Only warn after callers have failed for this long. With the default `ttl`, a dead process's lock expires by then. */
export const WARN_AFTER_MS = 30_000;

/** A key is forgotten this long after its last caller gave up. The log gets at most `MAX_WARNINGS` in this time. */
const RECENT_MS = 600_000;
const MAX_WARNINGS = 3;

const MAX_KEYS = 1_000;

/** The callers that have given up on a key since this process last acquired it. */
interface Streak {
  callers: number;
  /** When the first of these callers began to wait, by `steadyNow()`. */
  readonly since: number;
  isLogged: boolean;
}

/** The recent history of callers that gave up on one key. All times are by `steadyNow()`. */
interface KeyRecord {
  /** When the last `STUCK_CALLERS` callers gave up, the latest first. */
  times: [number, ...number[]];
  /** True if the last caller may just have hit a rate limit that the app built with `minHold`, not a stuck lock. */
  mayBeLimit: boolean;
  streak: Streak | undefined;
}

/** A key on which a caller of this process has given up within the last ten minutes. */
export interface RefusedKey extends Readonly<Pick<KeyRecord, 'mayBeLimit'>> {
  readonly key: string;
  /** How many milliseconds ago the last `STUCK_CALLERS` callers gave up, the latest first. */
  readonly agoMs: readonly number[];
  /** For how many ms this process's callers have been failing to get the key. 0 if one has acquired it since. */
  readonly refusedMs: number;
}

/**
 * Counts the callers of this process that waited for a held lock and gave up. That is a sign of a stuck lock, whose
 * holder keeps renewing it. The other sign is in backlogs.ts. The class warns in the log, and the dashboard reads `recent()`.
 *
 * It sends no command and has no timer, so it cannot tell a holder that hangs from a slow one.
 */
export class GiveUps {
  #records = new Map<string, KeyRecord>();
  #warnedAt: number[] = [];

  constructor(private readonly context: Pick<EngineContext, 'clock' | 'log'>) {}

  /**
   * Records a caller whose `wait` ran out, or whose signal aborted, while the key was held.
   *
   * @param isHeldLocally - whether this process holds the key. If not, the key may be taken only because of `minHold`.
   */
  onGaveUp(request: WaitRequest, isHeldLocally: boolean): void {
    const now = steadyNow(this.context.clock);
    if (!hintsAtStuckLock(request, now)) return;

    const { key, options, requestedAt } = request;
    const known = this.#records.get(key);
    const earlier = known !== undefined && isRecent(known, now) ? known : undefined;
    if (known === undefined && this.#records.size >= MAX_KEYS) this.#makeRoom(now);

    const mayBeLimit = !isHeldLocally && (options.minHold ?? 0) >= options.wait;
    const streak = earlier?.streak ?? { callers: 0, since: requestedAt, isLogged: false };
    streak.callers += 1;
    this.#records.set(key, { times: [now, ...(earlier?.times.slice(0, STUCK_CALLERS - 1) ?? [])], mayBeLimit, streak });

    const mayBeStuck = !mayBeLimit && streak.callers >= STUCK_CALLERS && now - streak.since > WARN_AFTER_MS;
    if (mayBeStuck && !streak.isLogged) {
      streak.isLogged = this.tryWarn({ key, callers: streak.callers, ms: now - streak.since });
    }
  }

  onAcquired(key: string): void {
    // Performance: skip the lookup, because in most processes no caller has ever given up.
    if (this.#records.size === 0) return;

    const record = this.#records.get(key);
    if (record !== undefined) record.streak = undefined;
  }

  /** Returns the keys on which callers have recently given up, most recent first. */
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
   * Shrinks the records to half of `MAX_KEYS`, keeping the keys with the most give-ups in a row (if equal, the older).
   * If the oldest were dropped instead, thousands of stuck keys would evict each other before any caused a warning.
   */
  #makeRoom(now: number): void {
    const callersOf = ({ streak }: KeyRecord): number => streak?.callers ?? 0;
    const ranked = this.#recentRecords(now).sort(([, one], [, other]) => callersOf(other) - callersOf(one));
    this.#records = new Map(ranked.slice(0, MAX_KEYS / 2));
  }

  /** Logs that a lock may be stuck, unless the log has had too many such lines lately. */
  tryWarn(lock: Omit<StuckLock, 'isLastForNow'>): boolean {
    const now = steadyNow(this.context.clock);
    this.#warnedAt = this.#warnedAt.filter((time) => now - time < RECENT_MS);
    if (this.#warnedAt.length >= MAX_WARNINGS) return false;

    this.#warnedAt.push(now);
    this.context.log.mayBeStuck({
      ...lock,
      isLastForNow: this.#warnedAt.length === MAX_WARNINGS,
    });
    return true;
  }
}

/** Whether giving up suggests a stuck lock. Callers without a time limit, like standby leaders, are merely stopped. */
function hintsAtStuckLock({ options, requestedAt, triesOnce }: WaitRequest, now: number): boolean {
  if (triesOnce === true || options.expectsRefusal === true || options.wait === Infinity) return false;
  return Math.min(options.wait, Math.round(now - requestedAt)) >= MIN_WAIT_MS;
}

function isRecent({ times }: KeyRecord, now: number): boolean {
  return now - times[0] < RECENT_MS;
}
