import type { Line } from './report.js';

/** Control characters, line separators, and marks that change the direction of a text. */
const DISTURBING = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** The escapes of those characters, and of the backslash. */
const ESCAPE = /\\u(00[0189][\da-f]|007f|005c|061c|200[ef]|202[89a-e]|206[6-9])/gu;

/** A longer cell does not widen its column, so that one long key does not push all rows off the screen. */
const MAX_COLUMN_WIDTH = 60;

/**
 * Makes a text safe for a terminal. Text that only looks like an escape is escaped too, so two keys never look alike.
 */
export function escapeText(text: string): string {
  return text
    .replace(ESCAPE, '\\u005cu$1')
    .replace(DISTURBING, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Reverses `escapeText()`, for a key that was copied from the output. */
export function unescapeText(text: string): string {
  return text.replace(ESCAPE, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));
}

/** The values are escaped, and not only their notation, because `jq -r` would print the characters themselves. */
export function toJson(json: object): string {
  return `${JSON.stringify(json, (_, value: unknown) => (typeof value === 'string' ? escapeText(value) : value), 2)}\n`;
}

/** Escapes the lines, and aligns the cells of all rows. */
export function toText(lines: readonly Line[]): string {
  const rows = lines.map((line) => (typeof line === 'string' ? [line] : line).map(escapeText));

  const widths: number[] = [];
  for (const cells of rows) {
    for (const [column, { length }] of cells.slice(0, -1).entries()) {
      if (length <= MAX_COLUMN_WIDTH) widths[column] = Math.max(widths[column] ?? 0, length);
    }
  }

  const align = (cells: readonly string[]): string[] => cells.map((cell, column) => cell.padEnd(widths[column] ?? 0));
  return rows.map((cells) => `${align(cells).join('  ').trimEnd()}\n`).join('');
}

/** Such as `250 ms`, `12 s` or `3 h 5 min`. */
export function formatDuration(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);

  if (seconds < 1) return `${Math.round(ms)} ms`;
  if (minutes < 1) return `${seconds} s`;
  if (hours < 1) return `${minutes} min ${seconds % 60} s`;
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} days`;
}

export function formatTime(epochMs: number | undefined): string | null {
  return epochMs === undefined ? null : new Date(epochMs).toISOString();
}
