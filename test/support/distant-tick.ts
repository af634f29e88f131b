const today = new Date();

/** The first day of the month that is half a year away, in UTC. */
export const DISTANT_TICK = new Date(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() + 6));

/** A yearly cron pattern that next fires in about six months, so a job on the real clock never fires during a test. */
export const DISTANT_PATTERN = `0 0 1 ${DISTANT_TICK.getUTCMonth() + 1} *`;
