/*
 * Finds deadlocks from the reports of all processes. A *circle* is a cycle of stalled transactions, each waiting for a
 * key that the next one keeps. Finding one takes three steps:
 *
 * 1. A process reports the keys that its stalled transactions want.
 * 2. A process reports each stall that keeps a wanted key. No other stall can be part of a circle.
 * 3. A process that finds one of its stalls in a circle confirms all stalls of that circle.
 *
 * Reports may be old, so a circle only counts once each of its processes has confirmed it. Each stall had begun before
 * the earliest of those reports, and lasted until that report at least. So the circle was real, whatever the delays.
 */

/** A time in which a transaction waits for the same keys, and starts no query. */
export interface Stall {
  /** Unique across all processes. A transaction that has made progress gets a new one. */
  readonly id: string;
  /** When its first `wait` runs out, in ms since 1970. It only ranks the stalls, so clocks need not agree. */
  readonly timeoutAt: number;
  readonly keeps: readonly string[];
  readonly wants: readonly string[];
}

/** What one process shares with the others. */
export interface Report {
  readonly wanted: readonly string[];
  readonly stalls: readonly Stall[];
  /** The IDs of all stalls that are in a circle with one of `stalls`. */
  readonly confirmed: readonly string[];
}

export interface Deadlock {
  readonly victimId: string;
  /** The IDs of all stalls in the circle. */
  readonly stallIds: readonly string[];
  /** The keys that one transaction of the circle keeps, and another one wants. */
  readonly keys: ReadonlySet<string>;
}

export interface Verdict {
  readonly report: Report;
  /** The confirmed circles that have a stall of this process. Their victims may be in other processes. */
  readonly deadlocks: readonly Deadlock[];
}

export function judge(own: readonly Stall[], others: readonly Report[]): Verdict {
  const wanted = [...new Set(own.flatMap(({ wants }) => wants))];
  const allWanted = new Set([...wanted, ...others.flatMap((other) => other.wanted)]);
  const stalls = own
    .map((stall) => ({ ...stall, keeps: stall.keeps.filter((key) => allWanted.has(key)) }))
    .filter(({ keeps }) => keeps.length > 0);

  const confirmedBeside = new Map<Stall, ReadonlySet<string>>();
  for (const other of others) {
    const confirmed = new Set(other.confirmed);
    for (const stall of other.stalls) confirmedBeside.set(stall, confirmed);
  }
  const isConfirmed = (circle: readonly Stall[]): boolean =>
    new Set(circle.map((stall) => confirmedBeside.get(stall)))
      .values()
      .every((confirmed) => confirmed === undefined || circle.every(({ id }) => confirmed.has(id)));

  const circles = circlesAmong([...stalls, ...confirmedBeside.keys()]).filter((circle) =>
    circle.some((stall) => !confirmedBeside.has(stall)),
  );
  const confirmed = circles.flatMap((circle) => circle.map(({ id }) => id)).sort();
  return { report: { wanted, stalls, confirmed }, deadlocks: circles.filter(isConfirmed).map(deadlockOf) };
}

/** The victim is the stall whose `wait` would run out first anyway. */
function deadlockOf(circle: readonly Stall[]): Deadlock {
  const [victim] = circle.toSorted((one, other) => one.timeoutAt - other.timeoutAt || (one.id < other.id ? -1 : 1));
  const kept = new Set(circle.flatMap(({ keeps }) => keeps));
  const wanted = new Set(circle.flatMap(({ wants }) => wants));
  return { victimId: (victim as Stall).id, stallIds: circle.map(({ id }) => id), keys: kept.intersection(wanted) };
}

/**
 * Tarjan's strongly connected components. Circles that share a stall count as one, and so lose one victim at a time.
 */
function circlesAmong(stalls: readonly Stall[]): Stall[][] {
  const keepers = new Map<string, Stall[]>();
  for (const stall of stalls) for (const key of stall.keeps) keepers.getOrInsert(key, []).push(stall);

  const circles: Stall[][] = [];
  const path: Stall[] = [];
  /** For each visited stall, its index in `path`, or `Infinity` once it has left the path. */
  const indexes = new Map<Stall, number>();

  /** Returns the smallest index that the stall leads to. */
  const visit = (stall: Stall): number => {
    const index = path.push(stall) - 1;
    indexes.set(stall, index);

    let smallest = index;
    for (const next of stall.wants.flatMap((key) => keepers.get(key) ?? [])) {
      smallest = Math.min(smallest, indexes.get(next) ?? visit(next));
    }
    if (smallest < index) return smallest;

    const component = path.splice(index);
    for (const member of component) indexes.set(member, Infinity);
    if (component.length > 1) circles.push(component);
    return Infinity;
  };

  for (const stall of stalls) if (!indexes.has(stall)) visit(stall);
  return circles;
}

/** Returns `undefined` for a text in another form, such as one from a later release. */
export function readReport(text: string): Report | undefined {
  const isList = (value: unknown): boolean => Array.isArray(value) && value.every((each) => typeof each === 'string');
  const isStall = ({ id, timeoutAt, keeps, wants }: Stall): boolean =>
    typeof timeoutAt === 'number' && [[id], keeps, wants].every(isList);

  try {
    const report = JSON.parse(text) as Report;
    return isList(report.wanted) && isList(report.confirmed) && report.stalls.every(isStall) ? report : undefined;
  } catch {
    return undefined;
  }
}
