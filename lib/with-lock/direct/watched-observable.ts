import { Observable, type Subscriber, type TeardownLogic } from 'rxjs';
import { watchMissingMembers } from './missing-members.js';

export interface ObservableListener {
  onSubscribe(subscriber: Subscriber<unknown>): TeardownLogic;
  onAwait(): void;
}

/** An Observable that notices when it is awaited, because `await` looks for `then()`. */
export class WatchedObservable extends Observable<unknown> {
  readonly #listener: ObservableListener;
  #wasSubscribed = false;

  static {
    // Some decorators recognise an Observable by the name of its constructor.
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

  /** Returns `false` for Observables of other classes. */
  static wasSubscribed(observable: object): boolean {
    return #wasSubscribed in observable && observable.#wasSubscribed;
  }
}
