import type { Observable, Subscriber, TeardownLogic } from 'rxjs';
import { nativeClock, type Timer } from '../../../util/time/clock.js';
import { inMicrotask } from '../../../util/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { LockedMethod } from '../method/locked-method.js';
import type { ObservableListener } from './watched-observable.js';

/**
 * How long an awaited Observable may go without a subscriber before the warning is logged. Code that awaits one on
 * purpose, as Nest does with a handler's result, subscribes right afterwards.
 */
const SUBSCRIBER_TIMEOUT_MS = 1_000;

const dropped = new FinalizationRegistry(warnOnce);

/**
 * Each method's current batch: the calls made before the next microtask. The value is their shared unregister token for
 * the `FinalizationRegistry`, which warns about Observables that never had a subscriber. So one subscription cancels
 * that warning for the whole batch.
 */
const batches = new Map<LockedMethod, object>();

const warnedMethods = new WeakSet<LockedMethod>();
const subscriptionCounts = new WeakMap<LockedMethod, number>();

/** How many times callers have subscribed to the Observables that direct calls of the method returned. */
export function subscriptionCountOf(method: LockedMethod): number {
  return subscriptionCounts.get(method) ?? 0;
}

/**
 * Warns if nobody subscribes to a locked method's Observable, because the method then never runs. That can be a
 * surprise: without `@WithLock()`, a method that returns `ClientProxy.emit()` sends even without a subscriber.
 *
 * A subscriber may arrive at any time, so this only warns in two cases: the Observable is awaited like a promise and
 * not subscribed to soon after, or it is garbage-collected without a subscription.
 */
export class SubscriberWatch implements ObservableListener {
  readonly #batch: object;
  #hasSubscriber = false;
  #timer: Timer;

  constructor(
    private readonly method: LockedMethod,
    private readonly runs: Observable<unknown>,
  ) {
    this.#batch = batchOf(method);
    dropped.register(this, method, this.#batch);
  }

  onAwait(): void {
    if (this.#hasSubscriber || warnedMethods.has(this.method)) return;
    const { method } = this;
    this.#timer ??= nativeClock.setTimer(SUBSCRIBER_TIMEOUT_MS, () => warnOnce(method), 'background');
  }

  onSubscribe(subscriber: Subscriber<unknown>): TeardownLogic {
    this.#hasSubscriber = true;
    subscriptionCounts.set(this.method, subscriptionCountOf(this.method) + 1);
    nativeClock.clearTimer(this.#timer);
    // Cancel the garbage-collection warning for all calls made together with this one. In `concat(save(1), save(2))`,
    // the second call rightly gets no subscriber if the first one fails.
    dropped.unregister(this.#batch);
    return this.runs.subscribe(subscriber);
  }
}

function batchOf(method: LockedMethod): object {
  const current = batches.get(method);
  if (current !== undefined) return current;

  const batch = {};
  batches.set(method, batch);
  inMicrotask(() => batches.delete(method));
  return batch;
}

function warnOnce(method: LockedMethod): void {
  if (!warnedMethods.has(method)) lockLog.neverSubscribed(method.target);
  warnedMethods.add(method);
}
