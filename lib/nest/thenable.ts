/** Whether `await` waits for the value: promises of any library, and lazy queries. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function';
}

/** For a promise that nobody awaits. Its rejection would be unhandled. */
export function ignoreFailure(value: unknown): void {
  if (isThenable(value)) value.then(undefined, () => undefined);
}
