import type { ReleaseOutcome } from '../../interfaces/lock.interface.js';
import type {
  AcquireOutcome,
  TakenOutcome,
  RenewOutcome,
  StoredLock,
  StoreFailure,
  Tie,
} from '../../engine/store/lock-store.interface.js';
import { SILENT_RELEASE_MS } from '../../engine/store/lock-store.interface.js';
import type { Votes } from './broadcast.js';
import { withoutNumber } from './stored-value.js';

/** The outcome if fewer than a majority of the servers granted the key to the attempt with this stored `value`. */
export function decideTaken(votes: Votes<AcquireOutcome>, value: string): TakenOutcome {
  const answers = [...votes.replies.values()];
  const others = answers.filter((answer) => answer.status === 'taken');
  const ends = others.map(({ remaining }) => remaining);
  const perhapsFree = votes.size - others.length;
  return {
    status: 'taken',
    // Then a majority may be free.
    remaining: kthSmallest(ends, Math.max(1, votes.majority - perhapsFree)),
    holderWakesQueue: others.every(({ holderWakesQueue }) => holderWakesQueue),
    isSplit: others.length < answers.length,
    tie: tieOf(votes, value),
    isResent: answers.some((answer) => answer.isResent === true),
  };
}

/** `undefined` if another value has a majority. */
function tieOf(votes: Votes<AcquireOutcome>, value: string): Tie | undefined {
  const shares = [...sharesOf(votes, value)];
  const rivals = shares.filter(([holder]) => holder !== value);
  if (rivals.some(([, servers]) => servers >= votes.majority)) return undefined;

  const silent = votes.size - votes.replies.size;
  const suspects = rivals.filter(([, servers]) => servers + silent >= votes.majority).map(([rival]) => rival);

  // The favourite has won the most servers. Among equals, it has the server that comes first in `connection`.
  const [favourite = value] = shares.sort(([, one], [, other]) => other - one)[0] ?? [];
  return { suspects, isFavourite: favourite === value };
}

/** How many servers store each value, in the order of the servers. Values that are being rolled back do not count. */
function sharesOf(votes: Votes<AcquireOutcome>, value: string): Map<string, number> {
  const shares = new Map<string, number>();
  const count = (holder: string): unknown => shares.set(holder, (shares.get(holder) ?? 0) + 1);

  for (const node of votes.nodes) {
    const answer = votes.replies.get(node);
    if (answer?.status === 'acquired') count(value);
    if (answer?.status !== 'taken') continue;

    const { holder = '', remaining } = answer;
    const isOfEarlierAttempt = withoutNumber(holder) === withoutNumber(value);
    const isVanishing = remaining <= SILENT_RELEASE_MS;
    if (!isOfEarlierAttempt && !isVanishing) count(holder);
  }
  return shares;
}

/** `undefined` while more answers are needed. Whether one of the leases is too long does not matter here. */
export function decideRenewed(
  votes: Votes<RenewOutcome>,
  shortens: boolean,
): Exclude<RenewOutcome, 'longer'> | undefined {
  const yes = votes.count(hasValue);
  if (yes < votes.majority) return decideLost(votes);
  // A command that is still on its way may shorten the lease later.
  const sure = votes.count((outcome) => outcome === 'renewed' || outcome === 'longer');
  return (shortens ? sure === votes.size : sure >= votes.majority) ? 'renewed' : 'resent';
}

/** Like `renewed()`, for a key that no caller holds yet. If the servers find no majority, the key counts as expired. */
export function decideRaised(votes: Votes<RenewOutcome>): ReturnType<typeof decideRenewed> {
  votes.shortenDeadline();
  return decideRenewed(votes, false) ?? (votes.pending === 0 ? 'expired' : undefined);
}

/** `undefined` while more answers are needed. */
export function decideReleased(votes: Votes<ReleaseOutcome>): ReleaseOutcome | undefined {
  if (votes.count((outcome) => outcome === 'released') >= votes.majority) return 'released';
  // A server that did not answer may have held the key as well. Its value is removed later.
  return decideLost(votes) ?? (votes.pending === 0 ? 'released' : undefined);
}

/** The lock that a majority stores, or `null`. `undefined` while more answers are needed. */
export function decideStored(votes: Votes<StoredLock | null>): { readonly lock: StoredLock | null } | undefined {
  const locks = [...votes.replies.values()].filter((lock) => lock !== null);
  const isSame = (one: StoredLock, other: StoredLock): boolean =>
    withoutNumber(one.value) === withoutNumber(other.value);
  const groups = locks.map((lock) => locks.filter((other) => isSame(lock, other)));
  const [same = []] = groups.sort((one, other) => other.length - one.length);
  if (same.length < votes.majority) {
    return same.length + votes.pending >= votes.majority || votes.replies.size < votes.majority
      ? undefined
      : { lock: null };
  }
  const value = withoutNumber(same[0]?.value ?? '');
  // The lock ends when fewer than a majority of the servers store it.
  const ttls = same.map((lock) => lock.ttl);
  const ttl = kthSmallest(ttls, ttls.length - votes.majority + 1);
  const processes = Math.max(...same.map((lock) => lock.processes));
  const lastToken = Math.max(...same.map((lock) => lock.lastToken ?? 0)) || undefined;
  const isReleased = same.every((lock) => lock.isReleased) || undefined;
  return { lock: { value, ttl, processes, lastToken, isReleased } };
}

/** Whether no other process can have acquired the key: each server of a majority has the lease, or grants nothing. */
export function isSafeToRepair(votes: Votes<RenewOutcome>): boolean {
  return votes.count(hasValue) + votes.quarantined >= votes.majority;
}

/** A lease is gone if a majority has lost its data. Rethrows any other failure. */
export function expiredIfDataLost(failure: StoreFailure): 'expired' {
  if (failure.quarantine === undefined) throw failure;
  return 'expired';
}

/** Why the lease is over, or `undefined` while a majority may still have it. */
function decideLost(votes: Votes<ReleaseOutcome | RenewOutcome>): 'expired' | 'stolen' | undefined {
  if (votes.replies.size - votes.count(hasValue) <= votes.size - votes.majority) return undefined;
  return votes.count((outcome) => outcome === 'stolen') > 0 ? 'stolen' : 'expired';
}

const hasValue = (outcome: ReleaseOutcome | RenewOutcome): boolean => outcome !== 'expired' && outcome !== 'stolen';

/** The k-th smallest figure. `k`: from 1. */
function kthSmallest(figures: readonly number[], k: number): number {
  return [...figures].sort((one, other) => one - other)[k - 1] ?? Infinity;
}
