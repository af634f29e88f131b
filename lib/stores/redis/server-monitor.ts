import type { Redis } from 'ioredis';
import type { AcquireOutcome, StoreFailure } from '../../engine/store/lock-store.interface.js';
import { isReply } from '../connection/redis-failure.js';

export interface ServerMonitorInit {
  /** Called once for each outage, and with `undefined` at its end. */
  readonly onOutage?: (reason: Error | undefined) => void;
  /** Called when the server answers, but refuses new locks, and with `undefined` when it grants one again. */
  readonly onRefusal?: ((reason: Error | undefined) => void) | undefined;
  /** Called if the servers may evict locks when their memory is full. */
  readonly onEviction?: ((policy: string) => void) | undefined;
}

/** Reads the reply to `INFO memory`. `undefined` if it names no policy, or no limit: then nothing is evicted. */
export function evictionPolicyOf(info: string): string | undefined {
  return /^maxmemory:0\s*$/mu.test(info) ? undefined : /^maxmemory_policy:([\w-]+)/mu.exec(info)?.[1];
}

/** Reports what operators should know about the servers of a store. */
export class ServerMonitor {
  /** The masters of a Cluster that cannot be used; `''` for a single server, or the whole Cluster. */
  readonly #outages = new Set<string>();
  #isRefusing = false;
  #eviction: string | undefined;

  constructor(private readonly init: ServerMonitorInit) {}

  /** `reason`: `undefined` at the end of an outage. */
  noteOutage(address: string, reason: Error | undefined): void {
    const wasOut = this.#outages.size > 0;
    if (reason === undefined) this.#outages.delete(address);
    else this.#outages.add(address);
    if (wasOut === this.#outages.size > 0) return;
    const isOfMaster = reason !== undefined && address !== '';
    this.init.onOutage?.(isOfMaster ? new Error(`node ${address}: ${reason.message}`, { cause: reason }) : reason);
  }

  /** To be called with each new connection, because operators may change the policy. Reports it once. */
  async checkEvictionPolicy(client: Redis): Promise<void> {
    if (this.init.onEviction === undefined) return;
    // `CONFIG` would say it too, but managed servers refuse that.
    const reply = await client.info('memory').catch(() => '');
    const policy = evictionPolicyOf(reply);
    if (policy !== undefined && policy !== 'noeviction' && policy !== this.#eviction) this.init.onEviction(policy);
    this.#eviction = policy;
  }

  /** Watches an attempt to acquire. */
  watch(acquiring: Promise<AcquireOutcome>): void {
    if (this.init.onRefusal === undefined) return;
    acquiring.then(
      ({ status }) => void (status === 'acquired' && this.#noteRefusal(undefined)),
      (failure: unknown) => {
        const { cause } = failure as StoreFailure;
        if (isReply(cause)) this.#noteRefusal(cause as Error);
      },
    );
  }

  #noteRefusal(refusal: Error | undefined): void {
    if (this.#isRefusing !== (refusal === undefined)) return;
    this.#isRefusing = !this.#isRefusing;
    this.init.onRefusal?.(refusal);
  }
}
