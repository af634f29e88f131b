/** Milliseconds of the machine's monotonic clock, comparable between processes. */
export const now = () => Number(process.hrtime.bigint()) / 1e6;

/** Until when a holder may rely on a lease: 1 % and 2 ms less than `ttl`, as the page of Redis on distributed locks recommends. */
export const deadlineOf = (sentAt, ttl) => sentAt + ttl * 0.99 - 2;
