import { StoredRecords, type JobInfo } from '../../jobs/core/state/stored-records.js';
import { LockInspector } from '../../locks/engine/lock-inspector.js';
import type { LockStore } from '../../locks/engine/store/lock-store.interface.js';
import { clientFactoryFor } from '../../locks/stores/connection/client-factory.js';
import type { RedisEndpoint } from '../../locks/stores/connection/endpoint.js';
import type { MemberStore } from '../../locks/stores/quorum/membership.js';
import { ClusterClientFactory } from '../../locks/stores/redis/cluster/cluster-client-factory.js';
import { RedisStore } from '../../locks/stores/redis/redis-store.js';
import { SingleTimerClock } from '../../util/time/single-timer-clock.js';
import { OperatorQuorum } from './operator-quorum.js';
import type { Target } from './target.js';

/** Longer than the module's default, because an operator may be further from the server than the app is. */
export const OPERATOR_TIMEOUT_MS = 2_500;

/** The module's store, for reading and for releasing by force. It connects when it is first used. */
export class OperatorStore {
  readonly locks: LockStore;
  readonly inspection: LockInspector;
  readonly jobs: StoredRecords;
  readonly keyPrefix: string;
  /** The servers of a quorum, or the only store. */
  readonly #nodes: readonly LockStore[];

  constructor(readonly target: Target) {
    const { endpoint, keyPrefix } = target;
    const clock = new SingleTimerClock();
    const open = (node: RedisEndpoint): LockStore => {
      const clients = node.kind === 'cluster' ? new ClusterClientFactory(node) : clientFactoryFor(node);
      const isOfQuorum = endpoint.kind === 'quorum';
      const store: LockStore = new RedisStore({ clients, keyPrefix, commandTimeout: OPERATOR_TIMEOUT_MS, isOfQuorum });
      // A quorum writes a node ID to each server that has none. Only processes that acquire locks need that, and with a
      // mistyped prefix it would leave keys that never expire.
      Object.defineProperty(store, 'identify' satisfies keyof MemberStore, { value: undefined });
      return store;
    };

    if (endpoint.kind === 'quorum') {
      this.#nodes = endpoint.nodes.map(open);
      this.locks = new OperatorQuorum({ nodes: this.#nodes, clock, random: Math.random });
    } else {
      this.locks = open(endpoint);
      this.#nodes = [this.locks];
    }
    this.inspection = new LockInspector(this.locks, () => 0);
    this.jobs = new StoredRecords(this.locks.records, this.inspection, clock);
    this.keyPrefix = keyPrefix;
  }

  /** The job whose lock has this key. A record that cannot be read must not keep an operator from the lock. */
  jobOf(key: string): Promise<JobInfo | undefined> {
    return this.jobs.describeWithPause(key).catch(() => undefined);
  }

  /** Resolves with `null` if the check fails, so that the operator can still inspect or release the lock. */
  mayBeStuck(key: string): Promise<boolean | null> {
    return this.inspection.isStuck(key).catch(() => null);
  }

  /** The last fencing token of the key on each server; `undefined` where there is none, or the server has failed. */
  async lastTokens(key: string): Promise<(number | undefined)[]> {
    const locks = await Promise.all(this.#nodes.map((node) => node.inspect(key).catch(() => null)));
    return locks.map((lock) => lock?.lastToken);
  }
}
