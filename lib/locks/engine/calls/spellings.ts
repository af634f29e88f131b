import type { Keys } from './acquire-options.interface.js';

/** Returns the keys that a call locks before `key` itself, the canonical one first. Most keys have none. */
export type OtherSpellings = (key: string, isName?: boolean) => readonly string[];

/**
 * Groups all spellings of the keys in the order in which a call acquires them: the first spelling of each key, then the
 * second, and so on. For a single key, each group has one key. That matters because semaphores, read locks and tickets
 * only work with one key at a time.
 */
export function spellingGroupsOf(keys: readonly string[], otherSpellingsOf: OtherSpellings): Keys[] {
  const groups: Set<string>[] = [];
  for (const key of keys) {
    const spellings = [...otherSpellingsOf(key), key];
    for (const [index, each] of spellings.entries()) (groups[index] ??= new Set()).add(each);
  }
  return groups.map((group) => [...group].sort()).filter(isNotEmpty);
}

/** Leaves out these keys, and each key that an earlier group has. */
export function groupsWithout(groups: readonly Keys[], keys: readonly string[]): Keys[] {
  const seen = new Set(keys);
  return groups
    .map((group) => {
      const others = group.filter((key) => !seen.has(key));
      for (const key of others) seen.add(key);
      return others;
    })
    .filter(isNotEmpty);
}

function isNotEmpty(keys: string[]): keys is [string, ...string[]] {
  return keys.length > 0;
}
