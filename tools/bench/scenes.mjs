const LIBRARIES = ['redlock', 'redlock-universal', 'redis-semaphore', 'verrou'];

/**
 * In each of the `processes`, this number of `callers` wants the same lock again and again.
 *
 * - `against`: the contestants that our package is compared with
 * - `polls`: their polling intervals in ms. Each of them plays with each interval, and the fastest one counts
 * - `because`: why our package is faster or slower
 * - `ms`: how long a round lasts
 * - `handsOver`: measures the time from a release until the next caller has the lock, instead of the number of locks
 */
export const SCENES = {
  alone: {
    title: 'One caller, one lock after the other',
    because: 'it also creates a fencing token and checks the queue',
  },
  'by-hand': {
    title: 'One caller, one lock after the other',
    because: 'its scripts do more, and the holder gets renewals and a deadline',
    against: ['by-hand'],
  },
  postgres: {
    title: 'One caller, one lock after the other',
    because: 'both take two round trips',
    against: ['postgres'],
  },
  crowd: {
    title: '200 callers in one process, one key',
    because: 'the process passes the lock on without Redis',
    callers: 200,
    polls: [10, 30],
  },
  'hand-over': {
    title: 'Hand-over from one process to another',
    because: 'the process that is woken first renews the lock. Processes that poll are always awake',
    processes: 2,
    handsOver: true,
  },
  'hand-over-postgres': {
    title: 'Hand-over from one process to another',
    because: 'PostgreSQL answers the query that waits. Each caller that waits keeps a connection',
    against: ['postgres'],
    processes: 2,
    handsOver: true,
  },
  'hand-over-8': {
    title: 'Hand-over to one of 8 processes that wait',
    because: 'processes take turns. If they poll, the one that asks first gets the lock',
    processes: 9,
    polls: [1, 10],
    handsOver: true,
  },
  'large-crowd': {
    title: '10,000 waiters on one key',
    because: 'only the first caller of a process asks Redis',
    callers: 10_000,
    polls: [1_000],
    ms: 3_000,
  },
};
for (const [name, scene] of Object.entries(SCENES))
  SCENES[name] = { processes: 1, callers: 1, against: LIBRARIES, polls: [1], ms: 1_000, handsOver: false, ...scene };
