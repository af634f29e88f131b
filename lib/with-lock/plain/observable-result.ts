/*
 * Decides when a plain call of a method that declares an Observable runs.
 *
 * Such a call waits for its subscriber. But Nest never subscribes to its callbacks, such as a method under `@Cron()`,
 * and without a lock their bodies would run. So those calls start by themselves.
 *
 * The app may call the same method, and subscribe later. Only one thing tells the two callers apart: Nest awaits the
 * result. Where that cannot be seen, each call counts as one of Nest.
 */
import { Observable, ReplaySubject, type Subscriber, type TeardownLogic } from 'rxjs';
import { inMicrotask } from '../../engine/time/real-time.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { resultUseOf, type ResultUse } from '../../nest/callbacks.js';
import { findMethod } from '../../nest/discovery.js';
import { originalOf } from '../../nest/replacement.js';
import type { PlainCall } from '../locked-method.js';
import { observeLocked } from './locked-observable.js';
import { watchMissingMembers } from './missing-members.js';
import { SubscriberWatch } from './subscriber-watch.js';

/** A run that has started by itself may emit for ever, so it keeps only this many values for a late subscriber. */
const MAX_REPLAYED_VALUES = 1_000;

export function observableResultOf(call: PlainCall): Observable<unknown> {
  const { use, isWrapped } = describeCallers(call);
  const runs = observeLocked(call);

  if (use === undefined) {
    const watch = new SubscriberWatch(call.method, runs);
    // An async decorator awaits the result too, and its own caller may subscribe much later.
    return new ObservableResult(watch, isWrapped ? undefined : () => watch.expectSubscriber());
  }

  const callback = new CallbackRuns(call.method.target, runs);
  if (use === 'ignores' || isWrapped) inMicrotask(() => callback.start());
  return new ObservableResult(callback, () => callback.start());
}

interface Callers {
  readonly use: ResultUse | undefined;
  /** Whether another decorator or an override gets the result first, and may return something else. */
  readonly isWrapped: boolean;
}

function describeCallers({ self, method: { propertyKey, original } }: PlainCall): Callers {
  const prototype = Reflect.getPrototypeOf(Object(self) as object) ?? {};
  const called = findMethod(prototype, propertyKey) ?? original;
  return {
    use: resultUseOf(prototype.constructor, propertyKey, called),
    isWrapped: originalOf(called) !== originalOf(original),
  };
}

interface Source {
  subscribe(subscriber: Subscriber<unknown>): TeardownLogic;
}

/** An Observable that notices when it is awaited, because `await` looks for `then()`. */
class ObservableResult extends Observable<unknown> {
  readonly #onAwait: (() => void) | undefined;

  static {
    watchMissingMembers(this, ['then'], (result) => {
      if (#onAwait in result) result.#onAwait?.();
    });
  }

  constructor(runs: Source, onAwait: (() => void) | undefined) {
    super((subscriber) => runs.subscribe(subscriber));
    this.#onAwait = onAwait;
  }
}

/** The runs for one call of a callback. If one starts by itself, the first subscriber joins it and causes no other. */
class CallbackRuns implements Source {
  #hasStarted = false;
  #unclaimed: Observable<unknown> | undefined;

  constructor(
    private readonly target: string,
    private readonly runs: Observable<unknown>,
  ) {}

  start(): void {
    if (this.#hasStarted) return;
    this.#hasStarted = true;

    const values = new ReplaySubject(MAX_REPLAYED_VALUES);
    const run = this.runs.subscribe(values);
    this.#unclaimed = new Observable((subscriber) => {
      subscriber.add(run);
      return values.subscribe(subscriber);
    });

    values.subscribe({
      error: (error: unknown) => {
        if (this.#unclaimed !== undefined) lockLog.callbackFailed(this.target, error);
      },
    });
  }

  subscribe(subscriber: Subscriber<unknown>): TeardownLogic {
    const run = this.#unclaimed ?? this.runs;
    this.#unclaimed = undefined;
    this.#hasStarted = true;
    return run.subscribe(subscriber);
  }
}
