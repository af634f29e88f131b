/*
 * A forgettable lock protects no work, so a store may lose it before it expires. Pausing a job uses such a lock. Its
 * `ttl` does not lengthen the quarantine of a quorum server that has lost its data.
 *
 * The value says whether a lock is forgettable, because each command for the lock carries the value, even a retry long
 * after the release. A forgettable lock has a leading zero in the counter of the owner token, as in `host:1:abc#07`. No
 * other counter has one, an app cannot influence that part, and the result is still a valid owner token.
 */

export const FORGETTABLE_MARK = '0';

/**
 * True if the counter after the value's first `#` has a leading zero. Metadata may contain `#` too, but comes later.
 */
export function isForgettable(value: string): boolean {
  const separator = value.indexOf('#');
  return separator >= 0 && value.startsWith(FORGETTABLE_MARK, separator + 1);
}
