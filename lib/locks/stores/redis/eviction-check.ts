import type { Redis } from 'ioredis';
import { hedgedQuery } from '../connection/hedged-query.js';
import { isReply } from '../connection/redis-failure.js';
import type { CreateClient } from '../connection/session.js';

export interface EvictionListener {
  /** Called if the servers may evict locks when their memory is full. */
  readonly onEviction?: (policy: string) => void;
}

/** Reads the eviction policy from `INFO memory`. Undefined if there is none, or if memory is unlimited. */
export function evictionPolicyOf(info: string): string | undefined {
  const isUnlimited = /^maxmemory:0\s*$/mu.test(info);
  return isUnlimited ? undefined : /^maxmemory_policy:([\w-]+)/mu.exec(info)?.[1];
}

/**
 * Reports once that a store's servers may evict locks. It keeps reading the policy from `INFO`, because operators may
 * change it. `CONFIG GET` has the policy too, but managed servers deny that command.
 *
 * Some proxies close a connection that sends `INFO`, so their users turn off `enableReadyCheck`. If that option is off,
 * `INFO` is never sent over a connection that locks use.
 */
export class EvictionCheck {
  #policy: string | undefined;
  #hasClosedOnInfo = false;

  constructor(
    private readonly listener: EvictionListener,
    private readonly hasReadyCheck: boolean,
  ) {}

  /** Checks a new session's eviction policy, over a spare connection if `INFO` may close `client`. Never rejects. */
  async askBeside(client: Redis, createClient: CreateClient): Promise<void> {
    if (this.listener.onEviction === undefined) return;

    if (this.hasReadyCheck) await this.#ask(client);
    else await hedgedQuery([createClient], (spare) => this.#ask(spare)).catch(() => undefined);
  }

  /** Checks the eviction policy over a spare connection, unless the last `INFO` caused a disconnect. Never rejects. */
  async askOverSpare(spare: Redis): Promise<void> {
    if (this.listener.onEviction !== undefined && !this.#hasClosedOnInfo) await this.#ask(spare);
  }

  async #ask(client: Redis): Promise<void> {
    const info = await client.info('memory').catch((error: unknown) => (isReply(error) ? '' : undefined));
    this.#hasClosedOnInfo = info === undefined && !this.hasReadyCheck;
    if (info === undefined) return;

    const policy = evictionPolicyOf(info);
    const mayEvictLocks = policy !== undefined && policy !== 'noeviction';
    if (mayEvictLocks && policy !== this.#policy) this.listener.onEviction?.(policy);
    this.#policy = policy;
  }
}
