import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { printValue } from '../../errors/print-value.js';
import { MAX_TIMER_MS, MIN_TTL_MS } from '../../redis-lock.constants.js';
import { durationHint, parseDuration } from '../time/duration.js';

/**
 * Checks the length of a lease, and returns it in milliseconds.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkTtl(ttl: unknown): number {
  const ms = typeof ttl === 'string' ? parseDuration(ttl) : ttl;
  if (isLeaseLength(ms)) return ms;

  const range = `pass an integer number of milliseconds from ${MIN_TTL_MS} to ${MAX_TIMER_MS}`;
  const remedy = typeof ttl === 'string' ? `${range}; ${durationHint(ttl)}` : range;
  throw new RedisLockOptionsError({ option: 'ttl', value: printValue(ttl), remedy });
}

function isLeaseLength(ms: unknown): ms is number {
  return Number.isInteger(ms) && (ms as number) >= MIN_TTL_MS && (ms as number) <= MAX_TIMER_MS;
}
