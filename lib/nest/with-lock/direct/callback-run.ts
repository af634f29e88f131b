import { Subject, type Observable, type ObservableNotification, type Subscriber } from 'rxjs';
import { dematerialize, materialize } from 'rxjs/operators';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import type { ObservableListener } from './watched-observable.js';

/** Limits the values buffered for a late subscriber. A run may emit forever, and usually nobody subscribes to it. */
const MAX_KEPT_VALUES = 1_000;

type Message = ObservableNotification<unknown>;

/**
 * Runs the Observable from one call of a locked method that Nest never subscribes to, such as a `@Cron()` method. This
 * class subscribes in Nest's place, as soon as the Observable is awaited. See ../observable-callbacks.ts.
 *
 * The app may also call the method, await the Observable and then subscribe. The `await` has already started the
 * method, which must not run twice. So the first subscriber joins that run, and receives the values that it missed.
 */
export class CallbackRun implements ObservableListener {
  #status: 'idle' | 'unobserved' | 'overflowed' | 'subscribed' = 'idle';
  /** The notifications emitted before the first subscriber arrived. They are replayed to that subscriber. */
  #backlog: Message[] = [];
  readonly #messages = new Subject<Message>();
  #stop: (() => void) | undefined;

  constructor(
    private readonly target: string,
    private readonly result: Observable<unknown>,
    /** Called with an error that was not delivered to any subscriber. */
    private readonly onError: (error: unknown) => void,
  ) {}

  onAwait(): void {
    if (this.#status !== 'idle') return;

    this.#status = 'unobserved';
    const subscription = this.result.pipe(materialize()).subscribe((message) => this.#onMessage(message));
    this.#stop = () => subscription.unsubscribe();
  }

  onSubscribe(subscriber: Subscriber<unknown>): void {
    if (this.#status === 'overflowed') throw tooLate(this.target);

    const hasRunToJoin = this.#status === 'unobserved';
    this.#status = 'subscribed';
    if (hasRunToJoin) this.#join(subscriber);
    else this.result.subscribe(subscriber);
  }

  #join(subscriber: Subscriber<unknown>): void {
    subscriber.add(this.#stop);
    this.#messages.pipe(dematerialize()).subscribe(subscriber);
    for (const message of this.#backlog.splice(0)) this.#messages.next(message);
  }

  #onMessage(message: Message): void {
    if (this.#status === 'subscribed') {
      this.#messages.next(message);
      return;
    }

    if (message.kind === 'E') this.onError(message.error);
    if (message.kind === 'N' && this.#backlog.length === MAX_KEPT_VALUES) {
      this.#status = 'overflowed';
      this.#backlog = [];
    }
    if (this.#status === 'unobserved') this.#backlog.push(message);
  }
}

function tooLate(target: string): RedisLockOptionsError {
  const message =
    `${target} started when its Observable was awaited, and has emitted more than ${MAX_KEPT_VALUES} values since. ` +
    'Subscribe right after the call.';
  return new RedisLockOptionsError({ option: target, message });
}
