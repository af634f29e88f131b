import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import type { ListedKey } from '../../engine/store/give-up-store.interface.js';
import {
  SILENT_RELEASE_MS,
  type AcquireOutcome,
  type NotedHold,
  type RenewOutcome,
  type StoredLock,
  type StoreFailure,
  type TakenOutcome,
  type Tie,
} from '../../engine/store/lock-store.interface.js';
import type { Votes } from './broadcast.js';
import { judgeQuorum, type QuarantineState, type QuorumVerdict } from './quarantine.js';
import { withoutNumber } from './stored-value.js';

/*
 * These functions turn the servers' votes into the outcome that a single server would have given. Those that
 * `broadcast()` calls as its `decide` return `undefined` while they need more votes.
 */

/** Ends the voting on an attempt when a majority has granted the key, or no vote is pending. */
export function decideAttempt(votes: Votes<AcquireOutcome>): Votes<AcquireOutcome> | undefined {
  const grants = countGrants(votes);
  if (grants >= votes.majority || votes.pending === 0) return votes;

  votes.shortenDeadline(grants + votes.pending >= votes.majority ? 'may win' : 'cannot win');
  return undefined;
}

export function countGrants(votes: Votes<AcquireOutcome>): number {
  return votes.count(({ status }) => status === 'acquired');
}

/** Builds the outcome of an attempt that did not get a majority. `value` is that attempt's stored value. */
export function decideTaken(votes: Votes<AcquireOutcome>, value: string): TakenOutcome {
  const replies = [...votes.replies.values()];
  const taken = replies.filter((reply) => reply.status === 'taken');

  // Work out how many leases must expire before a majority may be free, and a retry can succeed.
  const possiblyFree = votes.size - taken.length;
  const expiriesNeeded = Math.max(1, votes.majority - possiblyFree);
  const remainingLeases = taken.map(({ remaining }) => remaining);

  return {
    status: 'taken',
    remaining: kthSmallest(remainingLeases, expiriesNeeded),
    holderWakesQueue: taken.every(({ holderWakesQueue }) => holderWakesQueue),
    isSplit: taken.length < replies.length,
    tie: tieOf(votes, value),
    isResent: replies.some((reply) => reply.isResent === true),
  };
}

/** Describes a split vote between competing attempts. Returns `undefined` if another value has a majority. */
function tieOf(votes: Votes<AcquireOutcome>, value: string): Tie | undefined {
  const shares = [...serversByValue(votes, value)];
  const rivals = shares.filter(([holder]) => holder !== value);
  if (rivals.some(([, servers]) => servers >= votes.majority)) return undefined;

  // A rival may hold the lock after all, if it also has the servers that did not reply.
  const silent = votes.size - votes.replies.size;
  const suspects = rivals.filter(([, servers]) => servers + silent >= votes.majority).map(([rival]) => rival);

  // The favourite retries first. That is the value on the most servers or, in a draw, on the earliest-listed server.
  const [favourite = value] = shares.sort(([, one], [, other]) => other - one)[0] ?? [];
  return { suspects, isFavourite: favourite === value };
}

/** How many servers store each value, in the order of the servers. Values that are being rolled back do not count. */
function serversByValue(votes: Votes<AcquireOutcome>, value: string): Map<string, number> {
  const shares = new Map<string, number>();
  const count = (holder: string): unknown => shares.set(holder, (shares.get(holder) ?? 0) + 1);

  for (const node of votes.nodes) {
    const reply = votes.replies.get(node);
    if (reply?.status === 'acquired') count(value);
    if (reply?.status !== 'taken') continue;

    const { holder = '', remaining } = reply;
    const isOwnEarlierAttempt = withoutNumber(holder) === withoutNumber(value);
    const isSilentlyReleased = remaining <= SILENT_RELEASE_MS;
    if (!isOwnEarlierAttempt && !isSilentlyReleased) count(holder);
  }
  return shares;
}

/** The outcome of a renewal, or `undefined` if undecided. `QuorumLock` adds `'longer'`, as it sees late replies. */
type RenewalDecision = Exclude<RenewOutcome, 'longer'> | undefined;

/** A lease is renewed if a majority still has it. */
export function decideRenewed(
  votes: Votes<RenewOutcome>,
  { shortens }: { readonly shortens: boolean },
): RenewalDecision {
  if (votes.count(hasValue) < votes.majority) return decideLost(votes);

  // If this renewal shortens the lease and is still in flight to a server, it may undo a later renewal there. So unless
  // all servers have confirmed it, report `'resent'`, as for a command that was sent twice.
  const confirmed = votes.count((outcome) => outcome === 'renewed' || outcome === 'longer');
  const needed = shortens ? votes.size : votes.majority;
  return confirmed >= needed ? 'renewed' : 'resent';
}

/**
 * Like `decideRenewed()`, for a key that no caller holds yet. Giving up only costs another attempt, so slow servers get
 * little time, and the key counts as expired if no majority has confirmed it by then.
 */
export function decideRaised(votes: Votes<RenewOutcome>): RenewalDecision {
  votes.shortenDeadline('may win');
  return decideRenewed(votes, { shortens: false }) ?? (votes.pending === 0 ? 'expired' : undefined);
}

export function decideReleased(votes: Votes<ReleaseOutcome>): ReleaseOutcome | undefined {
  if (votes.count((outcome) => outcome === 'released') >= votes.majority) return 'released';

  // The servers that did not reply may have had the lease, and the value is removed from them later. So the lock counts
  // as released, unless the replies prove that the lease was lost.
  return decideLost(votes) ?? (votes.pending === 0 ? 'released' : undefined);
}

/**
 * Decides whether a force-release has removed the lock on any server. The first server to remove it notifies the
 * holder, whose own release may then free the other servers first. So `false` is only returned when no vote is pending.
 */
export function decideForceReleased(votes: Votes<boolean[]>): boolean | undefined {
  if (votes.replies.size < votes.majority) return undefined;
  if (votes.count((removed) => removed.includes(true)) > 0) return true;

  return votes.pending === 0 ? false : undefined;
}

/** Decides whether quarantines block the quorum. Any verdict but `open` waits for all votes, which may change it. */
export function decideQuarantine(votes: Votes<QuarantineState>): QuorumVerdict | undefined {
  const verdict = judgeQuorum([...votes.replies.values()], votes.majority);
  return verdict === 'open' || votes.pending === 0 ? verdict : undefined;
}

/** Decides which lock a majority of the servers stores. `lock` is `null` if there is none. */
export function decideStored(votes: Votes<StoredLock | null>): { readonly lock: StoredLock | null } | undefined {
  const copies = mostCommonLock([...votes.replies.values()].filter((lock) => lock !== null));
  if (copies.length >= votes.majority) return { lock: mergeCopies(copies, votes.majority) };

  const mayReachMajority = copies.length + votes.pending >= votes.majority;
  const hasTooFewReplies = votes.replies.size < votes.majority;
  return mayReachMajority || hasTooFewReplies ? undefined : { lock: null };
}

/** Groups the servers' locks by value, ignoring attempt numbers, and returns the largest group. */
function mostCommonLock(locks: readonly StoredLock[]): readonly StoredLock[] {
  const groups = locks.map((lock) => locks.filter((other) => withoutNumber(other.value) === withoutNumber(lock.value)));
  return groups.sort((one, other) => other.length - one.length)[0] ?? [];
}

function mergeCopies(copies: readonly StoredLock[], majority: number): StoredLock {
  const ttls = copies.map((lock) => lock.ttl);
  return {
    value: withoutNumber(copies[0]?.value ?? ''),
    // The lock ends when fewer than a majority of the servers store it.
    ttl: kthSmallest(ttls, ttls.length - majority + 1),
    processes: Math.max(...copies.map((lock) => lock.processes)),
    lastToken: Math.max(...copies.map((lock) => lock.lastToken ?? 0)) || undefined,
    isReleased: copies.every((lock) => lock.isReleased) || undefined,
    giveUps: mergeNotes(copies.flatMap((lock) => lock.giveUps ?? [])),
  };
}

/** A server may have missed some notes, so the greatest count applies. */
function mergeNotes(notes: NotedHold[]): NotedHold | undefined {
  const [fullest] = notes.sort((one, other) => other.callers - one.callers);
  return fullest && { ...fullest, hasLateListener: notes.some((note) => note.hasLateListener) };
}

/** Unites the servers' lists, and keeps the latest entry of each key. */
export function mergeLists(lists: readonly (readonly ListedKey[])[]): ListedKey[] {
  const latest = new Map<string, ListedKey>();
  for (const entry of lists.flat().sort((one, other) => one.agoMs - other.agoMs)) {
    if (!latest.has(entry.key)) latest.set(entry.key, entry);
  }
  return [...latest.values()];
}

/**
 * Whether the lease may be restored on servers that lack it. True if the servers that have the lease and those in
 * quarantine together form a majority, so no other process can have acquired the key. A silent server does not count:
 * another process may have held the key there.
 */
export function isSafeToRepair(votes: Votes<RenewOutcome>): boolean {
  return votes.count(hasValue) + votes.quarantined >= votes.majority;
}

/** Reports the lease as expired if a majority of the servers has lost its data. Rethrows any other failure. */
export function expiredIfDataLost(failure: StoreFailure): 'expired' {
  if (failure.quarantine === undefined) throw failure;
  return 'expired';
}

/** Why the lease is lost, or `undefined` while a majority may still have it. */
function decideLost(votes: Votes<ReleaseOutcome | RenewOutcome>): 'expired' | 'stolen' | undefined {
  const withoutValue = votes.replies.size - votes.count(hasValue);
  if (votes.size - withoutValue >= votes.majority) return undefined;

  return votes.count((outcome) => outcome === 'stolen') > 0 ? 'stolen' : 'expired';
}

/** Whether the server had the value of this process when the command arrived. */
function hasValue(outcome: ReleaseOutcome | RenewOutcome): boolean {
  return outcome !== 'expired' && outcome !== 'stolen';
}

/** Returns the k-th smallest number, counting from 1, or `Infinity` if there are fewer than `k` numbers. */
function kthSmallest(numbers: readonly number[], k: number): number {
  return [...numbers].sort((one, other) => one - other)[k - 1] ?? Infinity;
}
