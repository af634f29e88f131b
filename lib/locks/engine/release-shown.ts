/*
 * Force-releases a lock only if it still has the holders that the operator saw. The CLI and the dashboard may have
 * shown the lock some time ago, and the release must not hit a caller that has acquired it since.
 */

/** Each renewal changes the value of a shared lock, so a release that names the value may have to be repeated. */
const ATTEMPTS = 5;

/** Who holds a lock at one moment. */
export interface Holding {
  readonly owners: readonly string[];
  /**
   * The last fencing token, for each server that was read. The callers of one process pass a lock on without changing
   * its value. Only its fencing token shows that.
   */
  readonly tokens: readonly (number | undefined)[];
}

/**
 * - `changed`: the holders are not those that the operator saw.
 * - `unidentified`: the value is empty or binary, so Redis cannot compare it.
 * - `unsteady`: the value has changed during each attempt.
 */
export type ShownOutcome = 'released' | 'free' | 'changed' | 'unidentified' | 'unsteady';

export interface ShownLockSteps {
  /** Reads the key's present value, or why the lock must not be released. */
  read(): Promise<{ readonly value: string } | 'free' | 'changed'>;
  /** Releases the lock if its key still holds the value. Resolves with whether it did. */
  tryRelease(value: string): Promise<boolean>;
}

export function hasNewHolder(shown: Holding, present: Holding): boolean {
  const hasNewToken = present.tokens.some((token = 0, node) => token > (shown.tokens[node] ?? Infinity));
  const known = new Set(shown.owners);
  return hasNewToken || present.owners.some((owner) => !known.has(owner));
}

export async function releaseShown(steps: ShownLockSteps): Promise<ShownOutcome> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const present = await steps.read();
    if (typeof present === 'string') return present;

    // The store treats an empty value as "release any holder", so it cannot release just this one.
    const { value } = present;
    if (value === '') return 'unidentified';

    // Redis compares the value, so a process that acquires the lock at this moment keeps it.
    if (await steps.tryRelease(value)) return 'released';

    // U+FFFD replaces bytes that are not valid UTF-8. A value that was decoded that way never matches the stored bytes.
    if (value.includes('\ufffd')) return 'unidentified';
  }
  return 'unsteady';
}
