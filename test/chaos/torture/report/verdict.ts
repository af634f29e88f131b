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

/** How long a lock may be free while a caller waits for it: with a `wait` of up to a minute, and with a longer one. */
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
  // Each command may take a second. An attempt sends one for each of up to three keys, and one for the fencing token.
  longestTry: [4_500, 'ms that a single try took'],
  // The manual promises that running processes take a free lock within two seconds, whatever was lost.
  longestFree: [FREE_MS, 'ms that a lock was free while a caller with a wait of up to 60 s waited'],
  longestWithout: [2_000, 'ms that a process got no lock after a plain client could write again'],
};

/** The limits of a run. Only runs in which callers share their locks check when holders were notified. */
export function limitsOf(permits?: number, leaderTtl = Infinity): typeof LIMITS {
  // A process in a long sleep also retries when the holder's lease would end, so short leases allow a tighter limit.
  const freeMs = Math.min(FREE_FOR_LONG_WAITS_MS, leaderTtl + FREE_MS);
  return {
    ...LIMITS,
    longestFreeForLongWaits: [freeMs, 'ms that a lock was free while lead() waited'],
    ...(permits !== undefined && { notifiedLate: [0, 'holders that were notified too late'] }),
  };
}

/** Only runs of this length have to contain every kind of event. */
const LONG_RUN_S = 60;
/** A run of this length goes on until each kind of fault has struck. */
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
