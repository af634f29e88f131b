const ends: (() => unknown)[] = [];

/**
 * Calls `end` after the current test. Outside a test, as in `beforeAll()`, calls it after the file's last test. Every
 * helper that starts something uses this. Clean-ups run in reverse order.
 */
export function cleanUp(end: () => unknown): void {
  ends.push(end);
}

/** Returns a function that runs all clean-ups that are registered after this call. */
export function cleanUpSince(): () => Promise<void> {
  const from = ends.length;
  return async () => {
    for (const end of ends.splice(from).reverse()) await end();
  };
}
