import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import { printValue } from '../../errors/print-value.js';
import { MAX_TIMER_MS, MIN_TTL_MS } from '../../redis-lock.constants.js';
import { durationHint, parseDuration } from '../time/duration.js';
import type { LockStore } from '../store/lock-store.interface.js';
import type { WaitOptions } from '../queue/wait-request.js';
import type { HoldOptions } from './hold-options.interface.js';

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

/**
 * Checks whether a caller may share its lock with others. Decorators also call this, with the terms that are known by
 * then.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkSharing(
  keys: readonly string[],
  { permits, minHold }: Pick<WaitOptions, 'permits'> & Pick<HoldOptions, 'minHold'>,
  store: Pick<LockStore, 'isShareable'>,
): void {
  if (permits === 1) return;
  const isReader = permits === Infinity;
  const [option, value] = isReader ? ['shared', 'true'] : ['permits', String(permits)];
  const refuse = (remedy: string): never => {
    throw new RedisLockOptionsError({ option, value, remedy });
  };
  if (keys.length > 1) refuse('pass a single key, because several keys cannot be shared with other callers');
  if (store.isShareable !== true) {
    refuse('leave it out, because on independent servers a lock has one holder at a time');
  }
  if (isReader && minHold > 0) refuse('pass minHold: 0 with it, because readers do not keep a lock after its release');
}
