import {
  GIVE_UPS_KEPT_MS,
  LIST_LIMITS,
  type GiveUpNote,
  type ListedKey,
  type ListName,
} from '../../engine/store/give-up-store.interface.js';
import type { StoredLock } from '../../engine/store/lock-store.interface.js';
import type { MemoryLock, MemoryServer } from './memory-server.js';

/** Times are in ms since 1970. */
interface Note {
  /** The last fencing token, which identifies the hold. */
  readonly token: number;
  readonly since: number;
  callers: number;
  hasLateListener: boolean;
  writtenAt: number;
}

/**
 * The give-up notes and lists of a `MemoryServer`, as `GiveUpStore` describes them. They are stored outside the server
 * object, because another version of this package in the same process may have created that object without them.
 */
export class MemoryGiveUps {
  static readonly #ofServers = new WeakMap<MemoryServer, MemoryGiveUps>();
  readonly #notes = new WeakMap<MemoryLock, Note>();
  /** Each list maps its keys to the times at which they were added, the oldest first. */
  readonly #lists = new Map<string, Map<string, number>>();

  private constructor(private readonly server: MemoryServer) {}

  static of(server: MemoryServer): MemoryGiveUps {
    return this.#ofServers.getOrInsertComputed(server, () => new MemoryGiveUps(server));
  }

  add(lock: MemoryLock, { callers, agoMs, listeners, hasLateListener }: GiveUpNote): void {
    const now = this.server.epoch;
    // `LockTestControl.busy()` holds a key without an expiry, and without a token.
    const hasToken = lock.holders.every(({ end }) => end !== Infinity);
    const since = hasToken ? Math.min(now, Math.floor(lock.lastToken / 1_000)) : now - agoMs;
    const empty = { token: lock.lastToken, since, callers: 0, hasLateListener: false, writtenAt: now };
    const note = this.#noteOf(lock) ?? empty;

    if (note.since <= now - agoMs) {
      note.callers = Math.max(note.callers + callers, listeners);
      note.hasLateListener ||= hasLateListener;
    }
    note.writtenAt = now;
    this.#notes.set(lock, note);
  }

  read(lock: MemoryLock): StoredLock['giveUps'] {
    const note = this.#noteOf(lock);
    return (
      note && { callers: note.callers, hasLateListener: note.hasLateListener, heldMs: this.server.epoch - note.since }
    );
  }

  addToList(prefix: string, name: ListName, keys: readonly string[]): void {
    const list = this.#lists.getOrInsertComputed(prefix + name, () => new Map<string, number>());

    for (const key of keys) {
      list.delete(key);
      list.set(key, this.server.epoch);
    }
    for (const key of [...list.keys()].slice(0, -LIST_LIMITS[name])) list.delete(key);
  }

  readList(prefix: string, name: ListName): ListedKey[] {
    return [...(this.#lists.get(prefix + name) ?? [])]
      .map(([key, at]) => ({ key, agoMs: this.server.epoch - at }))
      .filter(({ agoMs }) => agoMs < GIVE_UPS_KEPT_MS)
      .reverse();
  }

  #noteOf(lock: MemoryLock): Note | undefined {
    const note = this.#notes.get(lock);
    const isCurrent = note?.token === lock.lastToken && this.server.epoch - note.writtenAt < GIVE_UPS_KEPT_MS;
    return isCurrent ? note : undefined;
  }
}
