// Time limits that only show that something hangs. They leave room for a busy machine, and still let a regression fail
// within minutes. Limits that prove something are in the timed specs.

/** For another process to start, to end or to print something. */
export const HANG_TIMEOUT_MS = 120_000;

/** For a whole test or hook. Longer than `HANG_TIMEOUT_MS`, whose error says what the test was waiting for. */
export const TEST_LIMIT_MS = 300_000;

/** For a test or program that computes for more than a minute on an idle machine. */
export const HEAVY_WORK_LIMIT_MS = 900_000;

/**
 * The `backendWait` of locks in tests. On a busy machine, connecting to Redis may take longer than the default.
 */
export const WARM_UP = { backendWait: 10_000 };

/** Options of the module in tests. On a busy machine, Redis may take longer than the default to reply to a command. */
export const LONG_TIMEOUTS = { commandTimeout: 10_000, defaults: WARM_UP };
