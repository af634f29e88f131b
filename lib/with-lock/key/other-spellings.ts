import { spellNumbersAndUuids } from './canonical-id.js';
import { canonicalKey, type Literals } from './canonical-key.js';
import { readingsOf } from './colon-readings.js';

/**
 * Returns the keys that a call locks before `key` itself, in that order. The first one has no other spelling. Most keys
 * have none, and a misspelt key usually has one.
 *
 * @param isName - true for the name of a job or a leader. Its colons are the app's own, so it has no readings.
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
    // A template keeps the zero in the ID `07:a`, which the canonical spelling `k:7:a` has lost.
    ...(canonical === key ? [] : sortedReadingsOf(key)),
    // The colons may separate segments after all, in a `lockKey` template that only another replica has run so far.
    canonical,
    // 0.11.0 keeps the letter case, so in a rolling deploy it meets `k:07:Ann@x.com` at `k:7:Ann@x.com`.
    canonicalKey(key, templates, spellNumbersAndUuids),
  ]);
  spellings.delete(key);
  return [...spellings];
}
