import { trimAndUnquote } from '../trim-and-unquote.js';

const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };

const WITH_UNIT = /^(\d+(?:\.\d*)?|\.\d+) *(ms|[smhdw])$/iu;

/** A duration such as `'5M'` is rejected as ambiguous, because other programs read a capital M as months. */
const MINUTES_OR_MONTHS = /^[\d. ]+M$/u;

/**
 * Converts text such as `'30s'` or `'15000'` to milliseconds. Returns `undefined` if the text is not a duration. The
 * caller checks that the result is an integer, and in its range.
 */
export function parseDuration(text: string): number | undefined {
  const bare = trimAndUnquote(text);
  // Without a unit, only accept digits. '15.000' is ambiguous: it means fifteen thousand in many countries.
  if (/^\d+$/u.test(bare)) return Number(bare);
  if (MINUTES_OR_MONTHS.test(bare)) return undefined;

  const [, amount, unit] = WITH_UNIT.exec(bare) ?? [];
  if (unit === undefined) return undefined;

  const ms = Number(amount) * UNIT_MS[unit.toLowerCase() as keyof typeof UNIT_MS];
  // Round away floating-point errors. For example, 1.1 * 3_600_000 is not exactly an integer.
  return Number.isInteger(ms) ? ms : Number(ms.toPrecision(15));
}

/** Returns a hint for the error message when `text` is not a valid duration. */
export function durationHint(text: string, longest = '24 days'): string {
  if (MINUTES_OR_MONTHS.test(trimAndUnquote(text))) return "M could mean minutes or months, so write 'm' for minutes";
  return `a duration such as '500ms', '30s', '1.5m', '6h', '2d' or '1w' works too, up to ${longest}`;
}
