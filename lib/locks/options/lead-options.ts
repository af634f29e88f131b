import { withCallContext } from '../../api/errors/redis-lock-options.error.js';
import type { LeadOptions, LeadOptionsInput } from '../../api/interfaces/lock-options.interface.js';
import type { AcquireOptions } from '../engine/lock-engine.js';
import { CALL_OPTION_RULES, DEFAULT_OPTIONS, mergeOptions } from './lock-options.js';
import { readOptions, type RulesFor } from './option-rules.js';

const LEAD_OPTION_RULES: RulesFor<LeadOptions> = {
  ttl: CALL_OPTION_RULES.ttl,
  signal: CALL_OPTION_RULES.signal,
  metadata: CALL_OPTION_RULES.metadata,
  label: CALL_OPTION_RULES.label,
};

/**
 * The options with which a candidate acquires the leader's lock. It waits without a time limit, and holds the lock
 * without one. Only `ttl`, `label` and `metadata` come from the defaults of the module.
 *
 * @throws {RedisLockOptionsError} when an option is unknown or out of range.
 */
export function toLeadOptions(given: LeadOptionsInput = {}, defaults: AcquireOptions): AcquireOptions {
  const options = withCallContext('lead()', () => readOptions<LeadOptions>(given, LEAD_OPTION_RULES));
  const { ttl, label, metadata } = mergeOptions(defaults, options);
  const { signal } = options;

  return { ...DEFAULT_OPTIONS, ttl, label, metadata, signal, wait: Infinity, backendWait: Infinity, reentry: 'wait' };
}
