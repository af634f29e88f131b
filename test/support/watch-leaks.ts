import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { LeakWatch, watchServers } from './leak-watch.js';

/**
 * Fails a test if its app has sent or logged a key, a token or a password where that is not allowed. Runs in each spec
 * file.
 */
const watch = (globalThis.leakWatch = new LeakWatch());
let stop = (): void => undefined;

function assertNothingFound(): void {
  const found = watch.take();
  if (found.length > 0) throw new Error(`Leaked: ${found.join('\n')}`);
}

beforeAll(() => {
  stop = watchServers(watch);
});

afterEach(assertNothingFound);

afterAll(() => {
  stop();
  assertNothingFound();
});
