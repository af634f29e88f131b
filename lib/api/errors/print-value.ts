import { fullMessageOf } from './full-message.js';

const MAX_LENGTH = 60;

// oxlint-disable-next-line no-control-regex -- control characters are what is looked for
const CONTROL_CHARACTER = /[\u0000-\u001f\u007f]/u;

/** Control characters except tab and line feed, line separators, and marks that change the direction of a text. */
// oxlint-disable-next-line no-control-regex -- control characters are what is looked for
const UNSAFE_CHARACTERS = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

/** Escapes the characters that could corrupt a log or control a terminal. Valid keys may contain some of them. */
export function printable(message: string): string {
  return message.replace(UNSAFE_CHARACTERS, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Returns an error's full message for use inside a sentence. Some Redis errors end with a dot, which is removed. */
export function quoted(error: Error): string {
  return (fullMessageOf(error) || error.name).replace(/\.$/u, '');
}

/** Ends text that a user may have written with a full stop, unless it has one, so that another sentence can follow. */
export function asSentence(text: string): string {
  return /[.!?]$/u.test(text) ? text : `${text}.`;
}

/**
 * Prints a value for an error message: short, on one line, and without the credentials of a URL. A long value is cut
 * first, because clients send values of any length.
 */
export function printValue(value: unknown): string {
  if (typeof value === 'string') return printable(JSON.stringify(printText(value)));
  if (typeof value === 'function') return 'a function';
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (typeof value === 'object' && value !== null) return 'an object';
  if (typeof value === 'bigint') return BigInt.asIntN(64, value) === value ? `${value}n` : 'a long bigint';
  return String(value);
}

/**
 * Control characters are not allowed in keys and labels. They can corrupt logs and terminals, and they mark the keys in
 * Redis that are not locks, such as queues.
 */
export function hasControlCharacters(text: string): boolean {
  return CONTROL_CHARACTER.test(text);
}

function printText(text: string): string {
  if (text.length <= MAX_LENGTH) return withoutCredentials(text, text.lastIndexOf('@'));

  // The cut may remove the `@` that ends the credentials, so everything after `//` is hidden.
  const start = text.slice(0, MAX_LENGTH);
  return `${withoutCredentials(start, start.length)}…`;
}

/** Hides everything between `//` and `end`. */
function withoutCredentials(text: string, end: number): string {
  const begin = text.indexOf('//');
  return begin < 0 || end < begin ? text : `${text.slice(0, begin)}//***${text.slice(end)}`;
}
