import { isObservable, Observable, of, type Subscriber } from 'rxjs';
import { takeUntil, tap } from 'rxjs/operators';
import { currentScope, runInScope, type Scope } from '../../engine/scope/async-scope.js';
import { inMicrotask } from '../../engine/time/real-time.js';
import { CancellationToken } from '../../engine/util/cancellation-token.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { isThenable } from '../../nest/reflection/thenable.js';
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
 * One subscription to a locked method. It holds the lock until the method's Observable ends or is unsubscribed from.
 *
 * `await firstValueFrom(…)` continues at the first value, without waiting for completion. As after any awaited call,
 * the lock should be released by then, and a lost lock reported. So the latest value is held back for one microtask. If
 * the Observable completes in that time, the value is only emitted after the release.
 */
class LockedSubscription {
  /**
   * The locks that the subscriber held when it subscribed. Values are emitted in this scope, so that the subscriber is
   * not mistaken for the holder of the method's lock. If it acquires the same key, it waits like any other caller.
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
      // `rest` is an Observable of the held-back last value or, if the call was skipped, the fallback.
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

    // The source's teardown, such as `finalize()`, runs while the lock is still held. Trigger it in the lock's async
    // context, even if the subscriber unsubscribes from outside, so that the teardown is recognised as the holder.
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
