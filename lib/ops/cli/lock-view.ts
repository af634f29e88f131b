import { MAX_METADATA_LENGTH } from '../../api/constants.js';
import type { LockInfo } from '../../api/interfaces/lock-info.interface.js';
import { isKeyOfTick } from '../../jobs/core/state/tick-key.js';
import { isOwner } from '../../locks/engine/lease/value-generator.js';
import { EXCLUSIVE } from '../../locks/engine/store/permits.js';
import { RESERVED } from '../../locks/stores/scripts/lock-format.js';
import type { Line } from './report.js';
import { formatDuration, formatTime } from './terminal-text.js';

const STATES = {
  held: 'held',
  reserved: 'reserved for a waiter that is about to acquire it',
  released: 'released; the key is kept until its minHold ends',
  'released tick': 'released; the key is kept so that no other replica runs this job tick',
};

/**
 * A lock as the command shows it. It has no owner token, and not the value of another program, which may be a secret.
 */
export interface LockView {
  readonly key: string;
  readonly state: keyof typeof STATES;
  /** Whether it is the key of a tick of a job. */
  readonly isTick: boolean;
  /** Whether it is the lock of the job with this name. */
  readonly isJob: boolean;
  /** Whether many callers have given up during one long hold; `null` if that could not be read. */
  readonly mayBeStuck: boolean | null;
  readonly holders: readonly HolderView[];
  /** `null` for readers, which have no limit. */
  readonly permits: number | null;
  readonly since: string | null;
  readonly heldMs: number | null;
  /** `null` if the key never expires. */
  readonly ttlMs: number | null;
  readonly waitingProcesses: number;
  readonly fencingToken: number | null;
}

/** Both are `null` for another program. */
export interface ProcessView {
  readonly host: string | null;
  readonly pid: number | null;
}

interface HolderView extends ProcessView {
  readonly metadata: string | null;
  readonly ttlMs: number | null;
}

export function viewOf(info: LockInfo, { isJob, mayBeStuck }: Pick<LockView, 'isJob' | 'mayBeStuck'>): LockView {
  const state = stateOf(info);
  const holders = info.holders.map(({ owner, metadata, ttl }) => ({
    ...processOf(owner),
    // Another program may have written a text of any length.
    metadata: metadata?.slice(0, MAX_METADATA_LENGTH) ?? null,
    ttlMs: finite(ttl),
  }));

  return {
    key: info.key,
    state,
    isTick: isKeyOfTick(info),
    isJob,
    mayBeStuck,
    holders: state === 'reserved' ? [] : holders,
    permits: finite(info.permits),
    since: formatTime(info.since),
    heldMs: state === 'held' && info.since !== undefined ? Math.max(0, Date.now() - info.since) : null,
    ttlMs: finite(info.ttl),
    waitingProcesses: info.waitingProcesses,
    fencingToken: info.fencingToken ?? null,
  };
}

export function processOf(owner: string): ProcessView {
  if (!isOwner(owner)) return { host: null, pid: null };

  const [host = '', pid] = owner.split(':');
  return { host, pid: Number(pid) };
}

export function formatProcess({ host, pid }: ProcessView): string {
  return host === null ? 'another program' : `${host} pid ${String(pid)}`;
}

export function formatExpiry(ttlMs: number | null): string {
  return ttlMs === null ? 'never' : `in ${formatDuration(ttlMs)}`;
}

/** One row for each fact. */
export function describeLock(lock: LockView): Line[] {
  const rows: Line[] = [
    ['Key', lock.isJob ? `${lock.key} (job lock)` : lock.key],
    ['State', lock.mayBeStuck ? 'held, and may be stuck: callers keep failing to get it' : STATES[lock.state]],
  ];
  if (lock.permits !== EXCLUSIVE) {
    rows.push(['Permits', lock.permits === null ? 'any number of readers' : `${lock.permits}`]);
  }

  for (const holder of lock.holders) {
    rows.push([lock.state === 'held' ? 'Holder' : 'Last holder', formatProcess(holder)]);
    if (holder.metadata !== null) rows.push(['Metadata', holder.metadata]);
  }

  if (lock.heldMs !== null) rows.push(['Held for', `${formatDuration(lock.heldMs)}, since ${lock.since ?? ''}`]);
  rows.push(['Expires', formatExpiry(lock.ttlMs)], ['Waiting processes', `${lock.waitingProcesses}`]);
  if (lock.fencingToken !== null) rows.push(['Fencing token', `${lock.fencingToken}`]);
  return rows;
}

function stateOf(info: LockInfo): LockView['state'] {
  const { owner, isReleased } = info;
  if (owner.startsWith(RESERVED) && owner.includes('inbox:')) return 'reserved';
  if (!isReleased) return 'held';
  return isKeyOfTick(info) ? 'released tick' : 'released';
}

function finite(number: number): number | null {
  return Number.isFinite(number) ? number : null;
}
