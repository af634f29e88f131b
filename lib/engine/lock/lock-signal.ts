/**
 * Creates the controller for the signal of a lock. Whenever code reads the state of that signal, `beforeRead` runs
 * first and may abort it. Code that has blocked the event loop thus notices a loss before any timer could fire.
 */
export function newLockController(beforeRead: () => void): AbortController {
  const controller = new AbortController();
  const { signal } = controller;
  const prototype = Object.getPrototypeOf(signal) as AbortSignal;

  const read = (property: 'aborted' | 'reason'): unknown => {
    beforeRead();
    return Reflect.get(prototype, property, signal);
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
