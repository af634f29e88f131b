import { printValue } from '../../api/errors/print-value.js';
import type { LockInfo } from '../../api/interfaces/lock-info.interface.js';
import { isKeyOfTick } from '../../jobs/core/state/tick-key.js';
import type { ListQuery } from '../../locks/engine/lock-inspector.js';
import { withBackendError } from '../../locks/engine/store/deadline.js';
import { describeJob, viewOfJob } from './job-view.js';
import { describeLock, formatExpiry, formatProcess, viewOf, type LockView } from './lock-view.js';
import type { OperatorStore } from './operator-store.js';
import { EXIT, type Line, type Report } from './report.js';
import { formatDuration } from './terminal-text.js';

const HEADER = ['KEY', 'STATE', 'HOLDER', 'HELD FOR', 'EXPIRES', 'WAITING', 'METADATA'];

/** How many records `list` reads at once. */
const RECORDS_AT_ONCE = 100;

/** The command `list`. */
export async function listLocks(
  store: OperatorStore,
  { prefix, limit }: ListQuery,
  { showsTicks }: { readonly showsTicks: boolean },
): Promise<Report> {
  // Read the stuck locks separately, because the scan below may reach `limit` before it finds them. If this read fails,
  // still list the other locks.
  const alarms = store.inspection.stuckLocks().catch(() => null);

  // Hidden keys do not count towards the limit. Otherwise, the ticks of many jobs would push the locks off the list.
  const scanned: LockInfo[] = [];
  let hidden = 0;
  for await (const info of store.inspection.list({ prefix, limit: showsTicks ? limit + 1 : Infinity })) {
    if (!showsTicks && isKeyOfTick(info)) hidden += 1;
    else if (scanned.push(info) > limit) break;
  }

  const stuckLocks = (await alarms)?.filter(({ key }) => key.startsWith(prefix));
  const stuck = stuckLocks && new Set(stuckLocks.map(({ key }) => key));
  const found = [...(stuckLocks ?? []), ...scanned.filter(({ key }) => stuck?.has(key) !== true)];

  const isCut = found.length > limit;
  const locks = (await viewsOf(store, found.slice(0, limit), stuck)).sort(byUrgency);
  const held = locks.filter(({ state, isTick }) => state === 'held' && !isTick).length;
  const summary = `${held} held, ${locks.length - held} without a holder.`;
  const ticks = hidden === 0 ? [] : [`Job tick keys hidden: ${hidden}. Pass --ticks to show them.`];

  const table = [HEADER, ...locks.map(rowOf), '', summary, ...describeAlarm(stuck)];
  const none = hidden === 0 ? `No locks were found. ${prefixHint(store)}` : 'No lock is held.';
  return {
    exitCode: EXIT.ok,
    json: { locks, isCut },
    lines: [...(locks.length === 0 ? [none] : table), ...ticks],
    notes: isCut ? [`The list was truncated at ${limit} keys. Raise --limit, or use list START.`] : [],
  };
}

function describeAlarm(stuck: ReadonlySet<string> | undefined): string[] {
  if (stuck === undefined) return ['Could not check for stuck locks.'];
  return stuck.size === 0 ? [] : [`${stuck.size} may be stuck. See docs/troubleshooting.md#a-lock-is-stuck.`];
}

async function viewsOf(
  store: OperatorStore,
  infos: readonly LockInfo[],
  stuck: ReadonlySet<string> | undefined,
): Promise<LockView[]> {
  const toView = async (info: LockInfo): Promise<LockView> => {
    const isJob = !isKeyOfTick(info) && (await store.jobOf(info.key)) !== undefined;
    return viewOf(info, { isJob, mayBeStuck: stuck?.has(info.key) ?? null });
  };

  const views: LockView[] = [];
  while (views.length < infos.length) {
    views.push(...(await Promise.all(infos.slice(views.length, views.length + RECORDS_AT_ONCE).map(toView))));
  }
  return views;
}

/** The command `inspect`. Its exit code says whether the lock is taken, also for a job. */
export async function inspectLock(store: OperatorStore, key: string): Promise<Report> {
  const stored = await withBackendError(store.locks.inspect(key), 'inspect the lock');
  const found = await store.jobOf(key);
  const job = found === undefined ? null : viewOfJob(found, Date.now());

  if (stored === null) {
    const lines = job === null ? [describeFree(store, key)] : [...describeJob(job), ['Its lock', 'free']];
    return { exitCode: EXIT.free, json: { lock: null, job }, lines };
  }

  const mayBeStuck = await store.mayBeStuck(key);
  const lock = viewOf(store.inspection.infoOf(key, stored), { isJob: job !== null, mayBeStuck });
  const lines = [...describeLock(lock), ...(job === null ? [] : ['', ...describeJob(job)])];
  return { exitCode: EXIT.ok, json: { lock, job }, lines };
}

export function describeFree(store: OperatorStore, key: string): string {
  const repeatsPrefix = store.keyPrefix !== '' && key.startsWith(store.keyPrefix);
  const hint = repeatsPrefix ? `Write the key without the prefix ${printValue(store.keyPrefix)}.` : prefixHint(store);
  return (
    `The lock ${printValue(key)} is free. ${hint} ` +
    'Values in keys may be escaped, so copy the key from the list command.'
  );
}

/** With a wrong prefix, Redis looks empty. */
export function prefixHint({ keyPrefix }: OperatorStore): string {
  return `If your app's keyPrefix is not ${printValue(keyPrefix)}, pass it as --prefix.`;
}

function rowOf({ key, state, isJob, mayBeStuck, holders, heldMs, ttlMs, waitingProcesses }: LockView): Line {
  const [first] = holders;
  const others = holders.length > 1 ? ` and ${holders.length - 1} more` : '';
  const holder = state === 'held' && first !== undefined ? formatProcess(first) + others : '-';
  const heldFor = heldMs === null ? '-' : formatDuration(heldMs);

  return [
    key,
    (mayBeStuck ? 'may be stuck' : state) + (isJob ? ' (job)' : ''),
    holder,
    heldFor,
    formatExpiry(ttlMs),
    `${waitingProcesses}`,
    first?.metadata ?? '',
  ];
}

function byUrgency(one: LockView, other: LockView): number {
  return urgencyOf(other) - urgencyOf(one) || (one.key < other.key ? -1 : 1);
}

function urgencyOf({ state, mayBeStuck, waitingProcesses }: LockView): number {
  if (mayBeStuck) return 3;
  if (waitingProcesses > 0) return 2;
  return state === 'held' ? 1 : 0;
}
