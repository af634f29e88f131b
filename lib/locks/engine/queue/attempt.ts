import { describeStall } from '../../../util/time/stopwatch.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import { leaseDeadline } from '../lease/renewal-tracker.js';
import { timeoutFailure } from '../store/deadline.js';
import type { AcquiredOutcome, AcquireOutcome, LockStore, StoreFailure } from '../store/lock-store.interface.js';
import { EXCLUSIVE, hasRoom } from '../store/permits.js';
import { BlockFailure } from '../store/store-failure.js';
import type { AttemptTimer, Timing } from './attempt-timer.js';
import type { QueueListener } from './queue-listener.interface.js';
import { canShareValue } from './wait-request.js';
import type { WaiterQueue } from './waiter-queue.js';
import type { Waiter } from './waiter.js';
import type { WakeUps } from './wake-ups.js';

/**
 * A caller fails once this many of its leases have expired during event-loop stalls. Without a limit, a process that
 * always stalls for longer than `ttl` would retry forever.
 */
const MAX_MISSED_LEASES = 5;

/** The dependencies that the coordinators of all keys share. */
export interface QueueContext extends EngineContext {
  readonly wakeUps: WakeUps;
  readonly queueListener: QueueListener;
  readonly attemptTimer: AttemptTimer;
  /** Times callers that await the reply to another caller's attempt. Their time limit differs from an attempt's. */
  readonly firstTryTimer: AttemptTimer;
}

/** What the process does if an attempt finds the key taken. */
export type WaitMode =
  /** The process does not join the queue in Redis. */
  | { readonly kind: 'tries once' }
  /** The process joins the queue in Redis, which notifies it when the key is free or was handed to it. */
  | { readonly kind: 'waits in the queue' }
  /** The process joins the queue in Redis, but gets no notifications. It tries again after `ms`. */
  | { readonly kind: 'polls'; readonly ms: number };

/** One command that tries to acquire the key for a waiter. */
export interface Attempt {
  /** The attempt's sequence number among this process's attempts for the key. */
  readonly number: number;
  readonly waiter: Waiter;
  /** What the key holds if the attempt succeeds. */
  readonly value: string;
  /** When the attempt was sent, by `Clock.now()`. */
  readonly sentAt: number;
  readonly timing: Timing;
  /** How many fencing tokens to reserve. */
  readonly tokenCount: number;
  readonly mode: WaitMode;
  /** Whether the process may sleep much longer than usual before it retries, because all waiters have a long `wait`. */
  readonly allowsLongSleep: boolean;
}

/** The fields that queued attempts have in common with direct attempts, which bypass the queues. */
export type SentAttempt = Pick<Attempt, 'waiter' | 'value' | 'sentAt' | 'timing' | 'tokenCount'>;

/** A successful attempt. */
export interface Acquisition extends Omit<SentAttempt, 'timing'> {
  /** The first of the `tokenCount` fencing tokens that the attempt has reserved. */
  readonly fencingToken: number;
  /** How long Redis keeps the key, in ms, if that may be longer than the `ttl`. */
  readonly initialTtl?: number | undefined;
}

/** Receives the results of attempts. */
export interface AcquireListener {
  onAcquired(acquisition: Acquisition, now: number): void;
  /** Called when an attempt has ended without acquiring the key, and no retry is scheduled. */
  reconcile(): void;
}

/** Milliseconds since the attempt was sent, not counting event-loop stalls. */
export function redisTimeOf({ sentAt, timing }: SentAttempt, now: number): number {
  return now - sentAt - timing.stopwatch.blockedMs;
}

export function sendAttempt(store: LockStore, attempt: Attempt): Promise<AcquireOutcome> {
  const { waiter, value, tokenCount: tokens, mode, number } = attempt;
  const { key, options } = waiter.request;
  const { ttl } = options;

  // If an event-loop stall has already cost this waiter a lease, do not hold the command for batching until the end of
  // the event-loop turn. That could put it behind the next stall.
  const mayLinger = waiter.missedLeases === 0;
  if (mode.kind === 'tries once') return store.acquire({ key, value, ttl, tokens, mayLinger });

  const offer = hasOffer(attempt) ? { value, tokens, attempt: number } : undefined;
  const nextPollInMs = mode.kind === 'polls' ? mode.ms : undefined;
  return store.acquireOrQueue({ key, value, ttl, tokens, nextPollInMs, offer });
}

/** Turns an "acquired" reply into an `Acquisition`. Returns `undefined` if the lease may have expired by `now`. */
export function acquisitionOf(attempt: SentAttempt, outcome: AcquiredOutcome, now: number): Acquisition | undefined {
  const { waiter, value, tokenCount } = attempt;
  const { fencingToken, lasts, heldBackMs = 0, sentAt = attempt.sentAt + heldBackMs } = outcome;
  if (now >= leaseDeadline(sentAt, lasts ?? waiter.request.options.ttl)) return undefined;

  // Performance: list the fields, because spreading `attempt` would make an uncontended lock 5 % slower.
  return { waiter, value, sentAt, tokenCount, fencingToken, initialTtl: lasts };
}

/**
 * Handles an "acquired" reply that was read after its lease may have expired. If an event-loop stall was the cause,
 * returns `'send again'`, up to a limit. Otherwise returns the failure to report.
 */
export function recordMissedLease(
  { store, clock }: EngineContext,
  attempt: SentAttempt,
  outcome: AcquiredOutcome,
): 'send again' | StoreFailure {
  // An in-memory store is never slow, so always retry. The stopwatch would miss a jump of a test's fake timers.
  if (store.isInstant === true) return 'send again';

  const { blockedMs } = attempt.timing.stopwatch;
  const wasRedisInTime = acquisitionOf(attempt, outcome, clock.now() - blockedMs) !== undefined;
  if (!wasRedisInTime) return timeoutFailure('the lease expired before Redis replied');

  attempt.waiter.missedLeases += 1;
  if (attempt.waiter.missedLeases < MAX_MISSED_LEASES) return 'send again';

  return new BlockFailure(`${describeStall(blockedMs)}, so the lease had ended before it could be used`);
}

/** True if the attempt's "taken" reply also proves that `waiter` cannot get the key now. */
export function takenAppliesTo(attempt: Attempt, waiter: Waiter): boolean {
  const wanted = waiter.request.options.permits;
  const attempted = attempt.waiter.request.options.permits;
  const isQueuedBehind = attempt.waiter.isWaiting && !attempt.waiter.triesOnce;

  // If `waiter` arrived after the attempt was sent, the key may have been freed in between. The reply then only applies
  // if the caller for which the attempt was sent still waits ahead of `waiter`, and the two cannot share the key.
  if (!waiter.arrivedBefore(attempt.number)) return isQueuedBehind && !hasRoom([attempted], wanted);

  // An exclusive waiter needs a key without any holder, so a "taken" reply applies to it whatever was attempted.
  return isQueuedBehind || wanted === attempted || wanted === EXCLUSIVE;
}

/** Whether the waiters have changed so much since the attempt that the process has to send another one. */
export function isOutdated(attempt: Attempt, waiters: Pick<WaiterQueue, 'first' | 'hasOnlyLongWaits'>): boolean {
  const { first, hasOnlyLongWaits } = waiters;
  if (first === undefined) return true;
  if (attempt.allowsLongSleep && !hasOnlyLongWaits) return true;

  // The attempt is also outdated if its entry in the Redis queue no longer matches what the first waiter wants.
  const queuedFor = attempt.waiter.request;
  if (first.request === queuedFor || attempt.mode.kind === 'tries once') return false;
  if (first.request.options.permits !== queuedFor.options.permits) return true;
  return hasOffer(attempt) && !canShareValue(queuedFor, first.request);
}

/** True if the attempt leaves its value in the Redis queue, for Redis to write into the key on a release. */
function hasOffer({ mode, waiter }: Attempt): boolean {
  return mode.kind === 'waits in the queue' && waiter.acceptsGrant;
}
