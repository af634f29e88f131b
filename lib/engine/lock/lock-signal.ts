import { newAbortController } from '../util/cancellation-token.js';

/**
 * Makes the signal of a lock. `look` runs whenever code reads whether the signal has aborted, and may abort it first.
 * So code that has blocked the event loop notices a loss before any timer can ring.
 */
export function newLockController(look: () => void): AbortController {
  const controller = newAbortController();
  const { signal } = controller;
  const plain = Object.getPrototypeOf(signal) as AbortSignal;
  const read = (property: 'aborted' | 'reason'): unknown => {
    look();
    return Reflect.get(plain, property, signal);
  };
  const throwIfAborted = (): void => {
    if (read('aborted') === true) throw signal.reason;
  };
  Object.defineProperties(signal, {
    aborted: { configurable: true, get: () => read('aborted') },
    reason: { configurable: true, get: () => read('reason') },
    throwIfAborted: { configurable: true, writable: true, value: throwIfAborted },
  });
  return controller;
}
