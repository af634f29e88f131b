/**
 * Called on an abort. Pass an object to a `CancellationToken`, which saves a closure. Pass a function to a user's
 * signal, which may be a polyfill that only calls functions.
 */
export type AbortListener = (() => void) | { handleEvent(): void };

/** The part of `AbortSignal` that the engine uses. */
export interface AbortSignalLike {
  readonly aborted: boolean;
  readonly reason: any;
  /**
   * Aborts when the caller's client has hung up. That only ends a wait for a holder, so a free key is still acquired.
   */
  readonly hangUp?: CancellationToken | undefined;
  addEventListener(type: 'abort', listener: AbortListener, options: { once: true }): void;
  removeEventListener(type: 'abort', listener: AbortListener): void;
}

/**
 * Stops a wait, like an `AbortController` and its signal in one object.
 *
 * Performance: each request needs one. A real `AbortController` would add 10 to 18 µs to a lock on Redis that takes
 * about 130 µs.
 */
export class CancellationToken implements AbortSignalLike {
  #state: { readonly reason: unknown } | undefined;
  #listeners: Set<AbortListener> | undefined;

  constructor(readonly hangUp?: CancellationToken) {}

  get aborted(): boolean {
    return this.#state !== undefined;
  }

  get reason(): unknown {
    return this.#state?.reason;
  }

  addEventListener(_type: 'abort', listener: AbortListener): void {
    (this.#listeners ??= new Set()).add(listener);
  }

  removeEventListener(_type: 'abort', listener: AbortListener): void {
    this.#listeners?.delete(listener);
  }

  /** Aborts with `reason` and calls the listeners. Only the first call has an effect. */
  cancel(reason: unknown): void {
    if (this.#state !== undefined) return;

    this.#state = { reason };
    // A listener may add or remove others, so go through a copy.
    for (const listener of Array.from(this.#listeners ?? [])) callListener(listener);
  }
}

export function callListener(listener: AbortListener): void {
  if (typeof listener === 'function') listener();
  else listener.handleEvent();
}
