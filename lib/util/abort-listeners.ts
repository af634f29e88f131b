import { CancellationToken, type AbortSignalLike } from './cancellation-token.js';

/** Called once, when the signal aborts. */
export interface AbortHandler {
  handleEvent(): void;
}

/**
 * The handlers of one signal. They share one listener, because some signals warn of a leak if they have more than ten.
 */
interface Subscription {
  readonly handlers: Set<AbortHandler>;
  readonly listener: () => void;
}

const subscriptions = new WeakMap<AbortSignalLike, Subscription>();

/** Calls `handler` when the signal aborts. Throws if the object is not a signal. */
export function listenForAbort(signal: AbortSignalLike, handler: AbortHandler): void {
  // A `CancellationToken` never warns of a listener leak, so its handlers need not share a listener.
  if (signal instanceof CancellationToken) {
    signal.addEventListener('abort', handler);
    return;
  }

  const subscription = subscriptions.get(signal);
  if (subscription !== undefined) {
    subscription.handlers.add(handler);
    return;
  }

  const handlers = new Set([handler]);
  // The listener must be a function, because signals based on Node's EventEmitter cannot call `handleEvent()` objects.
  const listener = (): void => {
    subscriptions.delete(signal);
    // Remove the listener explicitly, because some signal implementations ignore `once`.
    signal.removeEventListener('abort', listener);
    for (const each of handlers) each.handleEvent();
  };

  signal.addEventListener('abort', listener, { once: true });
  subscriptions.set(signal, { handlers, listener });
}

export function stopListening(signal: AbortSignalLike, handler: AbortHandler): void {
  if (signal instanceof CancellationToken) {
    signal.removeEventListener('abort', handler);
    return;
  }

  const subscription = subscriptions.get(signal);
  if (subscription === undefined) return;

  const wasListening = subscription.handlers.delete(handler);
  if (!wasListening || subscription.handlers.size > 0) return;

  subscriptions.delete(signal);
  signal.removeEventListener('abort', subscription.listener);
}

/** Settles like `work`, or rejects with the signal's reason as soon as the signal aborts. */
export function unlessAborted<T>(signal: AbortSignalLike | undefined, work: Promise<T>): Promise<T> {
  if (signal === undefined) return work;

  return new Promise<T>((resolve, reject) => {
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- what the caller aborted with
    const handler = { handleEvent: (): void => reject(signal.reason) };
    if (signal.aborted) handler.handleEvent();
    else listenForAbort(signal, handler);
    work.finally(() => stopListening(signal, handler)).then(resolve, reject);
  });
}

/**
 * Cancels `token` if `signal` aborts during `work`. Afterwards it removes its listener, because the signal may live as
 * long as the app.
 */
export async function cancelWith<T>(
  signal: AbortSignalLike,
  token: CancellationToken,
  work: () => Promise<T>,
): Promise<T> {
  const handler = { handleEvent: () => token.cancel(signal.reason) };
  if (signal.aborted) handler.handleEvent();
  else listenForAbort(signal, handler);

  try {
    return await work();
  } finally {
    stopListening(signal, handler);
  }
}
