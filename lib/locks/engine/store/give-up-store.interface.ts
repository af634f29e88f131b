import type { StoredLock } from './store-messages.interface.js';

/**
 * A *note* counts the callers that gave up waiting for a lock. It expires this long after it was last written, and so
 * does an entry in a list of such locks.
 */
export const GIVE_UPS_KEPT_MS = 600_000;

/**
 * The lists through which operators find notes without a scan, and how many keys each one keeps.
 *
 * - `recent`: the keys on which callers gave up last.
 * - `suspects`: the keys on which many callers gave up during one hold.
 */
export const LIST_LIMITS = { recent: 10, suspects: 1_000 } as const;

export type ListName = keyof typeof LIST_LIMITS;

/** What one process adds to a lock's note: the count in the store of callers that have stopped waiting for it. */
export interface GiveUpNote {
  /** How many callers have given up since the process's last note. */
  readonly callers: number;
  /**
   * How many ms ago the first of them gave up. If the present holder got the lock after that, none of them is counted,
   * because they may all have waited for the previous holder.
   */
  readonly agoMs: number;
  /**
   * How many listeners are waiting. Each note reports the same listeners again, so they are not added up. The count of
   * callers is only raised to at least this number.
   */
  readonly listeners: number;
  /** Whether one of them has waited for long. That stays noted for the rest of the hold. */
  readonly hasLateListener: boolean;
}

export interface ListedKey {
  readonly key: string;
  /** How many ms ago the key was last put on the list. */
  readonly agoMs: number;
}

/**
 * Counts, across all processes, the callers that gave up during a lock's current *hold*. A hold ends when the lock is
 * free, or when any caller acquires it. Like `LockStore`, this rejects with a `StoreFailure` if it fails.
 */
export interface GiveUpStore {
  /** Adds to the note of the current hold, and resolves like `read()`. Writes nothing if the lock is free. */
  add(key: string, note: GiveUpNote): Promise<StoredLock | null>;

  /** Like `LockStore.inspect()`, but with `giveUps` if the current hold has a note. */
  read(key: string): Promise<StoredLock | null>;

  /** Puts keys on a list, or renews their entries. A full list drops its oldest entries. */
  addToList(list: ListName, keys: readonly string[]): Promise<void>;

  /** Reads a list, the latest entry first. */
  readList(list: ListName): Promise<readonly ListedKey[]>;
}
