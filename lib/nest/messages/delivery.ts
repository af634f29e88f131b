import { HttpException } from '@nestjs/common';
import { isObservable, Observable } from 'rxjs';
import { runWithMarker } from '../../engine/scope/async-scope.js';
import { WaitObserver } from '../../engine/scope/wait-observer.js';
import type { CancellationToken } from '../../engine/util/cancellation-token.js';
import { lockErrorOf } from '../../errors/lock-error-of.js';
import { unconverted } from '../transports/error-responses.js';
import { CLIENT_GONE } from '../transports/http.transport.js';
import type { Broker } from './broker.interface.js';
import type { MessageHandler } from './message-handlers.js';
import { isRecallable, MessageRecalled } from './recall.filter.js';
import { runToEnd } from './shared-events.js';
import { logUnhandled } from './unhandled-log.js';

/**
 * One message of a microservice on its way through one handler, outside of all interceptors. It guarantees two things:
 *
 * - If a lock keeps the message from being handled, the log names the handler. Nest does not tell a handler whether a
 *   sender waits for its response, so that goes for requests too.
 * - While the handler waits for any lock, the message stays with this consumer. If the broker recalls it anyway while
 *   the handler waits for its own lock, the method is left to the next delivery.
 */
export class Delivery extends WaitObserver {
  isOver = false;

  /** Why a lock was refused. It is only logged at the end, because an interceptor may retry. */
  #refusal: unknown;
  #recall: MessageRecalled | undefined;
  readonly #waits = new Set<{ readonly cancellation: CancellationToken | undefined }>();
  /** Passes an error to Nest, and unsubscribes from the interceptors. */
  #fail: ((error: unknown) => void) | undefined;
  #stopKeeping: (() => void) | undefined;

  constructor(
    private readonly handler: MessageHandler,
    private readonly broker: Broker | undefined,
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

  /** Runs the pipes and the method. The error of a lock that they use is noted before an interceptor can replace it. */
  runMethod(next: () => unknown): Promise<unknown> {
    this.#refusal = undefined;
    return Promise.resolve(next()).catch((error: unknown) => {
      this.#refusal ??= lockErrorOf(error);
      throw error;
    });
  }

  /** Performance: an async context slows down all promises, and only a broker needs to know of the waits. */
  #inScope<T>(body: () => T): T {
    return this.broker === undefined ? body() : runWithMarker(this, body);
  }

  #watch(result: Observable<unknown>): Observable<unknown> {
    return new Observable((subscriber) => {
      // A custom transport may subscribe again, to retry.
      this.isOver = false;
      this.#refusal = undefined;
      this.#recall = undefined;
      subscriber.add(() => this.#end());

      const fail = (error: unknown): void => {
        this.#end(error);
        subscriber.error(error);
      };
      this.#fail = fail;

      // An interceptor of the app may have replaced a recall with a value, or with another error.
      const observer = {
        next: (value: unknown) => (this.#recall ? fail(this.#recall) : subscriber.next(value)),
        complete: () => (this.#recall ? fail(this.#recall) : subscriber.complete()),
        error: (error: unknown) => fail(this.#recall ?? error),
      };
      return this.#inScope(() => result.subscribe(observer));
    });
  }

  #end(error?: unknown): void {
    if (this.isOver) return;

    this.isOver = true;
    // Background work may keep this object alive, and must not keep the response.
    this.#fail = undefined;
    this.#updateKeeping();
    this.#log(this.#recall ?? this.#refusal ?? lockErrorOf(error));
    keepOutOfNestLog(error);
  }

  // Waiting

  /** @param cancellation - only for the handler's own lock. Any other wait is in the middle of the method's work. */
  beginWait(cancellation?: CancellationToken): () => void {
    if (this.#recall !== undefined && cancellation !== undefined) {
      // An interceptor retries a recalled message, and might never give up.
      cancellation.cancel(this.#recall);
      this.#fail?.(this.#recall);
    }

    const wait = { cancellation };
    this.#waits.add(wait);
    this.#updateKeeping();

    return () => {
      this.#waits.delete(wait);
      this.#updateKeeping();
    };
  }

  get pending(): Promise<unknown> | undefined {
    return this.broker?.pending;
  }

  #updateKeeping(): void {
    const { broker } = this;
    if (this.#waits.size > 0 && !this.isOver) {
      this.#stopKeeping ??= broker?.keepMessage((cause) => this.#onRecall(broker, cause));
    } else {
      this.#stopKeeping?.();
      this.#stopKeeping = undefined;
    }
  }

  #onRecall(broker: Broker, cause: Error): void {
    // The reply to a heartbeat may come after Nest has got its result.
    if (this.isOver || !isRecallable(this.handler.method)) return;

    for (const { cancellation } of this.#waits) {
      if (cancellation === undefined) continue;

      this.#recall ??= new MessageRecalled(cause, broker.leaveMessage(cause));
      cancellation.cancel(this.#recall);
    }
  }

  // The log

  /** The handler has got its own lock, or its options have said what to do without one. */
  onDecided(): void {
    this.#refusal = undefined;
  }

  /** The handler has not got its own lock. After the timeout of an interceptor, this comes when the delivery is over. */
  onRefused(error: unknown): void {
    if (this.#recall !== undefined) return;

    this.#refusal = lockErrorOf(error) ?? describeOtherRefusal(error);
    if (this.isOver) this.#log(this.#refusal);
  }

  #log(refusal: unknown): void {
    if (refusal === undefined) return;

    const isFailedEvent = this.handler.isEvent && this.#recall === undefined;
    logUnhandled(isFailedEvent ? 'eventNotHandled' : 'messageNotHandled', this.handler.target, unconverted(refusal));
  }

  #onUnseenError(error: unknown): void {
    const isLogged = (this.#recall ?? this.#refusal ?? lockErrorOf(error)) !== undefined;
    if (!isLogged) this.#log(error);
  }
}

/** An error of the app is not quoted, because it may contain the data of the message. */
function describeOtherRefusal(error: unknown): string {
  return error === CLIENT_GONE
    ? 'Its sender disconnected, or an interceptor gave up, while it waited for its lock.'
    : 'A function of its @WithLock(), such as the key or onBusy, threw an error.';
}

/**
 * Nest logs the error of each event, unless it is an `IntrinsicException`. It treats the event as failed either way.
 * Nest 10 lacks that class, so it is found as the parent of `HttpException`, which is `Error` there.
 */
function keepOutOfNestLog(error: unknown): void {
  const isErrorOfEvent = unconverted(error) !== error && Object.getPrototypeOf(error) === Error.prototype;
  if (isErrorOfEvent) Reflect.setPrototypeOf(error as Error, Reflect.getPrototypeOf(HttpException.prototype));
}
