/** Whether `await` would wait for the value, as it does for promises of any library and for lazy queries. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function';
}

/**
 * True for an ordinary promise, whose work runs whether or not it is awaited. False for a subclass that overrides
 * `then()`, because it may only start its work there.
 */
export function isEager(value: unknown): value is Promise<unknown> {
  return isThenable(value) && value.then === Promise.prototype.then;
}

/** Prevents an unhandled rejection if the value is a promise that nobody will await. */
export function ignoreFailure(value: unknown): void {
  if (isThenable(value)) value.then(undefined, () => undefined);
}

/**
 * Starts a lazy thenable once, and returns a promise for its result. A lazy thenable, such as a query, would run again
 * on each `then()` call. Any other value is returned unchanged.
 */
export function startIfLazy<T>(value: T): T | Promise<unknown> {
  if (!isThenable(value) || isEager(value)) return value;

  return new Promise((resolve, reject) => {
    void value.then(resolve, reject);
  });
}
