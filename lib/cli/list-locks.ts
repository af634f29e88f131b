import { withBackendError } from '../engine/store/deadline.js';
import type { ListQuery } from '../engine/lock-inspector.js';
import { printValue } from '../errors/print-value.js';
import { describeLock, formatExpiry, formatProcess, viewOf, type LockView } from './lock-view.js';
import type { OperatorStore } from './operator-store.js';
import { EXIT, type Line, type Report } from './report.js';
import { formatDuration } from './terminal-text.js';

const HEADER = ['KEY', 'STATE', 'HOLDER', 'HELD FOR', 'EXPIRES', 'WAITING', 'METADATA'];

/** The command `list`. */
export async function listLocks(store: OperatorStore, { prefix, limit }: ListQuery): Promise<Report> {
  const found: LockView[] = [];
  for await (const info of store.inspection.list({ prefix, limit: limit + 1 })) found.push(viewOf(info));

  const isCut = found.length > limit;
  const locks = found.slice(0, limit).sort(byUrgency);
  const held = locks.filter(({ state }) => state === 'held').length;
  const summary = `${held} held, ${locks.length - held} without a holder.`;

  return {
    exitCode: EXIT.ok,
    json: { locks, isCut },
    lines:
      locks.length === 0 ? [`No locks were found. ${prefixHint(store)}`] : [HEADER, ...locks.map(rowOf), '', summary],
    notes: isCut ? [`The list was cut at ${limit} keys, and there are more. Raise --limit, or use list START.`] : [],
  };
}

/** The command `inspect`. */
export async function inspectLock(store: OperatorStore, key: string): Promise<Report> {
  const stored = await withBackendError(store.locks.inspect(key), 'inspect the lock');
  if (stored === null) return { exitCode: EXIT.free, json: { lock: null }, lines: [describeFree(store, key)] };

  const lock = viewOf(store.inspection.infoOf(key, stored));
  return { exitCode: EXIT.ok, json: { lock }, lines: describeLock(lock) };
}

export function describeFree(store: OperatorStore, key: string): string {
  const repeatsPrefix = store.keyPrefix !== '' && key.startsWith(store.keyPrefix);
  const hint = repeatsPrefix ? `Write the key without the prefix ${printValue(store.keyPrefix)}.` : prefixHint(store);
  return `The lock ${printValue(key)} is free. ${hint}`;
}

/** With a wrong prefix, Redis looks empty. */
export function prefixHint({ keyPrefix }: OperatorStore): string {
  return `If your app has another keyPrefix than ${printValue(keyPrefix)}, pass it as --prefix.`;
}

function rowOf({ key, state, holders, heldMs, ttlMs, waitingProcesses }: LockView): Line {
  const [first] = holders;
  const others = holders.length > 1 ? ` and ${holders.length - 1} more` : '';
  const holder = state === 'held' && first !== undefined ? formatProcess(first) + others : '-';
  const heldFor = heldMs === null ? '-' : formatDuration(heldMs);

  return [key, state, holder, heldFor, formatExpiry(ttlMs), `${waitingProcesses}`, first?.metadata ?? ''];
}

function byUrgency(one: LockView, other: LockView): number {
  return urgencyOf(other) - urgencyOf(one) || (one.key < other.key ? -1 : 1);
}

function urgencyOf({ state, waitingProcesses }: LockView): number {
  if (waitingProcesses > 0) return 2;
  return state === 'held' ? 1 : 0;
}
