/** Whether a lock's holders should stop, and why. Only the first reason counts. */
export class LockSignal {
  #isAborted = false;
  #reason: unknown;
  /** Performance: this costs more than the rest of a lock, so it is created on first use. */
  #controller: AbortController | undefined;

  constructor(private readonly beforeRead: () => void) {}

  get isAborted(): boolean {
    return this.#isAborted;
  }

  get reason(): unknown {
    return this.#reason;
  }

  get signal(): AbortSignal {
    this.beforeRead();

    this.#controller ??= newLockController(this.beforeRead);
    if (this.#isAborted) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }

  abort(reason: unknown): void {
    if (this.#isAborted) return;

    this.#isAborted = true;
    this.#reason = reason;
    this.#controller?.abort(reason);
  }
}

/**
 * Whenever code reads the state of this controller's signal, `beforeRead` runs first and may abort it. Code that has
 * blocked the event loop thus notices a loss before any timer could fire.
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
