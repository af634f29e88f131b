import { spellNumbersAndUuids } from './canonical-id.js';
import { canonicalKey, type Literals } from './canonical-key.js';
import { readingsOf } from './colon-readings.js';

/**
 * Returns the keys that a call locks before `key` itself, in that order. The first one has no other spelling. Most keys
 * have none, and a misspelt key usually has one.
 */
export function otherSpellingsOf(key: string, templates: readonly Literals[]): string[] {
  const canonical = canonicalKey(key, templates);
  const ownReadings = readingsOf(key, templates);
  if (canonical === key && ownReadings.length === 0) return [];

  // The key may only fit a template in its canonical spelling, as `v:01:a:b` fits `v:1:{0}`.
  const readings = ownReadings.length > 0 ? ownReadings : readingsOf(canonical, templates);
  const spellings = new Set([
    // The order in which the templates became known differs between replicas, and must not decide the order of the locks.
    ...readings.map((reading) => canonicalKey(reading, templates)).sort(),
    // The colons may separate segments after all, in a `lockKey` template that only another replica has run so far.
    canonical,
    // 0.11.0 keeps the letter case, so in a rolling deploy it meets `k:07:Ann@x.com` at `k:7:Ann@x.com`.
    canonicalKey(key, templates, spellNumbersAndUuids),
  ]);
  spellings.delete(key);
  return [...spellings];
}
