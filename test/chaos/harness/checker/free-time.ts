import { GRACE_MS, gracesOf, REDIAL_MS } from './grace.js';
import type { History, Time, Want } from './history.js';
import { mayHoldTogether } from './sharing.js';
import { lengthWithin, subtract } from './spans.js';

/** How long clients may need to connect again after an outage. */
const RECOVERY_MS = 500;
/**
 * A waiting process may sleep this long although the lock is free. Pausing the process during that sleep does not delay
 * its next attempt, so such a pause is not subtracted from the time that the lock stayed free.
 */
const LONGEST_SLEEP_MS = 1_500;
/** If all callers of a process have a `wait` above this, the process may sleep for up to 25 s between attempts. */
const LONG_WAIT_MS = 60_000;

/** The longest time that a lock was free while a call waited that could have taken it. */
interface LongestFree {
  /** The duration. `NaN` if no lock was ever seen free while a call waited, which means that nothing was checked. */
  readonly ms: number;
  readonly from?: number;
  readonly to?: number;
  readonly want?: Want;
}

/**
 * Finds the longest time that a lock stayed free while a call waited. "Long waits" exceed a minute, as in `lead()`.
 *
 * The measurement restarts after each Redis outage, and after the grace period if the key's server has changed. It
 * leaves out times in which an attempt was due, but the process or the whole machine was paused.
 */
export function findLongestFree(
  history: Pick<History, 'wants' | 'looks' | 'outages' | 'changes' | 'lives' | 'pauses' | 'stalls'>,
  waits: 'short waits' | 'long waits',
): LongestFree {
  const { outages, pauses, stalls } = history;
  const silencesByWorker = new Map<string, readonly Time[]>();
  let longest: LongestFree = { ms: NaN };
  for (const [want, times] of findFreePlaces(history)) {
    const isLongWait = want.until > want.from + LONG_WAIT_MS;
    if (isLongWait !== (waits === 'long waits')) continue;

    const standstills = [...stalls, ...(pauses.get(want.worker) ?? [])];
    const silences =
      silencesByWorker.get(want.worker) ?? outages.map(({ from, to }): Time => [from, recoveredAt(to, standstills)]);
    silencesByWorker.set(want.worker, silences);
    const graces = gracesOf(want, history).map(({ from, reachableAt }): Time => [
      from,
      reachableAt + RECOVERY_MS + GRACE_MS,
    ]);

    for (const [from, to] of times) {
      for (const [begin, end] of to === from ? [[from, to] as const] : subtract(from, to, [...silences, ...graces])) {
        const ms = end - begin - lengthWithin(begin + LONGEST_SLEEP_MS, end, standstills);
        if (!(ms <= longest.ms)) longest = { ms, from: begin, to: end, want };
      }
    }
  }
  return longest;
}

/** When a process must have reconnected: `RECOVERY_MS` after the outage, plus any time that it was paused. */
function recoveredAt(outageEnd: number, standstills: readonly Time[]): number {
  let leftMs = RECOVERY_MS;
  for (const [begin, end] of subtract(outageEnd, Infinity, standstills)) {
    if (begin + leftMs <= end) return begin + leftMs;
    leftMs -= end - begin;
  }
  return Infinity;
}

/**
 * For each call that waited for a single key, returns the time spans in which the lock had room for it. Only the first
 * process in the queue is promised a permit, and the history does not say which process that is. So the lock only
 * counts as free if there is room for the first call of each waiting process.
 */
function findFreePlaces({ wants, looks }: Pick<History, 'wants' | 'looks'>): Map<Want, Time[]> {
  const free = new Map<Want, Time[]>();
  for (const [key, looksAtKey] of looks) {
    const calls = [...wants.values()].filter(({ keys }) => keys.includes(key));
    /** For each waiting call, the time since which the lock has had room for it. */
    let open = new Map<Want, number>();
    for (const { at, permits: holders } of looksAtKey) {
      const waiting = calls.filter(({ from, until, to }) => from < until && from <= at && at <= to);
      const hasRoom = ({ permits }: Want): boolean => mayHoldTogether([...(holders ?? []), permits]);
      const isFree = holders !== undefined && firstOfEach(waiting).every(hasRoom);
      const next = new Map<Want, number>();
      for (const call of isFree ? waiting.filter((one) => one.keys.length === 1 && hasRoom(one)) : []) {
        const since = open.get(call) ?? at;
        next.set(call, since);
        const times = free.get(call) ?? [];
        free.set(call, [...times.filter(([from]) => from !== since), [since, at]]);
      }
      open = next;
    }
  }
  return free;
}

/** Returns each process's oldest single-key call, and all calls that wait for several keys. */
function firstOfEach(waiting: readonly Want[]): Want[] {
  const first = new Map<string, Want>();
  for (const call of waiting.filter(({ keys }) => keys.length === 1))
    if (!((first.get(call.worker)?.from ?? Infinity) <= call.from)) first.set(call.worker, call);
  return [...first.values(), ...waiting.filter(({ keys }) => keys.length > 1)];
}

/** The torture test's `commandTimeout`. The default grows after slow replies, so waits would have no fixed limit. */
export const COMMAND_TIMEOUT_MS = 1_000;

/**
 * Finds the call that exceeded its own time limit the most, not counting grace periods and pauses of its process. With
 * `areTries`, it measures only calls that made a single attempt. Otherwise it measures only calls that waited.
 */
export function findLongestWait(
  history: Pick<History, 'wants' | 'pauses' | 'changes' | 'outages' | 'lives'>,
  areTries: boolean,
) {
  const { wants, pauses } = history;
  let longest: { readonly ms: number; readonly want?: Want } = { ms: 0 };
  for (const want of wants.values()) {
    const { worker, keys, from, until, to } = want;
    if ((from === until) !== areTries || to <= until) continue;

    const runningSince = (time: number): number => to - time - lengthWithin(time, to, pauses.get(worker) ?? []);
    // However short its `wait`, a caller gets one complete attempt, with a command for each key.
    const firstAttemptMs = areTries ? 0 : keys.length * COMMAND_TIMEOUT_MS;
    const ms =
      Math.min(runningSince(until), runningSince(from) - firstAttemptMs) - heldBackMs(want, gracesOf(want, history));
    if (ms > longest.ms) longest = { ms, want };
  }
  return longest;
}

/**
 * For how long grace periods may have delayed the call's reply. Each one begins when the first process reconnects. After
 * its end, the caller gets back as much of its `wait` as the period can have taken.
 */
function heldBackMs({ from: calledAt, until, to }: Want, graces: ReturnType<typeof gracesOf>): number {
  const regainedMs = Math.min(until - calledAt, GRACE_MS);
  return graces
    .map(({ from, reachableAt }) => lengthWithin(until, to, [[from, reachableAt + REDIAL_MS + GRACE_MS + regainedMs]]))
    .reduce((sum, ms) => sum + Math.min(ms, GRACE_MS + regainedMs), 0);
}
