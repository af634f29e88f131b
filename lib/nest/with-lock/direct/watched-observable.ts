import { Observable, type Subscriber, type TeardownLogic } from 'rxjs';
import { watchMissingMembers } from './missing-members.js';

export interface ObservableListener {
  onSubscribe(subscriber: Subscriber<unknown>): TeardownLogic;
  onAwait(): void;
}

/** An Observable that notifies a listener when it is subscribed to or awaited. A read of `then` reveals the `await`. */
export class WatchedObservable extends Observable<unknown> {
  readonly #listener: ObservableListener;
  #wasSubscribed = false;

  static {
    // Pose as a plain `Observable`, because some decorators recognise one by `constructor.name`.
    this.prototype.constructor = Observable;
    watchMissingMembers(this, ['then'], (observable) => {
      if (#listener in observable) observable.#listener.onAwait();
    });
  }

  constructor(listener: ObservableListener) {
    super((subscriber) => {
      this.#wasSubscribed = true;
      return listener.onSubscribe(subscriber);
    });
    this.#listener = listener;
  }

  /** True if `observable` is a `WatchedObservable` that has had a subscriber. */
  static wasSubscribed(observable: object): boolean {
    return #wasSubscribed in observable && observable.#wasSubscribed;
  }
}
