// Pure functions that derive from the Sentinels' reports which server is the master, and which Sentinels to ask. All
// addresses are `host:port`, as this process reaches them, and all times are monotonic.

/** How many Sentinels a process uses besides those in its options. */
const MAX_DISCOVERED = 10;

/** How long a report counts as recent. This allows for a reply that arrives after its poll has ended. */
const RECENT_MS = 5_000;

/** The last reply of one Sentinel. */
export interface SentinelReport {
  /** The address that was queried. One Sentinel may have several, such as a host name and an IP address. */
  readonly sentinel: string;
  readonly master: string;
  /** The `config-epoch`, which grows with each failover. Undefined if the user may not run `SENTINEL MASTER`. */
  readonly epoch: number | undefined;
  /** When the process saw this Sentinel switch to this master. 0 if it did not, or has forgotten that. */
  readonly switchedAt: number;
  readonly receivedAt: number;
  /** The other Sentinels that this Sentinel knows of. */
  readonly peers: readonly { readonly address: string; readonly isUp: boolean }[];
}

/** What a process knows about one Sentinel. */
export interface SentinelState {
  readonly address: string;
  readonly report: SentinelReport | undefined;
  /** Whether the Sentinel has failed a query or missed a poll since its last report. */
  readonly isDown: boolean;
}

export function isRecent({ receivedAt }: SentinelReport, now: number): boolean {
  return now - receivedAt < RECENT_MS;
}

/**
 * Whether `later` may come from a Sentinel that has not yet heard of the failover that `earlier` reports. A lower epoch
 * only means that if `earlier` is recent, because Sentinels inform each other within two seconds. Otherwise it means
 * that the epochs have been reset to 0.
 */
export function lagsBehind(later: SentinelReport, earlier: SentinelReport): boolean {
  if (later.epoch === undefined || earlier.epoch === undefined) return false;
  return later.epoch < earlier.epoch && isRecent(earlier, later.receivedAt);
}

/**
 * Returns the master's address. The reports with the greatest epoch win, as among the Sentinels, and then the majority.
 * If a report lacks its epoch, the most recently seen master switch decides. Only a tie returns several addresses.
 *
 * No epoch is remembered beyond these reports, because epochs go back to 0 after `SENTINEL REMOVE` and `MONITOR`.
 */
export function mastersOf(seeds: readonly string[], reports: readonly SentinelReport[]): readonly string[] {
  const latestEpoch = Math.max(...reports.map(({ epoch = 0 }) => epoch));
  const current = reports.filter(({ epoch = latestEpoch }) => epoch === latestEpoch);

  const areEpochsKnown = current.every(({ epoch }) => epoch !== undefined);
  const latest = areEpochsKnown ? current : withGreatest(current, ({ switchedAt }) => switchedAt);

  const candidates = [...new Set(latest.map(({ master }) => master))];
  const naming = (master: string): readonly SentinelReport[] => current.filter((each) => each.master === master);
  return withGreatest(candidates, (master) => countSentinels(seeds, naming(master))).toSorted();
}

/**
 * A lower bound on how many distinct Sentinels sent these reports. One Sentinel may have reports under two addresses,
 * or from before a restart. But the configured ones (`seeds`) are all distinct, and so are a Sentinel and its peers.
 */
function countSentinels(seeds: readonly string[], reports: readonly SentinelReport[]): number {
  const countAmong = (addresses: readonly string[]): number =>
    reports.filter(({ sentinel }) => addresses.includes(sentinel)).length;

  return Math.max(countAmong(seeds), ...reports.map((report) => 1 + countAmong(peersOf(report))));
}

/**
 * Returns the Sentinels to ask: the seeds, which are those in the options, and their peers. A new process would find
 * the same ones, so old and new processes agree even if the seeds' addresses lead to another group by now.
 *
 * Only informed seeds decide which Sentinels belong to the group. A seed is not informed if it is down or reaches no
 * peer: it may have restarted with old settings, or have been away while its peers were replaced. If no seed is
 * informed, all reports are used.
 */
export function sentinelsToAsk(seeds: readonly string[], known: readonly SentinelState[]): readonly string[] {
  const reports = reportsOf(known);
  if (reports.length === 0) return known.map(({ address }) => address);

  const informedSeeds = known.filter((each) => seeds.includes(each.address) && !each.isDown && reachesPeer(each));
  const trustedReports = informedSeeds.length > 0 ? reportsOf(informedSeeds) : reports;

  // After a partition or a restart, the `trustedReports` may omit a Sentinel that still belongs to the group. So keep a
  // Sentinel if its own report shares a member with one of them. A configured Sentinel (a seed) does not count as such
  // a member: it may have moved to another group, and its former group would still list it.
  const isDiscovered = (address: string): boolean => !seeds.includes(address);
  const group = new Set(trustedReports.flatMap(membersOf).filter(isDiscovered));
  const kept = reports.filter((report) => membersOf(report).some((address) => group.has(address)));
  const candidates = new Set([...kept.map(({ sentinel }) => sentinel), ...trustedReports.flatMap(upPeersOf)]);
  const discovered = [...candidates].filter(isDiscovered);

  return [...seeds, ...lastSeenFirst(discovered, reports).slice(0, MAX_DISCOVERED)];
}

/** Sorts Sentinels by when they were last reported as up, newest first. Replaced Sentinels therefore come last. */
function lastSeenFirst(addresses: readonly string[], reports: readonly SentinelReport[]): readonly string[] {
  const seenAt = new Map<string, number>();
  for (const report of reports.toSorted((a, b) => a.receivedAt - b.receivedAt)) {
    for (const address of [report.sentinel, ...upPeersOf(report)]) seenAt.set(address, report.receivedAt);
  }
  return addresses.toSorted((a, b) => (seenAt.get(b) ?? 0) - (seenAt.get(a) ?? 0));
}

export function reportsOf(sentinels: readonly SentinelState[]): readonly SentinelReport[] {
  return sentinels.flatMap(({ report }) => report ?? []);
}

function reachesPeer({ report }: SentinelState): boolean {
  return report !== undefined && upPeersOf(report).length > 0;
}

function peersOf({ peers }: SentinelReport): readonly string[] {
  return peers.map(({ address }) => address);
}

function upPeersOf({ peers }: SentinelReport): readonly string[] {
  return peers.filter(({ isUp }) => isUp).map(({ address }) => address);
}

function membersOf(report: SentinelReport): readonly string[] {
  return [report.sentinel, ...peersOf(report)];
}

function withGreatest<T>(items: readonly T[], valueOf: (item: T) => number): readonly T[] {
  const greatest = Math.max(...items.map(valueOf));
  return items.filter((item) => valueOf(item) === greatest);
}
