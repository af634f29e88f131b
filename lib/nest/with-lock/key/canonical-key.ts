/*
 * The canonical spelling of a key is the one in which each value is
 *
 * - escaped as a template escapes it: `Acme%20Ltd` for `Acme Ltd`
 * - the safe integer that `+value` gives, if it gives one: `7` for `07`, `+7` and `7.0`
 * - written with lower-case UUIDs, e-mail addresses and long hexadecimal IDs.
 *
 * A call also locks that spelling, so a wrong guess only costs a second key. Keys contain client input, so each
 * function must take linear time in the key's length.
 */
import { HASH_MARK, shortenLongKey } from '../../../locks/options/shorten-long-key.js';
import { canonicalId, type SpellId } from './canonical-id.js';
import { escape, NEXT_ITEM } from './key-parts.js';

/** The fixed strings around the placeholders of a template or of `lockKey`: `['order:', '']` for `order:{0}`. */
export type Literals = readonly string[];

/**
 * The text that fills one placeholder, and the separator after it. With the template `seat:{0}-{1}`, the key `seat:a-7`
 * gives `['a', '-']` and `['7', '']`. The last separator is always `''`. In a correctly spelt key, `text` contains its
 * separator only in escaped form.
 */
type Value = readonly [text: string, separator: string];

const HASH = new RegExp(`${HASH_MARK}[0-9a-f]{64}`, 'u');
const HASH_TAG = /\$?\{([^{}]+)\}/gu;

/** Matches a colon between two key segments, but not one in `Re: hello`, `https://` or `2027-01-04T09:30:00Z`. */
const NEXT_SEGMENT = /(?<=.)(?<!\dT\d\d(?::\d\d)?):(?!\s|\/\/)/u;
const SEGMENT_BOUNDARY = new RegExp(`(${NEXT_SEGMENT.source}|[{}])`, 'u');

/**
 * Matches a key that may differ from its canonical spelling. Performance: one regular expression is faster than
 * several.
 */
const MAY_DIFFER = new RegExp(
  [
    // A character or a colon that a template escapes.
    String.raw`[%#{}\s]|:\/\/|\dT\d\d:`,
    // An upper-case letter in a UUID, or in a long hexadecimal ID. In such an ID, each letter has at least 8 hex digits
    // before or after it.
    String.raw`[A-FX](?:[\dA-Fa-f]{0,7}-|[\dA-Fa-f]{8}|(?<=[\dA-Fa-f]{8}))|-[\da-f]{0,11}[A-F]`,
    // A letter that may be upper-case, before or after an "@".
    String.raw`@(?:(?<=[A-Z\P{ASCII}][^:@]*@)|[^:@]*[A-Z\P{ASCII}])`,
    // A segment that looks like a number, unless it is an integer in its usual form.
    String.raw`(?:^|:)(?!(?:0|-?[1-9]\d*)(?::|$))(?:[-+]?[.\d]+(?:[eE][-+]?\d+)?|0[xboXBO][\dA-Fa-f]+)(?::|$)`,
  ].join('|'),
  'u',
);

/**
 * Returns the canonical spelling of `key`. Its values are what fills the placeholders of the templates that it fits, or
 * else its segments.
 */
export function canonicalKey(key: string, templates: readonly Literals[], spellId: SpellId = canonicalId): string {
  if (isShortened(key)) return key;

  const isMade = templates.some((literals) => canMake(literals, key));
  const meant = isMade ? undefined : mostSpecific(templates.filter((literals) => isMisspelt(literals, key)));
  const escaped = isMade ? key : meant === undefined ? respellSegments(key, spellId) : respell(key, meant, spellId);

  const respellIfMade = (spelt: string, literals: Literals): string =>
    canMake(literals, spelt) ? respell(spelt, literals, spellId) : spelt;
  const canonical = templates.reduce(respellIfMade, escaped);
  return canonical === key ? key : shortenLongKey(canonical);
}

/** True for a long key that was shortened with a hash. Its values can no longer be extracted. */
export function isShortened(key: string): boolean {
  return HASH.test(key);
}

/**
 * Performance: a quick test that most keys pass. A key that passes is already canonical, unless it comes from a
 * template with a placeholder inside a segment, such as `seat-{0}`.
 */
export function isPlainKey(key: string): boolean {
  return !MAY_DIFFER.test(key);
}

/** True if a placeholder of the template is not a whole segment, as in `seat-{0}` or `seat:{0}-{1}`. */
export function splitsSegments(literals: Literals): boolean {
  const last = literals.length - 1;
  const isBoundary = (text: string, index: number): boolean =>
    text === '' || ((index === 0 || text.startsWith(':')) && (index === last || text.endsWith(':')));
  return !literals.every(isBoundary);
}

/** True if the template could have produced this key. `order:{0}` can produce `order:a%20b`, but not `order:a b`. */
export function canMake(literals: Literals, key: string): boolean {
  return valuesIn(key, literals)?.every(isEscaped) ?? false;
}

/** True if the key has the template's fixed text, whatever is in the placeholders. */
export function fits(literals: Literals, key: string): boolean {
  return valuesIn(key, literals) !== undefined;
}

/** Fills the template with the canonical spelling of each value. A value may be escaped already. */
export function keyFrom(literals: Literals, values: readonly string[], spellId: SpellId = canonicalId): string {
  return literals.reduce((spelt, text, index) => {
    const [separator = ''] = index < literals.length - 1 ? text : '';
    return spelt + canonicalValue([values[index - 1] ?? '', separator], spellId) + text;
  });
}

function mostSpecific(templates: Literals[]): Literals | undefined {
  return templates.sort((one, other) => other.join('').length - one.join('').length)[0];
}

function respell(key: string, literals: Literals, spellId: SpellId): string {
  const values = (valuesIn(key, literals) ?? []).map(([text]) => text);
  return keyFrom(literals, values, spellId);
}

/**
 * Returns the canonical spelling of a key by treating each segment as a value. The first segment, such as `order`,
 * names the kind of resource, and is not escaped. Braces are kept, because they may be a Redis Cluster hash tag.
 */
function respellSegments(key: string, spellId: SpellId): string {
  const respellPiece = (text: string, index: number): string => {
    if (index % 2 === 1) return text;
    return index === 0 ? spellId(text) : canonicalValue([text, ''], spellId);
  };
  return key.split(SEGMENT_BOUNDARY).map(respellPiece).join('');
}

function canonicalValue(value: Value, spellId: SpellId): string {
  const [text, separator] = value;
  if (!isEscaped(value)) return escape(spellId(text), separator);

  // The segments of a route's wildcard are a path, not IDs.
  return text.includes(NEXT_ITEM) ? text : escape(spellId(decodeURIComponent(text)), separator);
}

/**
 * True if the key has the template's shape, but contains an unescaped value. For example, `order:a b` is misspelt for
 * the template `order:{0}`, which would produce `order:a%20b`.
 */
function isMisspelt(literals: Literals, key: string): boolean {
  const beginsWithValue = literals[0] === '';
  // The app may append any text to a valid key, as in `order:7:a b` for `order:{0}`, so appended segments are ignored.
  // This needs a prefix such as `order:`. Without a prefix, nothing shows that the key extends this template.
  const mayHaveMoreSegments = !beginsWithValue && literals.at(-1) === '';

  return (valuesIn(key, literals) ?? []).some(([text, separator], index, { length }) => {
    // Braces may be an intended Redis Cluster hash tag. Allow them if the placeholder's text contains a colon, as in
    // `{acme}:items`. Also allow them if the template starts with a placeholder, where a key's hash tag often is.
    const mayHaveHashTag = text.includes(':') || beginsWithValue;
    const untagged = mayHaveHashTag ? text.replace(HASH_TAG, '$1') : text;
    const [value = ''] = mayHaveMoreSegments && index === length - 1 ? untagged.split(NEXT_SEGMENT, 1) : [untagged];
    // Allow colons between segments. `order:7:items` is usually a different kind of key, and not a misspelt
    // `order:{0}`.
    const segments = value.replace(/^:(?!\s|\/\/)/u, '').split(NEXT_SEGMENT);
    return !segments.every((segment) => isEscaped([segment, separator]));
  });
}

/**
 * Extracts the placeholder values from a key: "a" and "7" from `seat:a-7`, for the template `seat:{0}-{1}`. Returns
 * `undefined` if the key does not match the template's fixed text.
 */
function valuesIn(key: string, literals: Literals): Value[] | undefined {
  const first = literals[0] ?? '';
  const last = literals.at(-1) ?? '';
  if (literals.length === 1) return key === first ? [] : undefined;
  if (!key.startsWith(first) || !key.endsWith(last)) return undefined;

  const values: Value[] = [];
  let start = first.length;
  for (const text of literals.slice(1, -1)) {
    // End the value at the first match of the template's next fixed text. An escaped value cannot contain that text. An
    // unescaped value can, but the first match leaves the most room for the rest of the template to match.
    let end = key.indexOf(text, start + 1);
    while (end >= 0 && isWithinEscape(key, end)) end = key.indexOf(text, end + 1);
    if (end < 0) return undefined;

    const [separator = ''] = text;
    values.push([key.slice(start, end), separator]);
    start = end + text.length;
  }

  const end = key.length - last.length;
  return start < end ? [...values, [key.slice(start, end), '']] : undefined;
}

/**
 * True if the character at `index` is part of an escape such as `%20`, or of the `%,` between array items. With the
 * template `{0},{1}`, for example, the comma in `%,` must not be mistaken for the end of the first value.
 */
function isWithinEscape(key: string, index: number): boolean {
  return /%(?:,|[0-9A-F]{1,2})$/u.test(key.slice(Math.max(index - 2, 0), index + 1));
}

/** True if the value (or each item, for a list) is correctly escaped: decoding and re-escaping leaves it unchanged. */
function isEscaped([text, separator]: Value): boolean {
  try {
    return text.split(NEXT_ITEM).every((item) => escape(decodeURIComponent(item), separator) === item);
  } catch {
    // `decodeURIComponent()` threw: the value has a "%" that does not start a valid escape, as in `100%`.
    return false;
  }
}
