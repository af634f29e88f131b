import { spellNumbersAndUuids } from './canonical-id.js';
import { canonicalKey, type Literals } from './canonical-key.js';
import { readingsOf } from './colon-readings.js';

/**
 * Returns the keys that a call locks before `key` itself, in that order. The first one has no other spelling. Most keys
 * have none, and a misspelt key usually has one.
 *
 * @param isName - true for the name of a job or a leader. Colons in a name are never read as part of a template's value
 *   (see colon-readings.ts).
 */
export function otherSpellingsOf(key: string, templates: readonly Literals[], isName = false): string[] {
  // The order in which the templates became known differs between replicas, and must not decide the order of the locks.
  const sortedReadingsOf = (text: string): string[] =>
    isName
      ? []
      : readingsOf(text, templates)
          .map((reading) => canonicalKey(reading, templates))
          .sort();

  const canonical = canonicalKey(key, templates);
  const readings = sortedReadingsOf(canonical);
  if (canonical === key && readings.length === 0) return [];

  const spellings = new Set([
    ...readings,
    // Also use the readings of the key as it was written. For the ID `07:a`, the template `k:{0}` keeps the leading
    // zero, which the canonical spelling `k:7:a` has lost.
    ...(canonical === key ? [] : sortedReadingsOf(key)),
    // Lock the canonical spelling even if the key has readings. Its colons may be real separators, from a `lockKey`
    // template that only another replica has run so far.
    canonical,
    // Version 0.11.0 does not lowercase e-mail addresses: for `k:07:Ann@x.com`, it locks `k:7:Ann@x.com`. Lock that key
    // too, so that both versions exclude each other during a rolling deploy.
    canonicalKey(key, templates, spellNumbersAndUuids),
  ]);
  spellings.delete(key);
  return [...spellings];
}
