import { CancellationToken, type AbortSignalLike } from './cancellation-token.js';

/** Called once, when the signal aborts. */
export interface AbortHandler {
  handleEvent(): void;
}

/** The handlers of each signal. They share one listener, because Node warns of a leak from the eleventh on. */
const audiences = new WeakMap<
  AbortSignalLike,
  { readonly handlers: Set<AbortHandler>; readonly listener: () => void }
>();

/** Calls `handler` when the signal aborts. Throws if the object is not a signal. */
export function listenForAbort(signal: AbortSignalLike, handler: AbortHandler): void {
  // Belongs to a single request, and does not warn.
  if (signal instanceof CancellationToken) return signal.addEventListener('abort', handler);
  const audience = audiences.get(signal);
  if (audience !== undefined) return void audience.handlers.add(handler);
  const handlers = new Set([handler]);
  // A function, because signals based on Node's EventEmitter cannot call objects.
  const listener = (): void => {
    audiences.delete(signal);
    // Some signals ignore `once`.
    signal.removeEventListener('abort', listener);
    for (const each of handlers) each.handleEvent();
  };
  signal.addEventListener('abort', listener, { once: true });
  audiences.set(signal, { handlers, listener });
}

/** Removes the handler, and with the last one the listener. */
export function stopListening(signal: AbortSignalLike, handler: AbortHandler): void {
  if (signal instanceof CancellationToken) return signal.removeEventListener('abort', handler);
  const audience = audiences.get(signal);
  if (audience?.handlers.delete(handler) !== true || audience.handlers.size > 0) return;
  audiences.delete(signal);
  signal.removeEventListener('abort', audience.listener);
}

/** Settles like `work`, or rejects with the signal's reason as soon as the signal aborts. */
export function unlessAborted<T>(signal: AbortSignalLike | undefined, work: Promise<T>): Promise<T> {
  if (signal === undefined) return work;
  return new Promise<T>((resolve, reject) => {
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- what the caller aborted with
    const handler = { handleEvent: (): void => reject(signal.reason) };
    if (signal.aborted) handler.handleEvent();
    listenForAbort(signal, handler);
    work.finally(() => stopListening(signal, handler)).then(resolve, reject);
  });
}

/**
 * Cancels `wait` if `signal` aborts during `work`. Afterwards it removes its listener, because the signal may live as
 * long as the app.
 */
export async function cancelWith<T>(
  signal: AbortSignalLike,
  wait: CancellationToken,
  work: () => Promise<T>,
): Promise<T> {
  const handler = { handleEvent: () => wait.cancel(signal.reason) };
  if (signal.aborted) handler.handleEvent();
  else listenForAbort(signal, handler);
  try {
    return await work();
  } finally {
    stopListening(signal, handler);
  }
}
