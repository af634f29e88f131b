/** Longer than every check, in ms. */
export const LONG_LEASE = 30_000;
/** Shorter than the work, in ms. Some contestants could not renew a shorter lease. */
export const SHORT_LEASE = 1_500;

export const keyOf = (name) => `the-key-of-${name}`;
