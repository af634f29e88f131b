import { isLong } from '../keys.mjs';

/** The share of callers that want the key for themselves. */
const ALONE_SHARE = 0.12;
/** The share of callers that pass fewer `permits` than `--permits`. */
const FEWER_SHARE = 0.1;
/** Keys with long leases rarely have more than two callers at once. */
const PERMITS_OF_LONG_KEYS = 2;
/** The share of holders that work for over 2 s. Only then can a permit that stays unused exceed the run's limit. */
const LONG_WORK_SHARE = 0.08;
const LONG_WORK_MS = [2_500, 3_900];
/** A release grants the lock to a waiting process only if its lease is longer than 1.9 s. */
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
  // Readers cannot have a `minHold`. A process's readers share one lease, so an extension must keep the same `ttl`.
  const { minHold: _minHold, ...ofReader } = options;
  return { ...plan, work, options: { ...ofReader, shared: true }, extendTo: plan.extendTo && options.ttl };
}
