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

/** The result of a method that declares an Observable. Each subscription runs the method under its own lock. */
export function observeLocked(call: DirectCall): Observable<unknown> {
  const asCaller = captureCaller();
  const runs = new Observable((subscriber) => new LockedSubscription(call, asCaller, subscriber).start());
  return new WatchedObservable(new SubscriberWatch(call.method, runs));
}

/** Treats a value as Nest treats the return value of a handler. */
export function asObservable(value: unknown): Observable<unknown> {
  return isObservable(value) ? value : of(value);
}

/**
 * One subscription, as a call that lasts until the method's Observable ends or the subscriber leaves.
 *
 * A subscriber such as `firstValueFrom()` does not wait for the end. Like the caller of a promise, it has to find the
 * lock free, and learn of a loss. So a value is held back for a microtask. If the Observable completes in that time,
 * the value is emitted after the release.
 */
class LockedSubscription {
  /** The subscriber does not hold the lock. If it asks for the same key, it has to wait like any other caller. */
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
      // This is the last value, or the fallback of a call that has not run.
      (rest) => asObservable(rest).subscribe(subscriber),
      (error: unknown) => subscriber.error(error),
    );
  }

  /** Runs under the lock. Resolves with what is left to emit. */
  async #run(lock: Lock | undefined): Promise<Observable<unknown>> {
    const { call, asCaller, subscriber } = this;
    if (subscriber.closed) return of();

    // A decorator below the lock may return a promise of the Observable.
    const result = asCaller(() => call.body(lock));
    const source = asObservable(isThenable(result) ? await result : result);

    // The teardown of the source still has the lock, and has to find it.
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

  /** The subscriber may make the source emit again, so the list can grow during this loop. */
  #emitAllBut(count: number): void {
    while (this.#heldBack.length > count) {
      const value = this.#heldBack.shift();
      runInScope(this.#scopeOfSubscriber, () => this.subscriber.next(value));
    }
  }
}
