/**
 * How long a key stays reserved for a process that was woken. That is enough for a round trip and a busy event loop.
 * A process that takes longer loses the reservation.
 */
export const RESERVATION_MS = 300;

/** A process that makes no attempt for this long after a wake-up counts as frozen, and others may overtake it. */
export const SILENT_MS = 1_000;

/** A queue expires this long after a process last joined it. Each waiting process rejoins within 25 seconds. */
export const QUEUE_MS = 40_000;

/**
 * The last fencing token of a key is stored for as long as the lock is held, and at least this long. That keeps tokens
 * growing when the server's clock steps back by less than this.
 */
export const FENCE_RETENTION_MS = 60_000;

/** A stored token that is a day ahead of the server's clock was not written by this package, and is ignored. */
export const FENCE_LEAD_US = 86_400_000_000;

/** A renewal only replies `LONGER` if the lease exceeds `ttl` by more than this. Less would hardly delay waiters. */
export const EXCESS_MS = 1_000;

/** The Lua pattern for the start of a value that this package has written for a holder, after any permits prefix. */
export const OWNER_PATTERN = '^[%w._-]+:%d+:%w+#%w+';

/** Comes before each part of a force-release message: the value, the key, and a fencing token if there is one. */
export const FORCE_RELEASED = '\u001e';

/** The prefix of a reserved key's value. The rest is the queue entry of the process that it is reserved for. */
export const RESERVED = 'reserved ';

/** The prefix of a polling process's queue entry. The rest is that process's channel. */
export const POLLER = 'poll ';

/**
 * A process's score in the queue's sorted set is `joinedAtMs * SCORE_SLOTS + slot`. For a polling process, `slot` is
 * `nextPollAtMs % SCORE_SLOTS`. For any other process, it is the microseconds of the join time, which break ties.
 */
export const SCORE_SLOTS = 4_096;
