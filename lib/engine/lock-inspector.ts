import { backendError } from './store/store-failure.js';
import type { LockHolder, LockInfo } from '../interfaces/lock-info.interface.js';
import { isOwner, parseHolders } from './lease/value-generator.js';
import type { LockStore, StoredLock } from './store/lock-store.interface.js';
import { asStoreFailure } from './store/deadline.js';

/** How many locks one command reads. */
const LOCKS_PER_LOOK = 128;

const LIST = 'list locks';

/** Which locks to list. */
export interface ListQuery {
  readonly prefix: string;
  readonly limit: number;
}

/** Reads locks for operators. */
export class LockInspector {
  /** `waiting`: how many callers of this process wait for a key. */
  constructor(
    private readonly store: LockStore,
    private readonly waiting: (key: string) => number,
  ) {}

  async inspect(key: string): Promise<LockInfo | null> {
    const stored = await this.withBackendError(this.store.inspect(key), `inspect lock "${key}"`, key);
    return stored === null ? null : this.infoOf(key, stored);
  }

  /** Only reads as many locks as the caller iterates over. */
  async *list({ prefix, limit }: ListQuery): AsyncGenerator<LockInfo, void, undefined> {
    const scan = this.store.scan(prefix);
    try {
      yield* this.#readLocks(scan, limit);
    } finally {
      // A scan that has not reached its end still has a connection.
      await scan.return();
    }
  }

  async *#readLocks(scan: ReturnType<LockStore['scan']>, limit: number): AsyncGenerator<LockInfo, void, undefined> {
    // A scan may return a key twice.
    const listed = new Set<string>();
    for (;;) {
      const found = await this.withBackendError(scan.next(), LIST);
      if (found.done === true) return;
      const left = [...new Set(found.value)];
      while (left.length > 0) {
        const keys = left.splice(0, Math.min(LOCKS_PER_LOOK, limit - listed.size));
        const infos = (await this.#look(keys)).filter(({ key }) => !listed.has(key));
        for (const info of infos) {
          listed.add(info.key);
          yield info;
        }
        if (listed.size >= limit) return;
      }
    }
  }

  /** Turns a failure of the store into an error for the caller. `what`: what could not be done. */
  async withBackendError<T>(question: Promise<T>, what: string, key?: string): Promise<T> {
    try {
      return await question;
    } catch (error) {
      throw backendError(`Could not ${what}`, asStoreFailure(error), key);
    }
  }

  async #look(keys: readonly string[]): Promise<LockInfo[]> {
    const locks = await this.withBackendError(this.store.inspectAll(keys), LIST);
    return locks.flatMap((stored, index) => (stored === null ? [] : this.infoOf(keys[index] ?? '', stored)));
  }

  /** Describes what the store has returned for a key. */
  infoOf(key: string, { value, ttl, processes, lastToken, isReleased = false }: StoredLock): LockInfo {
    const holders = holdersOf(value, ttl);
    const [{ owner, metadata } = { owner: value, metadata: undefined }] = holders;
    // If another program holds the key, the token belongs to the holder before it.
    const fencingToken = holders.some((holder) => isOwner(holder.owner)) ? lastToken : undefined;
    return {
      key,
      ttl,
      owner,
      metadata,
      permits: holders.reduce((least, { permits }) => Math.min(least, permits), Infinity),
      isReleased: isReleased && fencingToken !== undefined,
      holders: holders.map((holder) => ({ owner: holder.owner, metadata: holder.metadata, ttl: holder.ttl })),
      waiting: this.waiting(key),
      waitingProcesses: processes,
      fencingToken,
      since: fencingToken === undefined ? undefined : Math.floor(fencingToken / 1_000),
    };
  }
}

/**
 * The holders whose leases have not ended. `ttl`: milliseconds until the key expires, which happens with the last
 * lease. Each renewal changes their order in the value, so they are sorted by owner. A value may have too many holders
 * for the arguments of one call, such as `Math.max()`.
 */
function holdersOf(value: string, ttl: number): readonly (LockHolder & { readonly permits: number })[] {
  const holders = parseHolders(value);
  const last = holders.reduce((latest, { end = 0 }) => Math.max(latest, end), 0);
  return holders
    .filter(({ end = last }) => end === last || ttl - last + end > 0)
    .map(({ owner, metadata, permits, end = last }) => ({ owner, metadata, permits, ttl: ttl - last + end }))
    .sort((one, other) => (one.owner < other.owner ? -1 : 1));
}
