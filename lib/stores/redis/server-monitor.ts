import type { Redis } from 'ioredis';
import type { AcquireOutcome, RenewOutcome, StoreFailure } from '../../engine/store/lock-store.interface.js';
import { isReply } from '../connection/redis-failure.js';

export interface ServerMonitorInit {
  /** Called once for each outage, and with `undefined` at its end. */
  readonly onOutage?: (reason: Error | undefined) => void;
  /** Called when the server rejects new locks or is quarantined, and with `undefined` when it grants them again. */
  readonly onRefusal?: ((reason: Error | undefined) => void) | undefined;
  /** Called if the servers may evict locks when their memory is full. */
  readonly onEviction?: ((policy: string) => void) | undefined;
}

/** Stands for a single server or a whole Cluster, where the address of one master is expected. */
export const WHOLE_STORE = '';

/**
 * The end of a quarantine is calculated from each reply, so it varies with the delay of that reply. If it moves by more
 * than this, the server has lost its data again, or an operator has shortened the quarantine.
 */
const QUARANTINE_TOLERANCE_MS = 5_000;

/** Why a server grants no locks. `endsAt` is in milliseconds since 1970, by the clock of this process. */
type Refusal = { readonly kind: 'error' } | { readonly kind: 'quarantine'; readonly endsAt: number };

/** Reads the reply to `INFO memory`. Undefined if it names no policy, or if there is no limit that causes evictions. */
export function evictionPolicyOf(info: string): string | undefined {
  const isUnlimited = /^maxmemory:0\s*$/mu.test(info);
  return isUnlimited ? undefined : /^maxmemory_policy:([\w-]+)/mu.exec(info)?.[1];
}

/** Reports outages, refusals and unsafe eviction policies of a store's servers. Each is reported only once. */
export class ServerMonitor {
  /** The addresses of the masters that cannot be used. The outage lasts until there are none. */
  readonly #unavailable = new Set<string>();
  #refusal: Refusal | undefined;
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

  /** An attempt that gets an error reply or meets a quarantine begins a refusal. One that acquires its lock ends it. */
  watch(attempt: Promise<AcquireOutcome>): void {
    if (this.init.onRefusal === undefined) return;

    attempt.then(
      ({ status }) => {
        if (status === 'acquired') this.#endRefusal();
      },
      (failure: unknown) => {
        const { cause } = failure as StoreFailure;
        if (isReply(cause)) this.#noteError(cause as Error);
        else this.#noteQuarantine(failure as StoreFailure);
      },
    );
  }

  /** A quarantined server refuses to renew a lease that it lacks. It only replies `expired` after the quarantine. */
  watchRenewal(renewal: Promise<RenewOutcome>): void {
    if (this.init.onRefusal === undefined) return;

    renewal.then(
      (outcome) => {
        if (outcome === 'expired' && this.#refusal?.kind === 'quarantine') this.#endRefusal();
      },
      (failure: unknown) => this.#noteQuarantine(failure as StoreFailure),
    );
  }

  #noteError(error: Error): void {
    if (this.#refusal?.kind === 'error') return;

    this.#refusal = { kind: 'error' };
    this.init.onRefusal?.(error);
  }

  #noteQuarantine({ quarantineLeftMs }: StoreFailure): void {
    if (quarantineLeftMs === undefined) return;

    const endsAt = Date.now() + quarantineLeftMs;
    const known = this.#refusal;
    if (known?.kind === 'quarantine' && Math.abs(endsAt - known.endsAt) <= QUARANTINE_TOLERANCE_MS) return;

    this.#refusal = { kind: 'quarantine', endsAt };
    this.init.onRefusal?.(new Error(`it has lost its data, and is in quarantine until ${new Date(endsAt).toJSON()}`));
  }

  #endRefusal(): void {
    if (this.#refusal === undefined) return;

    this.#refusal = undefined;
    this.init.onRefusal?.(undefined);
  }
}
