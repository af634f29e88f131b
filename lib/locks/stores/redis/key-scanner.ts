import type { Redis } from 'ioredis';
import { nativeClock, type Timer } from '../../../util/time/clock.js';
import type { LockStore } from '../../engine/store/lock-store.interface.js';
import { checkWritable } from '../connection/check-writable.js';
import { Connection } from '../connection/connection.js';
import { closedFailure } from '../connection/redis-failure.js';
import { runCommand } from '../connection/script-command.js';
import type { CreateClient } from '../connection/session.js';
import { keyOf, NO_LOCK, type KeySearch, type KeySpace } from './redis-keys.js';
import { SingleServerTopology, type Topology } from './topology.js';

/** How many keys the server checks in one step. That takes a fraction of a millisecond. */
const KEYS_PER_STEP = '1000';

/** The cursor with which a scan begins and ends. */
const START = '0';

/** A consumer that requests no more keys within this time may have abandoned its loop. */
const IDLE_MS = 5_000;

/**
 * Finds keys with `SCAN`. Some proxies close a connection that sends this command, so a scan never uses the connections
 * for locks. It opens its own connection to each server in turn.
 *
 * That connection closes when the scan ends, when the store closes, or when the consumer has been idle for `IDLE_MS`.
 * An idle connection does not keep the process alive. If the consumer resumes, the scan continues on a new connection.
 */
export class KeyScanner {
  readonly #connections = new Set<Connection>();
  #isClosed = false;

  constructor(
    private readonly topology: Topology,
    private readonly keySpace: KeySpace,
  ) {}

  /** Yields the user's keys that match, in batches. See `LockStore.scan()`. */
  async *scan(search: KeySearch): ReturnType<LockStore['scan']> {
    for (const { createClient } of await this.topology.clientFactories()) {
      yield* this.#scanServer(createClient, search);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections) this.#disconnect(connection);
  }

  async *#scanServer(createClient: CreateClient, search: KeySearch): ReturnType<LockStore['scan']> {
    const { pattern, userKeyOf } = search;
    let connection = this.#connect(createClient, search);
    let idleTimer: Timer;
    let cursor = START;
    const step = (client: Redis): Promise<unknown> => client.scan(cursor, 'MATCH', pattern, 'COUNT', KEYS_PER_STEP);
    const disconnect = (): void => this.#disconnect(connection);

    try {
      do {
        if (!this.#connections.has(connection)) connection = this.#connect(createClient, search);
        const [next, names] = (await runCommand(connection, step)) as [string, string[]];
        cursor = next;
        if (names.length === 0) continue;

        idleTimer = nativeClock.setTimer(IDLE_MS, disconnect, 'background');
        yield names.flatMap((name) => userKeyOf(name) ?? []);
        nativeClock.clearTimer(idleTimer);
      } while (cursor !== START);
    } finally {
      nativeClock.clearTimer(idleTimer);
      disconnect();
    }
  }

  #connect(createClient: CreateClient, search: KeySearch): Connection {
    if (this.#isClosed) throw closedFailure();

    const connection = new Connection({
      createClient,
      handshake: (client) => this.#handshake(client, search),
      commandTimeout: this.topology.effectiveTimeout,
      isBackground: true,
    });
    this.#connections.add(connection);
    return connection;
  }

  async #handshake(client: Redis, { slotKey }: KeySearch): ReturnType<typeof checkWritable> {
    const state = await checkWritable(client, slotKey ?? keyOf(this.keySpace, NO_LOCK, 'offers'));

    // Behind a load balancer, this may be a Cluster node without the locks' slot. A scan there would find nothing.
    const mayLackSlot = state === 'impaired' && this.topology instanceof SingleServerTopology;
    if (mayLackSlot && slotKey !== undefined) {
      await client.eval('return 1', 1, slotKey).catch((error: unknown) => {
        if ((error as Error).message.startsWith('MOVED ')) throw error;
      });
    }
    return state;
  }

  #disconnect(connection: Connection): void {
    this.#connections.delete(connection);
    void connection.close();
  }
}
