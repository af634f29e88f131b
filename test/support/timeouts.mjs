// These time limits only detect hangs. They are generous enough for a busy machine, but still fail a regression within
// minutes. Limits that test the speed of the code are in the `.timed` specs.

/** How long to wait for another process to start, exit or print something. */
export const HANG_TIMEOUT_MS = 120_000;

/** The limit for a test or hook. It exceeds `HANG_TIMEOUT_MS`, whose error is better: it says what was awaited. */
export const TEST_LIMIT_MS = 300_000;

/** The limit for a test or program that computes for more than a minute on an idle machine. */
export const HEAVY_WORK_LIMIT_MS = 900_000;

/** A longer `backendWait` for tests, because connecting to Redis can exceed the default on a busy machine. */
export const WARM_UP = { backendWait: 10_000 };

/** Module options with longer timeouts, because a Redis reply can exceed the default on a busy machine. */
export const LONG_TIMEOUTS = { commandTimeout: 10_000, defaults: WARM_UP };
