import * as constants from '../../api/constants.js';
import { printValue } from '../../api/errors/print-value.js';
import { withCallContext } from '../../api/errors/redis-lock-options.error.js';
import type { LockOptions, LockOptionsInput } from '../../api/interfaces/lock-options.interface.js';
import type { AbortSignalLike } from '../../util/cancellation-token.js';
import type { AcquireOptions } from '../engine/lock-engine.js';
import { EXCLUSIVE, READERS } from '../engine/store/permits.js';
import {
  assertObject,
  flag,
  integer,
  milliseconds,
  oneOf,
  orInfinity,
  orNull,
  printableString,
  readOptions,
  rule,
  ruleOf,
  withText,
  wrongOption,
  type RulesFor,
} from './option-rules.js';
import { parseFlag } from './text-values.js';

/** The options of a lock if neither the module nor the call passes any. */
export const DEFAULT_OPTIONS: AcquireOptions = Object.freeze({
  ttl: constants.DEFAULT_TTL_MS,
  wait: constants.DEFAULT_WAIT_MS,
  backendWait: constants.DEFAULT_BACKEND_WAIT_MS,
  signal: undefined,
  renew: true,
  maxHold: undefined,
  minHold: 0,
  reentry: 'fail',
  release: 'confirmed',
  metadata: undefined,
  label: undefined,
  target: undefined,
  transactions: undefined,
  transaction: undefined,
  isListener: undefined,
  isQueueJob: undefined,
  convertedKeys: undefined,
  asListener: undefined,
  isManual: false,
  origin: undefined,
  client: undefined,
  permits: EXCLUSIVE,
  ticket: undefined,
});

export const LOCK_OPTION_RULES: RulesFor<LockOptions> = {
  ttl: milliseconds(constants.MIN_TTL_MS),
  wait: orInfinity(milliseconds(0)),
  backendWait: orInfinity(milliseconds(0)),
  signal: rule(isAbortSignal, 'pass an AbortSignal'),
  renew: flag,
  maxHold: milliseconds(1),
  minHold: milliseconds(0),
  reentry: oneOf('fail', 'share', 'wait'),
  release: oneOf('confirmed', 'sent'),
  metadata: printableString(0, constants.MAX_METADATA_LENGTH),
  label: printableString(1, constants.MAX_LABEL_LENGTH),
  permits: integer(1, constants.MAX_PERMITS),
  shared: flag,
  // Not checked further: with an invalid ticket, the caller waits like any other.
  ticket: rule((value) => typeof value === 'string', 'pass the string that handOff() returned'),
  // Accepts any object, or a function, because a Knex transaction is one. `TransactionFinder` checks the value later.
  transaction: withText(
    rule((value) => value === false || Object(value) === value, "pass your library's transaction object, or false"),
    parseFlag,
  ),
};

/**
 * The rules for calls, whose options may come from JSON or a database. There, `null` stands for an option that is left
 * out, so it is accepted for the options that have no default.
 */
export const CALL_OPTION_RULES: RulesFor<LockOptions> = {
  ...LOCK_OPTION_RULES,
  maxHold: orNull(LOCK_OPTION_RULES.maxHold),
  metadata: orNull(LOCK_OPTION_RULES.metadata),
  label: orNull(LOCK_OPTION_RULES.label),
  ticket: orNull(LOCK_OPTION_RULES.ticket),
  transaction: orNull(LOCK_OPTION_RULES.transaction),
};

/** The options of decorators, which are checked only once and then frozen. */
const checkedOptions = new WeakSet<object>();

/** Freezes checked options, so that calls need not check them again. */
export function freezeChecked<T extends object>(options: T): Readonly<T> {
  checkedOptions.add(options);
  return Object.freeze(options);
}

/**
 * Checks the options of a call, unless they are frozen ones of a decorator. Returns them with their text converted.
 *
 * @param method - the method that was called, for errors.
 * @throws {RedisLockOptionsError} when an option is unknown or out of range.
 */
export function checkLockOptions(options: LockOptionsInput, method = 'acquire'): LockOptions {
  if (checkedOptions.has(options)) return options as LockOptions;

  return withCallContext(`${method}()`, readCallOptions, options);
}

function readCallOptions(given: LockOptionsInput): LockOptions {
  assertObject(given, CALL_OPTION_RULES, '');

  // Performance: this runs for each call, so options that need no conversion are not copied.
  const options = isUsableAsIs(given) ? given : readOptions<LockOptions>(given, CALL_OPTION_RULES);
  checkReader(options);
  return options;
}

/**
 * Performance: most calls repeat the same values, so the last valid value of each option is not checked again. That
 * saves about 40 ns for one option, and 200 ns for four. Objects are not stored, because they may change.
 */
const lastValidValues = Object.create(null) as Record<string, unknown>;

/** Whether the options are valid without conversion. If not, `readOptions()` converts them, or says what is wrong. */
function isUsableAsIs(options: LockOptionsInput): options is LockOptions {
  let count = 0;
  for (const name in options) {
    count += 1;
    const value: unknown = options[name as keyof LockOptions];
    if (value === lastValidValues[name] || value === undefined) continue;

    const isValid = Object.hasOwn(options, name) && ruleOf(name, CALL_OPTION_RULES, '')(value) === undefined;
    if (!isValid) return false;
    if (typeof value !== 'object' && typeof value !== 'function') lastValidValues[name] = value;
  }

  // The loop does not see properties that are not enumerable, such as the getters of a class.
  return Object.getPrototypeOf(options) === Object.prototype && Object.getOwnPropertyNames(options).length === count;
}

/** @throws {RedisLockOptionsError} when a reader limits the number of readers. */
export function checkReader({ shared, permits }: Pick<LockOptions, 'shared' | 'permits'>): void {
  if (shared !== true || permits === undefined) return;

  const remedy = 'leave it out with shared: true, because any number of readers may hold a lock at once';
  throw wrongOption('permits', printValue(permits), remedy);
}

/** How many callers may hold the lock at once. */
export function permitsIn({ shared, permits = EXCLUSIVE }: Pick<LockOptions, 'shared' | 'permits'>): number {
  return shared === true ? READERS : permits;
}

/** Fills the gaps in the checked options of a call or a decorator with `base`, the defaults of the module. */
export function mergeOptions(
  base: AcquireOptions,
  options: LockOptions &
    Pick<AcquireOptions, 'target' | 'transactions' | 'convertedKeys' | 'asListener' | 'isListener' | 'isQueueJob'>,
  signal: AbortSignalLike | undefined = options.signal,
): AcquireOptions {
  return {
    ttl: options.ttl ?? base.ttl,
    wait: options.wait ?? base.wait,
    backendWait: options.backendWait ?? base.backendWait,
    signal: signal ?? base.signal,
    renew: options.renew ?? base.renew,
    maxHold: options.maxHold ?? base.maxHold,
    minHold: options.minHold ?? base.minHold,
    reentry: options.reentry ?? base.reentry,
    release: options.release ?? base.release,
    metadata: options.metadata ?? base.metadata,
    label: options.label ?? base.label,
    target: options.target,
    transactions: options.transactions,
    transaction: options.transaction ?? undefined,
    isListener: options.isListener,
    isQueueJob: options.isQueueJob,
    convertedKeys: options.convertedKeys,
    asListener: options.asListener && { minWait: base.wait, ...options.asListener },
    // Performance: these are set later. Adding a property then would take several times as long as changing one.
    isManual: false,
    origin: undefined,
    client: undefined,
    permits: permitsIn(options),
    ticket: options.ticket ?? undefined,
  };
}

/** Recognises an AbortSignal by its shape, because each realm has its own class, and there are polyfills. */
function isAbortSignal(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;

  const signal = value as Partial<AbortSignal>;
  return typeof signal.aborted === 'boolean' && typeof signal.addEventListener === 'function';
}
