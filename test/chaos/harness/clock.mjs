/** Milliseconds of the machine's monotonic clock, comparable between processes. */
export const now = () => Number(process.hrtime.bigint()) / 1e6;

/** When a holder must stop relying on a lease: after `ttl` minus 1 % and 2 ms, as in the Redis docs on locks. */
export const deadlineOf = (sentAt, ttl) => sentAt + ttl * 0.99 - 2;
