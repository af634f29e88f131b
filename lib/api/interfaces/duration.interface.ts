/**
 * A length of time: milliseconds, or a string such as `'500ms'`, `'30s'`, `'1.5m'`, `'6h'`, `'2d'` and `'1w'`. Digits
 * without a unit are milliseconds. The result has to be a whole number of milliseconds.
 *
 * @publicApi
 */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd' | 'w'}` | `${bigint}` | 'Infinity';

/**
 * A duration in the options of a module: a `Duration`, or a `string` whose content the compiler does not know, such as
 * an environment variable.
 *
 * `Text` is inferred through the template as the union of all literals in the call. A plain `string` adds nothing to
 * it. If one of the literals is wrong, only a `Duration` is accepted. The two conditions cannot be merged, because
 * `string` would absorb the template.
 */
export type DurationSetting<Text extends string> =
  | Duration
  | ([Text] extends [Duration] ? `${Text}` : never)
  | ([Text] extends [Duration] ? string : string extends Text ? string : never);

/** The options that are durations. `RulesFor` refuses a duration rule for an option that is missing here. */
export type DurationName =
  | 'ttl'
  | 'wait'
  | 'backendWait'
  | 'maxHold'
  | 'minHold'
  | 'catchUp'
  | 'catchUpDelay'
  | 'shutdownGrace'
  | 'commandTimeout'
  | 'ms'
  | 'slow';

/** Options as they may be passed: times as `Time`, and counts and booleans also as strings. */
export type InputOf<Options, Time = Duration> = {
  [Name in keyof Options]: Name extends DurationName ? Options[Name] | Time | undefined : OrText<Options[Name]>;
};

/** Adds `string` to a count or a boolean, and `undefined` for a variable that is not set. */
export type OrText<Value> = Value extends number | boolean ? Value | string | undefined : Value;
