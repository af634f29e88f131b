/** Milliseconds of the machine's monotonic clock, comparable between processes. */
export const now = () => Number(process.hrtime.bigint()) / 1e6;

/** Until when a holder may rely on a lease: `ttl` minus 1 % and 2 ms, as Redis's page on distributed locks says. */
export const deadlineOf = (sentAt, ttl) => sentAt + ttl * 0.99 - 2;
