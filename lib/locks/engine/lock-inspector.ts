import type { LockHolder, LockInfo } from '../../api/interfaces/lock-info.interface.js';
import { isOwner, parseHolders } from './lease/value-generator.js';
import { withBackendError } from './store/deadline.js';
import type { ListedKey } from './store/give-up-store.interface.js';
import type { LockStore, StoredLock } from './store/lock-store.interface.js';
import { mayBeStuck } from './stuck/stuck-rule.js';

const LOCKS_PER_COMMAND = 128;

/** Completes "Could not …" in the errors of `list()`. */
const LIST_ACTION = 'list locks';

export interface ListQuery {
  readonly prefix: string;
  readonly limit: number;
}

/** Reads locks from the store and describes them for operators. It changes nothing. */
export class LockInspector {
  constructor(
    private readonly store: LockStore,
    private readonly localWaiterCount: (key: string) => number,
  ) {}

  async inspect(key: string): Promise<LockInfo | null> {
    const stored = await this.read(key);
    return stored === null ? null : this.infoOf(key, stored);
  }

  /** Reads a lock as the store has it, with the key's value. */
  read(key: string): Promise<StoredLock | null> {
    return withBackendError(this.store.inspect(key), `inspect lock "${key}"`, key);
  }

  /** Reads several locks, and leaves out the free ones. */
  inspectAll(keys: readonly string[]): Promise<LockInfo[]> {
    return inBatches(keys, (batch) => this.#readBatch(batch));
  }

  /** Finds the locks that may be stuck. That needs no scan. */
  async stuckLocks(): Promise<LockInfo[]> {
    const suspects = await withBackendError(this.store.giveUps.readList('suspects'), LIST_ACTION);
    const read = async ({ key }: ListedKey) => ({ key, stored: await this.store.giveUps.read(key) });
    const found = await inBatches(suspects, (batch) => withBackendError(Promise.all(batch.map(read)), LIST_ACTION));

    return found.flatMap(({ key, stored }) => (stored !== null && mayBeStuck(stored) ? this.infoOf(key, stored) : []));
  }

  async isStuck(key: string): Promise<boolean> {
    const stored = await withBackendError(this.store.giveUps.read(key), 'inspect the lock');
    return stored !== null && mayBeStuck(stored);
  }

  /** The last few keys on which callers of any process gave up, the latest first. */
  recentGiveUps(): Promise<readonly ListedKey[]> {
    return withBackendError(this.store.giveUps.readList('recent'), LIST_ACTION);
  }

  /** Reads the locks in batches, and only as far as the caller iterates. */
  async *list({ prefix, limit }: ListQuery): AsyncGenerator<LockInfo, void, undefined> {
    const scan = this.store.scan(prefix);
    try {
      yield* this.#readLocks(scan, limit);
    } finally {
      // If the scan has not reached its end, it still holds a connection. Ending the scan frees it.
      await scan.return();
    }
  }

  async *#readLocks(scan: ReturnType<LockStore['scan']>, limit: number): AsyncGenerator<LockInfo, void, undefined> {
    // A scan may return a key twice.
    const listed = new Set<string>();

    while (true) {
      const page = await withBackendError(scan.next(), LIST_ACTION);
      if (page.done === true) return;

      const unread = [...new Set(page.value)];
      while (unread.length > 0) {
        const keys = unread.splice(0, Math.min(LOCKS_PER_COMMAND, limit - listed.size));
        const infos = (await this.#readBatch(keys)).filter(({ key }) => !listed.has(key));

        for (const info of infos) {
          listed.add(info.key);
          yield info;
        }
        if (listed.size >= limit) return;
      }
    }
  }

  /** Reads the locks for `keys`. Skips keys that were freed since the scan, or hold data that is not a lock. */
  async #readBatch(keys: readonly string[]): Promise<LockInfo[]> {
    const locks = await withBackendError(this.store.inspectAll(keys), LIST_ACTION);
    return locks.flatMap((stored, index) => (stored === null ? [] : this.infoOf(keys[index] ?? '', stored)));
  }

  /** Converts a lock as the store returns it into the public `LockInfo`. */
  infoOf(key: string, { value, ttl, processes, lastToken, isReleased = false }: StoredLock): LockInfo {
    const holders = holdersOf(value, ttl);
    const { owner, metadata } = holders[0] ?? { owner: value, metadata: undefined };

    // Other programs use no fencing tokens. If such a program holds the key, `lastToken` belongs to an earlier holder.
    const isHeldByThisPackage = holders.some((holder) => isOwner(holder.owner));
    const fencingToken = isHeldByThisPackage ? lastToken : undefined;

    return {
      key,
      ttl,
      owner,
      metadata,
      permits: holders.reduce((least, { permits }) => Math.min(least, permits), Infinity),
      isReleased: isReleased && fencingToken !== undefined,
      holders: holders.map((holder) => ({ owner: holder.owner, metadata: holder.metadata, ttl: holder.ttl })),
      waiting: this.localWaiterCount(key),
      waitingProcesses: processes,
      fencingToken,
      // A fencing token is about the time of its creation, in microseconds.
      since: fencingToken === undefined ? undefined : Math.floor(fencingToken / 1_000),
    };
  }
}

/** Reads one batch after the other, so that commands for locks do not wait behind thousands of reads. */
async function inBatches<Item, Found>(
  items: readonly Item[],
  read: (batch: readonly Item[]) => Promise<Found[]>,
): Promise<Found[]> {
  const found: Found[] = [];
  for (let start = 0; start < items.length; start += LOCKS_PER_COMMAND) {
    found.push(...(await read(items.slice(start, start + LOCKS_PER_COMMAND))));
  }
  return found;
}

/**
 * Returns the holders whose leases have not expired. The key expires with its last lease, in `keyTtl` ms, and the other
 * leases' time left is derived from that. Sorts by owner, because each renewal reorders the stored holders.
 */
function holdersOf(value: string, keyTtl: number): readonly (LockHolder & { readonly permits: number })[] {
  const holders = parseHolders(value);
  // Use `reduce()`, because there may be too many holders to spread into `Math.max()`.
  const lastEnd = holders.reduce((latest, { end = 0 }) => Math.max(latest, end), 0);
  const timeLeftUntil = (end: number): number => keyTtl - lastEnd + end;

  return holders
    .filter(({ end = lastEnd }) => end === lastEnd || timeLeftUntil(end) > 0)
    .map(({ owner, metadata, permits, end = lastEnd }) => ({ owner, metadata, permits, ttl: timeLeftUntil(end) }))
    .sort((one, other) => (one.owner < other.owner ? -1 : 1));
}
