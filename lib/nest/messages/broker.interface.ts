import type { Observable } from 'rxjs';

/** A broker that lends a message to its consumer, and may recall it to deliver it again. An object serves one message. */
export interface Broker {
  /** A command of `keepMessage()` that the handler must not overtake. Never rejects. */
  readonly pending?: Promise<unknown> | undefined;

  /**
   * Keeps the message with this consumer for as long as possible.
   *
   * @param onRecall - may be called synchronously, and more than once.
   * @returns a function that stops this.
   */
  keepMessage(onRecall: (cause: Error) => void): () => void;

  /** The result for Nest's server that leaves a recalled message to its next delivery. */
  leaveMessage(cause: Error): Observable<never>;
}
