import { GRACE_MS } from '../../harness/checker/grace.js';

/** The measurements of a run, as `summarize()` in run.mjs returns them. */
export type Figures = Readonly<Record<string, number>>;

interface Run {
  readonly seconds: number;
  readonly topology?: string;
  /** Only set if callers share their locks. */
  readonly permits?: number | undefined;
  /** The longest lease of a leader, in ms. */
  readonly shortTtl?: number;
  /** The faults that never struck. */
  readonly missing?: readonly string[];
}

/** How long a lock may stay free while a caller waits. The second limit applies if `wait` exceeds a minute. */
const FREE_MS = 2_000;
const FREE_FOR_LONG_WAITS_MS = 25_000;

/** The greatest allowed value of each figure. If a figure is `NaN`, it was not measured, and the run fails. */
const LIMITS: Readonly<Record<string, readonly [most: number, title: string]>> = {
  overlaps: [0, 'two holders at once, without an excuse'],
  tokenDisorder: [0, 'fencing tokens out of order'],
  wronglyContinued: [0, 'locks wrongly continued with a ticket'],
  goneEarly: [0, 'leases gone before their time'],
  refusedWhileHeld: [0, 'writes refused while the lease was kept'],
  orphans: [0, 'orphans'],
  queues: [0, 'queues left'],
  endless: [0, 'keys without an expiry'],
  troubles: [0, 'unhandled rejections and other errors'],
  longestBeyond: [1_000, 'ms that a caller waited beyond what it had asked'],
  // Allows a second per command. An attempt sends one command per key (up to three), and one for the fencing token.
  longestTry: [4_500, 'ms that a single try took'],
  // The manual promises that running processes take a free lock within two seconds, whatever was lost.
  longestFree: [FREE_MS, 'ms that a lock was free while a caller with a wait of up to 60 s waited'],
  longestWithout: [GRACE_MS + FREE_MS, 'ms that a process got no lock after a plain client could write again'],
};

/** Returns the limit for each figure. Late loss notifications only fail a run in which callers share their locks. */
export function limitsOf(permits?: number, leaderTtl = Infinity): typeof LIMITS {
  // A waiter also retries when the leader's lease would end, so a short `leaderTtl` allows a tighter limit.
  const freeMs = Math.min(FREE_FOR_LONG_WAITS_MS, leaderTtl + FREE_MS);
  return {
    ...LIMITS,
    longestFreeForLongWaits: [freeMs, 'ms that a lock was free while lead() waited'],
    ...(permits !== undefined && { notifiedLate: [0, 'holders that were notified too late'] }),
  };
}

/** A run of at least this many seconds fails if an expected event, such as a leader election, never happened. */
const LONG_RUN_S = 60;
/** A run of at least this many seconds is extended until each kind of fault has struck. */
export const RUN_WITH_ALL_FAULTS_S = 40;

/** Returns what is wrong with a run. */
export function judge(
  figures: Figures,
  { seconds, topology = 'single', permits, shortTtl, missing = [] }: Run,
): string[] {
  const isLong = seconds >= LONG_RUN_S;
  const hasMasters = topology === 'sentinel' || topology === 'cluster';
  /** Without these events, a run proves nothing. */
  const needed: readonly (readonly [isNeeded: boolean, name: string, title: string])[] = [
    [true, 'locks', 'no lock was taken'],
    [hasMasters && seconds >= RUN_WITH_ALL_FAULTS_S, 'failOvers', 'no master was replaced'],
    [isLong && topology === 'single', 'staleRefused', 'no stale write had to be refused'],
    [isLong, 'leaders', 'nobody took a lead'],
    [isLong && topology !== 'quorum', 'continued', 'nobody continued a lock with a ticket'],
    [isLong && topology !== 'quorum', 'keptThroughLoss', 'no holder had to keep its lock through lost writes'],
    [isLong && permits !== undefined, 'lastPlaces', 'nobody took the last place of a key'],
  ];
  return [
    ...Object.entries(limitsOf(permits, shortTtl))
      .filter(([name, [most]]) => !((figures[name] ?? NaN) <= most))
      .map(([name, [, title]]) => `${title}: ${figures[name]}`),
    ...needed.filter(([isNeeded, name]) => isNeeded && !((figures[name] ?? 0) > 0)).map(([, , title]) => title),
    ...(seconds >= RUN_WITH_ALL_FAULTS_S ? missing.map((name) => `this fault never struck: ${name}`) : []),
  ];
}
