// Special case: another interceptor or decorator retries the method, or stops waiting for it after a timeout.
import type { Subscription } from 'rxjs';
import { WaitGroup } from '../../../util/wait-group.js';
import { isThenable } from '../../framework/reflection/thenable.js';

/**
 * Tracks the runs of the method within one request. Usually there is just one. But after a timeout, the method keeps
 * running and still needs the lock, so a retry is queued behind it. A queued retry runs even if the request ends in the
 * meantime.
 */
export class MethodRuns {
  #latest: Promise<void> | undefined;
  #subscriptions: WaitGroup | undefined;

  /** Resolves when the method's latest run has settled. `undefined` while no run is in progress or queued. */
  get latest(): Promise<void> | undefined {
    return this.#latest;
  }

  get isActive(): boolean {
    return this.#latest !== undefined || (this.#subscriptions?.count ?? 0) > 0;
  }

  /**
   * Treats the method as running until `result` has settled.
   *
   * @param onReturned - called with the resolved result, before the next run starts. Not called after a failure.
   */
  add(result: unknown, onReturned: (value: unknown) => void): void {
    const onSettled = (): void => {
      if (this.#latest === settled) this.#latest = undefined;
    };
    // Attach this `then()` before Nest attaches its own. The run is then already marked as finished when Nest emits the
    // result, so the lock can be released before the response is sent.
    const settled: Promise<void> = Promise.resolve(result).then((value) => {
      onSettled();
      onReturned(value);
    }, onSettled);

    this.#latest = isThenable(result) ? settled : undefined;
  }

  /**
   * Treats the method as running until `subscription` ends. A method that returns an Observable keeps working for as
   * long as an inner interceptor is subscribed.
   */
  track(subscription: Subscription): void {
    this.#subscriptions ??= new WaitGroup();
    this.#subscriptions.add();
    subscription.add(() => this.#subscriptions?.done());
  }

  /** Resolves when the runs and subscriptions have ended. */
  async wait(): Promise<void> {
    await Promise.all([this.#latest, this.#subscriptions?.wait()]);
  }
}
