/** Default length of a lease. */
export const DEFAULT_TTL_MS = 30_000;

/** With a shorter lease, an ordinary pause (garbage collection, a slow disk) could outlast it. */
export const MIN_TTL_MS = 100;

/** Default time to wait for a lock that others hold. */
export const DEFAULT_WAIT_MS = 10_000;

/**
 * Default time to keep trying while Redis is unavailable: longer than a usual restart or failover, and shorter than
 * clients wait.
 */
export const DEFAULT_BACKEND_WAIT_MS = 2_000;

/** Default time for holders to finish when the app shuts down. */
export const DEFAULT_SHUTDOWN_GRACE_MS = 10_000;

/** Default of `keyPrefix`. */
export const DEFAULT_KEY_PREFIX = 'lock:';

/** The key that the health check and the dashboard inspect. No lock has it. */
export const HEALTH_KEY = 'nestjs-redis-lock:health';

/** Default of `connection`. */
export const DEFAULT_CONNECTION = 'redis://127.0.0.1:6379';

/**
 * The longest delay of a timer in Node (2^31 - 1 ms, about 24.8 days). Source:
 * https://nodejs.org/api/timers.html#settimeoutcallback-delay-args
 */
export const MAX_TIMER_MS = 2_147_483_647;

/** Longest key in bytes of UTF-8. The decorator hashes longer ones, and the service refuses them. */
export const MAX_KEY_BYTES = 512;

/**
 * The most keys of one lock. Each needs a queue entry and a lease to renew, and clients may influence how many
 * there are.
 */
export const MAX_KEYS = 100;

/**
 * The most callers that may hold a key at once, apart from readers. Redis writes the list of holders anew for each of
 * them: at this limit, a lock and its release cost Redis about a millisecond, and twice that if all holders have the
 * longest metadata.
 */
export const MAX_PERMITS = 250;

/** Longest `ticket` that is read, in UTF-16 code units. A ticket contains the `metadata` of the lock. */
export const MAX_TICKET_LENGTH = 2_048;

/** How many locks `list()` returns by default, and at most. It keeps their keys in memory. */
export const DEFAULT_LIST_LIMIT = 1_000;
export const MAX_LIST_LIMIT = 100_000;

/** Longest `metadata`, in UTF-16 code units. */
export const MAX_METADATA_LENGTH = 256;
/** Longest `label`, in UTF-16 code units. */
export const MAX_LABEL_LENGTH = 256;

/** Default time to wait for the reply to a command. After that, its outcome counts as unknown. */
export const COMMAND_TIMEOUT_MS = 1_000;

/** With a shorter time, an ordinary pause (garbage collection, a slow disk) would make outcomes unknown. */
export const MIN_COMMAND_TIMEOUT_MS = 50;

/**
 * How long one process may pass a lock between its own callers before it lets other processes in. Larger values are
 * faster, but less even.
 */
export const QUANTUM_HANDOVERS = 1_000;
export const QUANTUM_MS = 40;

/** The most hand-overs of one quantum. Nothing else runs on the event loop meanwhile. */
export const MAX_HANDOVERS = 10_000;

/**
 * A holder subtracts this from its lease, because the clocks of this machine and of the server may run at different
 * speeds: 1 % and 2 ms, as in the reference implementations of Redlock. Source:
 * https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/
 */
export const DRIFT_FACTOR = 0.01;
export const DRIFT_FIXED_MS = 2;

/**
 * Length of a lease that a release in another process granted to a waiting process. If that process is frozen, the next
 * caller waits that long. A waiting process polls more often than that, so it finds its lease in time.
 */
export const GRANT_MS = 1_900;

/**
 * The grace period: how long new callers wait after a Redis restart or failover, so that holders can reclaim their
 * locks first. A disconnected process tries to reconnect at least every 1.25 s. The remaining time is for its handshake
 * and its reclaim commands.
 */
export const GRACE_MS = 2_000;

/**
 * The longest total time by which grace periods may delay one call. Without this limit, the call would never end while
 * a server keeps restarting.
 */
export const MAX_GRACE_DELAY_MS = 2 * GRACE_MS;

/**
 * The most releases in flight that no caller awaits. If the server hangs, each further one would have to be resent.
 */
export const MAX_UNATTENDED = 1_024;

/** Long enough for a short script that boots the app, and too short to matter for a tick that is late already. */
export const DEFAULT_CATCH_UP_DELAY_MS = 2_000;
