import type { AcquireTerms } from '../engine/lock-engine.js';
import { checkFor } from '../errors/redis-lock-options.error.js';
import type { LeadOptions, LeadOptionsInput } from '../interfaces/lock-options.interface.js';
import { CALL_OPTION_RULES, DEFAULT_TERMS, mergeTerms, readOptions, type OptionRules } from './lock-options.js';

const NAMES: readonly string[] = ['ttl', 'label', 'metadata', 'signal'] satisfies (keyof LeadOptions)[];

const LEAD_OPTION_RULES: OptionRules = Object.fromEntries(
  Object.entries(CALL_OPTION_RULES).filter(([name]) => NAMES.includes(name)),
);

/**
 * The options with which a process waits for the lead: without a time limit, neither for the wait nor for the lock.
 *
 * @throws {RedisLockOptionsError} when an option is unknown or out of range.
 */
export function toLeadTerms(given: LeadOptionsInput = {}, defaults: AcquireTerms): AcquireTerms {
  const options = checkFor('lead()', () => readOptions<LeadOptions>(given, LEAD_OPTION_RULES));
  const { ttl, label, metadata } = mergeTerms(defaults, options);
  const { signal } = options;
  return { ...DEFAULT_TERMS, ttl, label, metadata, signal, wait: Infinity, backendWait: Infinity, reentry: 'wait' };
}
