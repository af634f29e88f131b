import { isObservable, Observable, of, type Subscriber } from 'rxjs';
import { takeUntil, tap } from 'rxjs/operators';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import { currentScope, runInScope, type Scope } from '../../../locks/engine/scope/async-scope.js';
import { CancellationToken } from '../../../util/cancellation-token.js';
import { inMicrotask } from '../../../util/time/real-time.js';
import { isThenable } from '../../framework/reflection/thenable.js';
import { lossToThrow } from '../call/call-policy.js';
import type { DirectCall } from '../method/locked-method.js';
import { captureCaller, type AsCaller } from './caller-context.js';
import { acquireForDirectCall, callLocked } from './direct-call.js';
import { SubscriberWatch } from './subscriber-watch.js';
import { WatchedObservable } from './watched-observable.js';

const UNSUBSCRIBED = new Error('The subscriber left while it waited for the lock.');

/**
 * Locks a direct call of a method whose declared return type is `Observable`. Nothing runs until the caller subscribes.
 * Each subscription acquires the lock and calls the method.
 */
export function observeLocked(call: DirectCall): Observable<unknown> {
  const asCaller = captureCaller();
  const runs = new Observable((subscriber) => new LockedSubscription(call, asCaller, subscriber).start());
  return new WatchedObservable(new SubscriberWatch(call.method, runs));
}

/** Wraps a value in an Observable unless it already is one, as Nest does with a handler's return value. */
export function asObservable(value: unknown): Observable<unknown> {
  return isObservable(value) ? value : of(value);
}

/**
 * One subscription to a locked method. It holds the lock until the method's Observable ends or the subscriber leaves.
 */
class LockedSubscription {
  /**
   * The locks that the subscriber held when it subscribed. We put this list back into the async context to emit each
   * value. Otherwise the subscriber would seem to hold the method's lock, and could not wait for it like other callers.
   */
  readonly #scopeOfSubscriber: Scope | undefined = currentScope();
  readonly #heldBack: unknown[] = [];

  constructor(
    private readonly call: DirectCall,
    private readonly asCaller: AsCaller,
    private readonly subscriber: Subscriber<unknown>,
  ) {}

  start(): void {
    const { call, asCaller, subscriber } = this;
    const cancellation = new CancellationToken();
    subscriber.add(() => cancellation.cancel(UNSUBSCRIBED));

    const body = (lock: Lock | undefined): Promise<unknown> => this.#run(lock);
    callLocked({ ...call, body }, () => asCaller(() => acquireForDirectCall(call, cancellation))).then(
      // The method's last value may have been held back until the lock was released, so emit it now. If the method was
      // skipped, `rest` is the fallback result instead.
      (rest) => asObservable(rest).subscribe(subscriber),
      (error: unknown) => subscriber.error(error),
    );
  }

  /** Calls the method and forwards its values. Resolves at the end, with an Observable of any value still held back. */
  async #run(lock: Lock | undefined): Promise<Observable<unknown>> {
    const { call, asCaller, subscriber } = this;
    if (subscriber.closed) return of();

    // Another decorator below `@WithLock()` may be async, and so wrap the Observable in a promise.
    const result = asCaller(() => call.body(lock));
    const source = asObservable(isThenable(result) ? await result : result);

    // Unsubscribing runs the method's cleanup code, such as `finalize()`, while the lock is still held. The subscriber
    // may unsubscribe from any async context. Switch to the lock's context, so the cleanup code is seen as the holder.
    const scopeOfLock = currentScope();
    const left = new Observable<void>((end) => subscriber.add(() => runInScope(scopeOfLock, () => end.next())));
    const failIfLost = (): void => {
      const loss = lossToThrow(call.method, lock);
      if (loss !== undefined) throw loss;
    };

    return new Promise((resolve, reject) => {
      source.pipe(tap(failIfLost), takeUntil(left)).subscribe({
        next: (value) => this.#holdBack(value),
        error: reject,
        complete: () => resolve(of(...this.#heldBack.splice(0))),
      });
    });
  }

  /**
   * Delays the newest value by one microtask, in case it is the last. If the Observable completes in that time, the
   * lock is released first, and the value is emitted afterwards.
   *
   * This is for `await firstValueFrom(…)`, which resumes as soon as it gets a value. Without the delay, the caller
   * would resume before the release, and could miss the error for a lost lock.
   */
  #holdBack(value: unknown): void {
    this.#heldBack.push(value);
    this.#emitAllBut(1);
    inMicrotask(() => this.#emitAllBut(0));
  }

  /**
   * Emits the oldest held-back values until only `count` remain. The subscriber may make the source emit again
   * synchronously, so `#heldBack` can grow during the loop.
   */
  #emitAllBut(count: number): void {
    while (this.#heldBack.length > count) {
      const value = this.#heldBack.shift();
      runInScope(this.#scopeOfSubscriber, () => this.subscriber.next(value));
    }
  }
}
