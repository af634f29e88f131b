/*
 * A template escapes the colons in its values, and a plain string does not. So `customer:acme:42` may mean the key that
 * `customer:{0}` gives for `acme:42`, which is `customer:acme%3A42`. That key is a *reading* of the plain string.
 *
 * Only the plain string locks both. If the template's key did, a client could send the ID `7:items` to `order:{0}`, and
 * block `order:7:items`. For the same reason, a key that has the segments of any known template has no readings.
 */
import { shortenLongKey } from '../../../locks/options/shorten-long-key.js';
import { fits, isShortened, keyFrom, splitsSegments, type Literals } from './canonical-key.js';

/**
 * If a template has several placeholders, a string can be divided among them in several ways, and each way is another
 * key to lock. If there are more ways than this, only those are used in which one value has all the extra colons.
 */
const MAX_DIVISIONS = 16;

/** Where each value but the last ends, in the text between a template's first and last literals. */
type Cuts = readonly number[];

/**
 * Returns the keys that the templates would produce if some colons in `key` were part of a value: `customer:acme%3A42`
 * for `customer:acme:42` and the template `customer:{0}`.
 */
export function readingsOf(key: string, templates: readonly Literals[]): string[] {
  if (isShortened(key)) return [];

  return templatesWithColonsInValues(key, templates).flatMap((literals) =>
    divisionsOf(key, literals).map((values) => shortenLongKey(keyFrom(literals, values))),
  );
}

/**
 * Performance: a quick test that matches each key which has readings by these templates, and few others. It leaves out
 * the templates that split a segment, because their patterns would not take linear time.
 */
export function mayHaveReadings(templates: readonly Literals[]): RegExp {
  const patternOf = (literals: Literals, value: string): string =>
    literals.map((text) => RegExp.escape(text)).join(value);
  const whole = templates.filter((literals) => hasWord(literals) && !splitsSegments(literals));
  const own = whole.map((literals) => patternOf(literals, '[^:]+'));
  const ends = whole
    .filter((literals) => literals.length > 1)
    .map((literals) => patternOf([literals[0] ?? '', literals.at(-1) ?? ''], '.+'));
  return new RegExp(`^(?!(?:${own.join('|')})$)(?:${ends.join('|')})$`, 'u');
}

/**
 * Returns the templates that `key` only fits if a value contains a colon. Returns none if the key fits some template
 * without that.
 */
function templatesWithColonsInValues(key: string, templates: readonly Literals[]): readonly Literals[] {
  const colons = colonsIn(key);
  const fitting: Literals[] = [];
  for (const literals of templates) {
    if (!hasWord(literals) || !fits(literals, key)) continue;
    if (literals.reduce((sum, text) => sum + colonsIn(text), 0) === colons) return [];
    fitting.push(literals);
  }

  // `order:a:b:items` means `order:{0}:items`, and not `order:{0}`.
  const most = Math.max(...fitting.map(lettersIn));
  return fitting.filter((literals) => lettersIn(literals) === most);
}

/** Returns the values that may have filled a template which the key fits: `a`, `b:c` or `a:b`, `c` for `k:{0}:{1}`. */
function divisionsOf(key: string, literals: Literals): string[][] {
  const text = key.slice(literals[0]?.length, key.length - (literals.at(-1)?.length ?? 0));
  const between = literals.slice(1, -1);
  const startOf = (cuts: Cuts, index: number): number => (cuts[index - 1] ?? 0) + (between[index - 1]?.length ?? 0);

  // Find the last position at which each value can end and still leave text for the values after it. The search below
  // stays within these positions, so it never has to backtrack from a dead end.
  const latest = between.reduceRight<Cuts>(
    (later, literal) => [text.lastIndexOf(literal, (later[0] ?? text.length) - literal.length - 1), ...later],
    [],
  );

  const all: Cuts[] = [];
  const search = (cuts: Cuts): void => {
    const literal = between[cuts.length];
    if (literal === undefined) return void all.push(cuts);

    let cut = text.indexOf(literal, startOf(cuts, cuts.length) + 1);
    for (; cut >= 0 && cut <= (latest[cuts.length] as number); cut = text.indexOf(literal, cut + 1)) {
      if (all.length > MAX_DIVISIONS) return;
      search([...cuts, cut]);
    }
  };
  search([]);

  const [earliest = []] = all;
  const withLongValueAt = (index: number): Cuts => [...earliest.slice(0, index), ...latest.slice(index)];
  const chosen = all.length > MAX_DIVISIONS ? literals.slice(1).map((_, index) => withLongValueAt(index)) : all;
  return chosen.map((cuts) => [...cuts, text.length].map((end, index) => text.slice(startOf(cuts, index), end)));
}

function colonsIn(text: string): number {
  let count = 0;
  for (let index = text.indexOf(':'); index >= 0; index = text.indexOf(':', index + 1)) count += 1;
  return count;
}

/** A template without a word, such as `{0}:{1}`, would fit the keys of any other. */
function hasWord(literals: Literals): boolean {
  return lettersIn(literals) > 0;
}

function lettersIn(literals: Literals): number {
  return literals.join('').match(/[\p{L}\p{N}]/gu)?.length ?? 0;
}
