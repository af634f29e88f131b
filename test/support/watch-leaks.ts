import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { LeakWatch, watchServers } from './leak-watch.js';

/** In every spec file, fails a test if its app sends or logs an owner token or password, or sends a full Redis key. */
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
