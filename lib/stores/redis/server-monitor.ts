import type { Redis } from 'ioredis';
import type { AcquireOutcome, StoreFailure } from '../../engine/store/lock-store.interface.js';
import { isReply } from '../connection/redis-failure.js';

export interface ServerMonitorInit {
  /** Called once for each outage, and with `undefined` at its end. */
  readonly onOutage?: (reason: Error | undefined) => void;
  /** Called when the server replies, but rejects new locks, and with `undefined` when it grants one again. */
  readonly onRefusal?: ((reason: Error | undefined) => void) | undefined;
  /** Called if the servers may evict locks when their memory is full. */
  readonly onEviction?: ((policy: string) => void) | undefined;
}

/** Stands for a single server or a whole Cluster, where the address of one master is expected. */
export const WHOLE_STORE = '';

/** Reads the reply to `INFO memory`. Undefined if it names no policy, or if there is no limit that causes evictions. */
export function evictionPolicyOf(info: string): string | undefined {
  const isUnlimited = /^maxmemory:0\s*$/mu.test(info);
  return isUnlimited ? undefined : /^maxmemory_policy:([\w-]+)/mu.exec(info)?.[1];
}

/** Reports outages, refusals and unsafe eviction policies of a store's servers. Each is reported only once. */
export class ServerMonitor {
  /** The addresses of the masters that cannot be used. The outage lasts until there are none. */
  readonly #unavailable = new Set<string>();
  #isRefusing = false;
  #evictionPolicy: string | undefined;

  constructor(private readonly init: ServerMonitorInit) {}

  markUnavailable(address: string, error: Error): void {
    const isNewOutage = this.#unavailable.size === 0;
    this.#unavailable.add(address);
    if (!isNewOutage) return;

    const reason = address === WHOLE_STORE ? error : new Error(`node ${address}: ${error.message}`, { cause: error });
    this.init.onOutage?.(reason);
  }

  markAvailable(address: string): void {
    const wasUnavailable = this.#unavailable.delete(address);
    if (wasUnavailable && this.#unavailable.size === 0) this.init.onOutage?.(undefined);
  }

  /** To be called for each new session, because operators may change the policy. */
  async checkEvictionPolicy(client: Redis): Promise<void> {
    if (this.init.onEviction === undefined) return;

    // `CONFIG GET` has the policy too, but managed servers deny that command.
    const reply = await client.info('memory').catch(() => '');
    const policy = evictionPolicyOf(reply);

    const mayEvictLocks = policy !== undefined && policy !== 'noeviction';
    if (mayEvictLocks && policy !== this.#evictionPolicy) this.init.onEviction(policy);
    this.#evictionPolicy = policy;
  }

  /** An attempt that gets an error reply begins a refusal, and one that acquires its lock ends it. */
  watch(attempt: Promise<AcquireOutcome>): void {
    if (this.init.onRefusal === undefined) return;

    attempt.then(
      ({ status }) => {
        if (status === 'acquired') this.#setRefusal(undefined);
      },
      (failure: unknown) => {
        const { cause } = failure as StoreFailure;
        if (isReply(cause)) this.#setRefusal(cause as Error);
      },
    );
  }

  #setRefusal(refusal: Error | undefined): void {
    const isRefusing = refusal !== undefined;
    if (isRefusing === this.#isRefusing) return;

    this.#isRefusing = isRefusing;
    this.init.onRefusal?.(refusal);
  }
}
