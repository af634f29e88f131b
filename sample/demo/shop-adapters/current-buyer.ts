import { AsyncLocalStorage } from 'node:async_hooks';

/** The buyer of the request in progress. The page shows whose write was refused, but the app's store gets no buyer. */
export const currentBuyer = new AsyncLocalStorage<unknown>();

/** Middleware that sets `currentBuyer`. */
export function rememberBuyer(request: { body?: { buyer?: unknown } }, _response: unknown, next: () => void): void {
  currentBuyer.run(request.body?.buyer, next);
}
