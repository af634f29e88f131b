/*
 * Keeps a locked handler running when its event has other handlers too. Nest 10, and 11 and 12 up to at least 11.2.6
 * and 12.1.1, unsubscribe from all of an event's handlers as soon as one fails or ends without a value. A handler
 * without interceptors runs anyway. But a locked handler has an interceptor, so it only runs while it has a subscriber.
 */
import { defer, ReplaySubject, type Observable } from 'rxjs';
// Before 7.2, rxjs exports its operators only from this path.
import { tap } from 'rxjs/operators';
import { realSetImmediate } from '../../../util/time/real-time.js';

/**
 * Subscribes to `source` now, and lets it run to its end. The first subscriber to the result joins that run. A later
 * one, such as a transport that retries, starts a new run.
 *
 * @param onUnseenError - gets an error that the first subscriber has missed.
 */
export function runToEnd(source: Observable<unknown>, onUnseenError: (error: unknown) => void): Observable<unknown> {
  const run = new ReplaySubject<unknown>(1);
  let isErrorSeen = false;
  let isJoined = false;

  const onError = (error: unknown): void => {
    run.error(error);
    if (isErrorSeen) return;

    // Nest may still subscribe, a few microtasks later.
    realSetImmediate(() => {
      if (!isErrorSeen) onUnseenError(error);
    });
  };
  source.subscribe({ next: (value) => run.next(value), error: onError, complete: () => run.complete() });

  return defer(() => {
    if (isJoined) return source;

    isJoined = true;
    return run.pipe(tap({ error: () => (isErrorSeen = true) }));
  });
}
