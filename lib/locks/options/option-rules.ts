import { MAX_TIMER_MS } from '../../api/constants.js';
import { hasControlCharacters, printValue } from '../../api/errors/print-value.js';
import { invalidValues, RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { DurationName } from '../../api/interfaces/duration.interface.js';
import { durationHint, parseDuration } from '../../util/time/duration.js';
import { IS_IT_SET, parseCount, parseFlag, parseWord } from './text-values.js';
import { describeUnknownOption } from './unknown-option.js';

/*
 * How all options of this package are validated. Each set of options has a table with one rule per option, and
 * `readOptions()` applies the table. Options often come from environment variables, so most rules also read text.
 */

/** Returns `undefined` for a valid value, and otherwise the remedy: what to pass instead. */
export interface OptionRule {
  (value: unknown): string | undefined;
  /** Converts text to a value, which is then checked. Returns `undefined` for text that it cannot read. */
  readonly parse?: ((text: string) => unknown) | undefined;
  /** Returns further advice on text that was rejected. It is appended to the remedy. */
  readonly hint?: ((text: string) => string) | undefined;
  /** Set if the option belongs elsewhere, so that no hint suggests it here. */
  readonly isMisplaced?: true;
}

/** A rule that reads durations. Its option has to be in `DurationName`, or the public types would accept any string. */
export interface DurationRule extends OptionRule {
  /** Never set. It only lets `RulesFor` recognise such a rule. */
  readonly kind?: 'duration';
}

/** The table for a type of options. An option without a rule would be refused as unknown, so each one is required. */
export type RulesFor<Options> = {
  readonly [Name in keyof Options]-?: Name extends DurationName
    ? DurationRule
    : OptionRule & { kind?: 'list each duration in DurationName' };
};

/** Any table. */
type OptionRules = Readonly<Record<string, OptionRule>>;

/**
 * Checks the names and values of all options, and returns a copy in which text is converted to numbers and booleans.
 *
 * @param path - comes before the option's name in an error, such as `defaults.`
 * @throws {RedisLockOptionsError} when an option is unknown or out of range.
 */
export function readOptions<Options extends object>(options: unknown, rules: RulesFor<Options>, path = ''): Options {
  assertObject(options, rules, path);

  const copy = withInherited(options, rules) as Record<string, unknown>;
  for (const [name, value] of Object.entries(copy)) {
    if (value !== undefined) copy[name] = readOption(name, value, ruleOf(name, rules, path), path);
  }
  return copy as Options;
}

/**
 * Like `readOptions()`, but converts nothing, so text is not accepted in place of a number or a boolean.
 *
 * @throws {RedisLockOptionsError} when an option is unknown or out of range.
 */
export function checkOptions(options: unknown, rules: OptionRules, path = ''): void {
  assertObject(options, rules, path);

  for (const [name, value] of Object.entries(withInherited(options, rules))) {
    if (value === undefined) continue;

    const remedy = ruleOf(name, rules, path)(value);
    if (remedy !== undefined) throw wrongValue(name, value, remedy, path);
  }
}

/**
 * Checks one value, and converts it if it is text.
 *
 * @throws {RedisLockOptionsError} when it is out of range.
 */
export function readOption(name: string, given: unknown, rule: OptionRule, path: string): unknown {
  const isText = typeof given === 'string' && rule.parse !== undefined;
  const value = isText ? rule.parse(given) : given;

  const range = rule(value);
  if (range === undefined) return value;

  const remedy = [...suggestDurations(given, rule), range].join(', or ');
  if (!isText) throw wrongValue(name, given, remedy, path);

  const hint = parseWord(given) === '' ? IS_IT_SET : rule.hint?.(given);
  throw wrongValue(name, given, hint === undefined ? remedy : `${remedy}; ${hint}`, path);
}

/** A larger fraction was probably computed in milliseconds, as with jitter. */
const MAX_LIKELY_SECONDS = 100;

/** The valid durations that a number without a unit may stand for, as in `ttl: 30` or `wait: 4321.75`. */
function suggestDurations(given: unknown, rule: OptionRule): string[] {
  const isBare = typeof given === 'number' || (typeof given === 'string' && /^\d{1,7}$/u.test(given));
  if (!isBare) return [];

  const amount = Number(given);
  const fitsAsSeconds = amount < MAX_LIKELY_SECONDS && acceptsDuration(rule, `${amount}s`);
  const fitsRounded = acceptsDuration(rule, `${Math.ceil(amount)}ms`);
  return [
    ...(fitsAsSeconds ? [`write '${amount}s' if you mean seconds`] : []),
    ...(fitsRounded ? ['round it with Math.ceil() if you mean milliseconds'] : []),
  ];
}

function acceptsDuration(rule: OptionRule | undefined, duration: unknown): boolean {
  const ms = typeof duration === 'string' ? rule?.parse?.(duration) : duration;
  return typeof ms === 'number' && rule !== undefined && rule(ms) === undefined;
}

/**
 * Copies options like `{ ...options }`, but also those that a spread misses, such as the getters of a class. Each is
 * read once. Inherited members that `rules` does not name are left out, because a class may have any others.
 */
export function withInherited<Options extends object>(options: Options, rules: object): Options {
  const copy = { ...options };
  for (const name of Object.keys(rules)) {
    if (!Object.hasOwn(copy, name) && name in options) Reflect.set(copy, name, Reflect.get(options, name));
  }
  return copy;
}

/** Leaves out the options that are `undefined`, so that they do not override a default in a spread. */
export function withoutUndefined<Options extends object>(options: Options): Options {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Options;
}

export function assertObject(options: unknown, rules: OptionRules, path: string): asserts options is object {
  const isObject = typeof options === 'object' && options !== null;
  if (isObject && !Array.isArray(options)) return;

  const option = path === '' ? 'options' : path.slice(0, -1);
  const value = printValue(options);
  // Other lock libraries take a duration in this place, some of them in seconds.
  const durations = typeof options === 'number' ? [options, `${options}s`] : [options];
  const examples = ['ttl', 'wait'].flatMap((name) => {
    const duration = durations.find((each) => acceptsDuration(rules[name], each));
    return duration === undefined ? [] : `{ ${name}: ${printValue(duration)} }`;
  });
  const hint = examples.length > 0 ? `, such as ${examples.join(' or ')}. A number means milliseconds` : '';
  throw wrongOption(option, value, `pass an object${hint}`);
}

/** @throws {RedisLockOptionsError} when there is no such option. */
export function ruleOf(name: string, rules: OptionRules, path: string): OptionRule {
  const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
  if (rule !== undefined) return rule;

  const valid = Object.keys(rules).filter((each) => rules[each]?.isMisplaced !== true);
  throw new RedisLockOptionsError({ option: path + name, message: describeUnknownOption(name, valid, path) });
}

/** Part of a message. One that shows module options needs a second wording for the CLI, which has flags. */
export type Wording = string | { readonly module: string; readonly cli: string };

/** @param value - a description of the value that is safe to print. It must not contain a password. */
export function wrongOption(option: string, value: Wording, remedy: Wording): RedisLockOptionsError {
  const error = new RedisLockOptionsError({
    option,
    value: wordingFor('module', value),
    remedy: wordingFor('module', remedy),
  });
  invalidValues.set(error, { value: wordingFor('cli', value), remedy: wordingFor('cli', remedy) });
  return error;
}

export function joinRemedies(...remedies: readonly Wording[]): Wording {
  const join = (reader: 'module' | 'cli'): string => remedies.map((each) => wordingFor(reader, each)).join('; ');
  return { module: join('module'), cli: join('cli') };
}

function wordingFor(reader: 'module' | 'cli', text: Wording): string {
  return typeof text === 'string' ? text : text[reader];
}

function wrongValue(name: string, value: unknown, remedy: string, path: string): RedisLockOptionsError {
  // Anybody who reads a ticket in the log could use it.
  const printed = name === 'ticket' && typeof value === 'string' ? 'a ticket' : printValue(value);
  return wrongOption(path + name, printed, remedy);
}

// The building blocks of the tables.

/** A rule that accepts the values that pass a test. */
export function rule(isValid: (value: unknown) => boolean, remedy: string): OptionRule {
  return (value) => (isValid(value) ? undefined : remedy);
}

/** A rule that refuses every value, for an option that belongs elsewhere. */
export function misplaced(remedy: string): OptionRule {
  return Object.assign(() => remedy, { isMisplaced: true } as const);
}

/** A rule that also accepts text, such as an environment variable, if `parse` converts it to a valid value. */
export function withText(base: OptionRule, parse: OptionRule['parse'], hint?: OptionRule['hint']): OptionRule {
  return Object.assign((value: unknown) => base(value), { parse, hint });
}

export const flag = withText(
  rule((value) => typeof value === 'boolean', 'pass true or false'),
  parseFlag,
);

/** @param unit - follows "an integer" in the remedy, and begins with a space. */
export function integer(min: number, max = Number.MAX_SAFE_INTEGER, unit = ''): OptionRule {
  const range = max === Number.MAX_SAFE_INTEGER ? `${min}` : `${min} to ${max}`;
  const isInRange = (value: number): boolean => value >= min && value <= max;
  const isValid = (value: unknown): boolean => Number.isInteger(value) && isInRange(value as number);
  return withText(rule(isValid, `pass an integer${unit} from ${range}`), parseCount);
}

/** An integer number of milliseconds within the range of a timer, or such a duration as text. */
export function milliseconds(min: number): DurationRule {
  return withText(integer(min, MAX_TIMER_MS, ' number of milliseconds'), parseDuration, durationHint);
}

/** A string of `min` to `max` characters, none of which is a control character. */
export function printableString(min: 0 | 1, max: number): OptionRule {
  const isValid = (value: unknown): boolean => {
    if (typeof value !== 'string') return false;

    const hasValidLength = value.length >= min && value.length <= max;
    return hasValidLength && !hasControlCharacters(value);
  };
  const remedy = `pass a string of ${min === 0 ? 'at most' : `${min} to`} ${max} characters without control characters`;
  return rule(isValid, remedy);
}

export function oneOf(...allowed: readonly string[]): OptionRule {
  const remedy = `pass ${allowed.map((item) => `'${item}'`).join(' or ')}`;
  const isAllowed = (value: unknown): boolean => allowed.includes(value as string);
  const parse = (text: string): unknown => allowed.find((item) => item.toLowerCase() === parseWord(text));
  return withText(rule(isAllowed, remedy), parse);
}

export function orNull<Rule extends OptionRule>(base: Rule): Rule {
  return withText((value) => (value === null ? undefined : base(value)), base.parse, base.hint) as Rule;
}

export function orInfinity<Rule extends OptionRule>(base: Rule): Rule {
  const check: OptionRule = (value) => (value === Infinity ? undefined : base(value)?.concat(', or Infinity'));
  const parse = (text: string): unknown => (parseWord(text) === 'infinity' ? Infinity : base.parse?.(text));
  return withText(check, parse, base.hint) as Rule;
}

export function orFunction<Rule extends OptionRule>(base: Rule): Rule {
  const check: OptionRule = (value) =>
    typeof value === 'function' ? undefined : base(value)?.concat(', or a function');
  return withText(check, base.parse, base.hint) as Rule;
}
