import type { Observable, Subscriber, TeardownLogic } from 'rxjs';
import { nativeClock, type Timer } from '../../engine/time/clock.js';
import { inMicrotask } from '../../engine/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import type { LockedMethod } from '../method/locked-method.js';
import type { ObservableListener } from './watched-observable.js';

/** Code that awaits an Observable on purpose, as Nest does in a request, subscribes right afterwards. */
const SUBSCRIBER_TIMEOUT_MS = 1_000;

const dropped = new FinalizationRegistry(warnOnce);

/** For each method, a token that its calls share until the next microtask. */
const batches = new Map<LockedMethod, object>();

/**
 * Warns if a call gets no subscriber. Without a lock, a method around `ClientProxy.emit()` would do its work
 * all the same.
 *
 * A subscriber may come at any time. So there are only two signs: the Observable is awaited like a promise, or it is
 * garbage-collected.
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
    if (this.#hasSubscriber || !this.method.state.mayWarnOfNoSubscriber) return;
    const { method } = this;
    this.#timer ??= nativeClock.setTimer(SUBSCRIBER_TIMEOUT_MS, () => warnOnce(method), 'background');
  }

  onSubscribe(subscriber: Subscriber<unknown>): TeardownLogic {
    this.#hasSubscriber = true;
    this.method.state.subscriptions += 1;
    nativeClock.clearTimer(this.#timer);
    // Calls that were made together may be the steps of a `concat()`, which need not reach all of them.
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

function warnOnce({ state, target }: LockedMethod): void {
  if (state.mayWarnOfNoSubscriber) lockLog.neverSubscribed(target);
  state.mayWarnOfNoSubscriber = false;
}
