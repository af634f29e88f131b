import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { LeakWatch, watchServers } from './leak-watch.js';

/** Fails a test if its app leaks a lock key, owner token or password in a response or log. Runs in every spec file. */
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
