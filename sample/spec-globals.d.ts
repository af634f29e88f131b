// The app's specs import no test runner, so that a copy runs in Vitest and in Jest. `nest new` sets up these types.
import type * as jest from '@jest/globals';

declare global {
  const { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it }: typeof jest;
}
