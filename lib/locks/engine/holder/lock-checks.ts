import { MAX_TIMER_MS, MIN_TTL_MS } from '../../../api/constants.js';
import { printValue } from '../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { durationHint, parseDuration } from '../../../util/time/duration.js';
import type { WaitOptions } from '../queue/wait-request.js';
import type { LockStore } from '../store/lock-store.interface.js';
import { EXCLUSIVE, READERS } from '../store/permits.js';
import type { HoldOptions } from './hold-options.interface.js';

/**
 * Checks a `ttl`, which may be a duration such as `'5s'`, and returns it in milliseconds.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkTtl(ttl: unknown): number {
  const ms = typeof ttl === 'string' ? parseDuration(ttl) : ttl;
  if (isValidTtl(ms)) return ms;

  const range = `pass an integer number of milliseconds from ${MIN_TTL_MS} to ${MAX_TIMER_MS}`;
  const remedy = typeof ttl === 'string' ? `${range}; ${durationHint(ttl)}` : range;
  throw new RedisLockOptionsError({ option: 'ttl', value: printValue(ttl), remedy });
}

function isValidTtl(ms: unknown): ms is number {
  if (typeof ms !== 'number' || !Number.isInteger(ms)) return false;
  return ms >= MIN_TTL_MS && ms <= MAX_TIMER_MS;
}

/**
 * Checks that `permits` or `shared` can be used with these keys, options and store. Decorators call this too, with the
 * options that are known before the first call.
 *
 * @throws {RedisLockOptionsError}
 */
export function checkSharing(
  keys: readonly string[],
  { permits, minHold }: Pick<WaitOptions, 'permits'> & Pick<HoldOptions, 'minHold'>,
  store: Pick<LockStore, 'isShareable'>,
): void {
  if (permits === EXCLUSIVE) return;

  if (keys.length > 1) {
    throw sharingError(permits, 'pass a single key, because several keys cannot be shared with other callers');
  }
  // The quorum store is the only store without shared locks, so the message can name it.
  if (store.isShareable !== true) {
    throw sharingError(permits, 'leave it out, because a lock on a quorum has one holder at a time');
  }
  if (permits === READERS && minHold > 0) {
    throw sharingError(permits, 'pass minHold: 0 with it, because readers do not keep a lock after its release');
  }
}

/** Creates the error for the option that the caller passed: `shared` for a reader, otherwise `permits`. */
function sharingError(permits: number, remedy: string): RedisLockOptionsError {
  const [option, value] = permits === READERS ? ['shared', 'true'] : ['permits', String(permits)];
  return new RedisLockOptionsError({ option, value, remedy });
}
