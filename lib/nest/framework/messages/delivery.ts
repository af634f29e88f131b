import { HttpException } from '@nestjs/common';
import { isObservable, Observable } from 'rxjs';
// Before 7.2, rxjs exports its operators only from this path.
import { tap } from 'rxjs/operators';
import { lockErrorOf } from '../../../api/errors/lock-error-of.js';
import type { Arrival } from '../../../locks/engine/scope/arrival.js';
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
import { WaitObserver } from '../../../locks/engine/scope/wait-observer.js';
import { unconverted } from '../transports/error-responses.js';
import { CLIENT_GONE } from '../transports/http.transport.js';
import type { Heartbeats } from './kafka-heartbeats.js';
import type { MessageHandler } from './message-handlers.js';
import { runToEnd } from './shared-events.js';
import { logUnhandled } from './unhandled-log.js';

/**
 * Tracks one microservice message through one handler, wrapping all its interceptors. It guarantees three things:
 *
 * - The message requests its locks after the messages that arrived before it.
 * - If a lock keeps the message from being handled, the log names the handler. Nest does not tell a handler whether a
 *   sender waits for its response, so requests are logged as well as events.
 * - While the handler waits for any lock, a Kafka consumer sends heartbeats.
 *
 * The handler keeps waiting for its lock even if the consumer loses its channel or its group, because redelivery is
 * never certain: the message may expire, the broker may restart, a new group has no offset, and the app may drop
 * duplicates.
 */
export class Delivery extends WaitObserver {
  isOver = false;

  /** Why a lock was refused. It is only logged at the end, because an interceptor may retry. */
  #refusal: unknown;
  #waits = 0;

  constructor(
    private readonly handler: MessageHandler,
    private readonly arrival: Arrival,
    private readonly heartbeats: Heartbeats | undefined,
  ) {
    super();
  }

  /** @param handle - resolves with the result of the method, or with an Observable if it has interceptors. */
  run(handle: () => unknown): Promise<unknown> {
    // Performance: this and `runMethod()` are not async, which saves promises for each message.
    return Promise.resolve(this.#inScope(handle)).then(
      (result) => this.#onResult(result),
      (error: unknown) => {
        this.#end(error);
        throw error;
      },
    );
  }

  #onResult(result: unknown): unknown {
    if (!isObservable(result)) {
      this.#end();
      return result;
    }

    const watched = this.#watch(result);
    return this.handler.isSharedEvent ? runToEnd(watched, (error) => this.#onUnseenError(error)) : watched;
  }

  /** Runs the pipes and the method. If they throw a lock error, records it before an interceptor can replace it. */
  runMethod(next: () => unknown): Promise<unknown> {
    this.#refusal = undefined;
    return Promise.resolve(next()).catch((error: unknown) => {
      const isNewRefusal = this.#refusal === undefined && lockErrorOf(error) !== undefined;
      if (isNewRefusal) this.onRefused(error);
      throw error;
    });
  }

  /**
   * Runs `body` so that its locks are requested in arrival order and, for Kafka, its lock waits call `beginWait()`.
   *
   * Performance: observing waits takes a further async context. So other transports skip it.
   */
  #inScope<T>(body: () => T): T {
    return this.arrival.run(this.heartbeats === undefined ? body : () => runWithMarker(this, body));
  }

  #watch(result: Observable<unknown>): Observable<unknown> {
    return new Observable((subscriber) => {
      // A custom transport may subscribe again, to retry.
      this.isOver = false;
      this.#refusal = undefined;
      subscriber.add(() => this.#end());

      const watched = result.pipe(tap({ error: (error: unknown) => this.#end(error) }));
      return this.#inScope(() => watched.subscribe(subscriber));
    });
  }

  #end(error?: unknown): void {
    if (this.isOver) return;

    this.isOver = true;
    this.#updateHeartbeats();
    this.#log(this.#refusal ?? lockErrorOf(error));
    keepOutOfNestLog(error);
  }

  // Waiting

  beginWait(): () => void {
    this.#waits += 1;
    this.#updateHeartbeats();

    return () => {
      this.#waits -= 1;
      this.#updateHeartbeats();
    };
  }

  #updateHeartbeats(): void {
    if (this.#waits > 0 && !this.isOver) this.heartbeats?.start();
    else this.heartbeats?.stop();
  }

  // The log

  /** Clears an earlier refusal: `@WithLock()` has now acquired the lock, or its options say how to do without it. */
  onDecided(): void {
    this.#refusal = undefined;
  }

  /**
   * Records why a lock was refused, to log it when the delivery ends. If the delivery has already ended, because Nest
   * or an interceptor unsubscribed, the refusal is logged at once.
   */
  onRefused(error: unknown): void {
    this.#refusal = lockErrorOf(error) ?? describeOtherRefusal(error);
    if (this.isOver) this.#log(this.#refusal);
  }

  #log(refusal: unknown): void {
    if (refusal === undefined) return;

    const { isEvent, target } = this.handler;
    logUnhandled(isEvent ? 'eventNotHandled' : 'messageNotHandled', target, unconverted(refusal));
  }

  #onUnseenError(error: unknown): void {
    const isLogged = (this.#refusal ?? lockErrorOf(error)) !== undefined;
    if (!isLogged) this.#log(error);
  }
}

/** The log text for a refusal that is not a lock error. It omits the app's error, which may contain message data. */
function describeOtherRefusal(error: unknown): string {
  return error === CLIENT_GONE
    ? 'Its sender disconnected, or an interceptor gave up, while it waited for its lock.'
    : 'One of its @WithLock() functions, such as the key or onBusy, threw an error.';
}

/**
 * Keeps Nest from logging an event's lock error a second time, by making it an `IntrinsicException`. Nest does not log
 * those, but still treats the event as failed. Nest 10 lacks that class, so instead of importing it, this takes the
 * parent of `HttpException`, which is plain `Error` in Nest 10.
 */
function keepOutOfNestLog(error: unknown): void {
  const isErrorOfEvent = unconverted(error) !== error && Object.getPrototypeOf(error) === Error.prototype;
  if (isErrorOfEvent) Reflect.setPrototypeOf(error as Error, Reflect.getPrototypeOf(HttpException.prototype));
}
