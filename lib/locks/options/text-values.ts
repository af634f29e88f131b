import { trimAndUnquote } from '../../util/trim-and-unquote.js';

/*
 * Reads values from text, such as environment variables. Quotes, spaces, line ends and letter case do not matter.
 * Each function returns `undefined` for text that it cannot read.
 */

/** The remedy for a value that is empty or missing. */
export const IS_IT_SET = 'check that its environment variable is set';

/** The remedy for text that has the name of a variable in place of its value. */
export const EXPAND_IT = {
  module: 'expand the variable first, or write its value in its place',
  cli: 'the CLI does not expand variables, not even in .env, so write its value in its place',
};

/** The text without quotes and spaces, in lower case. */
export function parseWord(text: string): string {
  return trimAndUnquote(text).toLowerCase();
}

/** Whether the value is an environment variable that is set, but has nothing in it. */
export function isEmptyText(value: unknown): boolean {
  return typeof value === 'string' && trimAndUnquote(value) === '';
}

export function parseFlag(text: string): boolean | undefined {
  const word = parseWord(text);
  if (['true', 'yes', 'on', '1'].includes(word)) return true;
  return ['false', 'no', 'off', '0'].includes(word) ? false : undefined;
}

/** Reads digits only. `Number()` would read empty text as 0, and `'1.000'` as 1. */
export function parseCount(text: string): number | undefined {
  const digits = trimAndUnquote(text);
  return /^\d+$/u.test(digits) ? Number(digits) : undefined;
}
