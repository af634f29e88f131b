import type { LockStore, StoredLock } from '../../locks/engine/store/lock-store.interface.js';
import { majorityOf } from '../../locks/stores/quorum/broadcast.js';
import type { QuorumInit } from '../../locks/stores/quorum/membership.js';
import { QuorumStore } from '../../locks/stores/quorum/quorum-store.js';
import { withoutNumber } from '../../locks/stores/quorum/stored-value.js';

/**
 * A quorum that only calls a lock free if no majority can have it. The module's store counts a silent server as one
 * without the lock. An operator would then miss a lock whose majority includes that server.
 */
export class OperatorQuorum extends QuorumStore {
  readonly #servers: readonly LockStore[];

  constructor(init: QuorumInit) {
    super(init);
    this.#servers = init.nodes;
  }

  override async inspect(key: string): Promise<StoredLock | null> {
    return (await super.inspect(key)) ?? this.#possibleLock(key);
  }

  override async inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]> {
    const locks = await super.inspectAll(keys);
    return Promise.all(keys.map(async (key, index) => locks[index] ?? this.#possibleLock(key)));
  }

  /** The lock that has a majority if the silent servers store it too, or `null`. */
  async #possibleLock(key: string): Promise<StoredLock | null> {
    const majority = majorityOf(this.#servers);
    const copies: StoredLock[] = [];
    let empty = 0;

    // A majority without the key decides, so a server that hangs does not delay the usual answer.
    await new Promise<void>((resolve) => {
      const reads = this.#servers.map(async (server) => {
        const [lock] = await server.inspectAll([key]);
        if (lock) copies.push({ ...lock, value: withoutNumber(lock.value) });
        else empty += 1;
        if (empty >= majority) resolve();
      });
      void Promise.allSettled(reads).then(() => resolve());
    });

    const silent = this.#servers.length - copies.length - empty;
    const countOf = ({ value }: StoredLock): number => copies.filter((copy) => copy.value === value).length;
    return copies.find((copy) => countOf(copy) + silent >= majority) ?? null;
  }
}
