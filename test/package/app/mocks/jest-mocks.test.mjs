// In the ESM mode of Jest, a named import that a mock lacks fails to link.
import { afterEach, describe, jest, test } from '@jest/globals';
import defineSpecs from './specs.cjs';

defineSpecs({
  describe,
  test,
  afterEach,
  tool: jest,
  load: (name) => import(name),
  mock: jest.unstable_mockModule,
  unmock: jest.unstable_unmockModule,
  fakeTimers: { modern: {} },
});
