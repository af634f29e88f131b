import { isLong } from '../keys.mjs';

/** The share of callers that want the key for themselves. */
const ALONE_SHARE = 0.12;
/** The fraction of callers whose `permits` is a random number from 2 up to the run's `--permits`. */
const FEWER_SHARE = 0.1;
/** The `permits` on keys with long leases. It is low, because these keys rarely have more than two callers at once. */
const PERMITS_OF_LONG_KEYS = 2;
/** The fraction of holders that work for over 2 s, long enough to reveal a free permit that no waiter takes in time. */
const LONG_WORK_SHARE = 0.08;
const LONG_WORK_MS = [2_500, 3_900];
/** A ttl above 1.9 s. Only a waiter with such a ttl can be granted the lock directly by a release. */
export const GRANTED_TTL_MS = 2_500;

/**
 * Changes a caller's plan so that it may share its lock. Odd-numbered keys have readers and writers. The others have
 * callers with `permits`. On half of the keys, leases are long enough for a release to grant the lock to a waiter.
 */
export function planSharing(plan, random, permits) {
  const [key, ...others] = plan.keys;
  const number = Number(/\d+/.exec(key)[0]);
  const options = { ...plan.options, ...(!isLong(key) && number % 4 < 2 && { ttl: GRANTED_TTL_MS }) };
  const isAlone = random.chance(ALONE_SHARE);
  const fewer = random.between(2, Math.max(2, permits));
  const allowed = random.chance(FEWER_SHARE) ? fewer : permits;
  const work = random.chance(LONG_WORK_SHARE) ? random.between(...LONG_WORK_MS) : plan.work;
  if (isAlone || others.length > 0) return { ...plan, options };
  if (number % 2 === 0)
    return { ...plan, work, options: { ...options, permits: isLong(key) ? PERMITS_OF_LONG_KEYS : allowed } };
  // Drops `minHold`, which readers cannot have. Readers in one process share a lease, so `extend()` keeps the same ttl.
  const { minHold: _minHold, ...ofReader } = options;
  return { ...plan, work, options: { ...ofReader, shared: true }, extendTo: plan.extendTo && options.ttl };
}
