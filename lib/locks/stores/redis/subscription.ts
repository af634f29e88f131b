import type { Redis } from 'ioredis';
import { checkWritable } from '../connection/check-writable.js';
import type { ConnectionInit } from '../connection/connection.interface.js';
import { Connection } from '../connection/connection.js';

/** Automatic reconnects stop after this many refused subscriptions. That takes about 7 s, and outlasts brief faults. */
const MAX_REFUSALS = 8;

/** The bounds of the doubling pause between `retry()` dials, which saves money where each command is billed. */
const MIN_PAUSE_MS = 5_000;
const MAX_PAUSE_MS = 60_000;

export interface SubscriptionInit extends Omit<ConnectionInit, 'handshake' | 'isBackground' | 'shouldRedial'> {
  /** A key that never exists, in one of the server's slots. The handshake deletes it to test for a writable master. */
  readonly missingKey: string;
  /** Subscribes to the channels. Must reject if messages will not arrive. */
  readonly subscribe: (client: Redis) => Promise<unknown>;
}

/**
 * A connection that receives messages. During an outage, it keeps dialing like any other connection.
 *
 * A *refusal* is a dial on which a working master does not complete the subscription. The way it fails does not matter:
 * servers and proxies reply with errors of their own, close the connection, or stay silent. Refusals usually last until
 * an operator changes something. So after several of them, the subscription only dials when its owner calls `retry()`,
 * and costs an idle process nothing.
 */
export class Subscription {
  readonly connection: Connection;
  /** How many dials have reached a working master without completing the subscription, since the last success. */
  #refusals = 0;
  #dialedAt = -Infinity;

  constructor({ missingKey, subscribe, createClient, ...init }: SubscriptionInit) {
    this.connection = new Connection({
      ...init,
      isBackground: true,
      createClient: (session) => {
        this.#dialedAt = performance.now();
        return createClient(session);
      },
      handshake: async (client) => {
        // Only subscribe on a master. A replica would also deliver messages, but not all of them in time.
        const server = await checkWritable(client, missingKey);
        // Count a refusal now and reset it on success, because the dial may be abandoned before `subscribe()` settles.
        if (server === 'working') this.#refusals += 1;
        await subscribe(client);
        this.#refusals = 0;
      },
      shouldRedial: () => !this.#isRefused,
    });
  }

  get #isRefused(): boolean {
    return this.#refusals >= MAX_REFUSALS;
  }

  /** Dials once if the subscription is refused, and the last dial was long enough ago. */
  retry(): void {
    if (!this.#isRefused) return;

    const pause = Math.min(MIN_PAUSE_MS * 2 ** (this.#refusals - MAX_REFUSALS), MAX_PAUSE_MS);
    if (performance.now() - this.#dialedAt >= pause) this.connection.open();
  }
}
