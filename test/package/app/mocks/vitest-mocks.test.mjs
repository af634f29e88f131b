// Vitest's mocks only apply to the package if Vitest inlines it. A mock throws when a missing export is read.
import { afterEach, describe, test, vi } from 'vitest';
import defineSpecs from './specs.cjs';

defineSpecs({
  describe,
  test,
  afterEach,
  tool: vi,
  load: (name) => import(name),
  mock: (name, factory) => vi.doMock(name, factory),
  unmock: (name) => vi.doUnmock(name),
  fakeTimers: { all: {}, 'real performance': { toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'Date'] } },
});
