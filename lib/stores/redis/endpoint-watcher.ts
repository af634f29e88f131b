import type { Redis } from 'ioredis';
import { uniqueBytes } from '../../engine/util/crypto.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { hedgedQuery } from '../connection/hedged-query.js';
import { runCommand } from '../connection/script-command.js';
import type { CreateClient } from '../connection/session.js';
import { keyOf, NO_LOCK } from './redis-keys.js';
import type { Topology, TopologyInit } from './topology.js';

/** The longest time between two checks. A check may then take 5 s, and a move is still followed within 30 s. */
const CHECK_INTERVAL_MS = 25_000;

/** Each process shortens its interval by up to this share, so that processes do not check in step. */
const JITTER = 0.2;

/** A probe key outlasts the slowest dial. It only expires if that dial fails. */
const PROBE_TTL_MS = 60_000;

export interface EndpointWatcherInit extends Pick<TopologyInit, 'keySpace' | 'evictionCheck'> {
  readonly topology: Topology;
  /** The longest time between two checks, in ms. Default: 25 s. */
  readonly interval?: number | undefined;
}

/**
 * Keeps the connections of a store on the server, and with the user, that a new process would get. An address may lead
 * to another server while the old one stays up. Without this check, two processes could then hold one lock.
 *
 * A check writes a key with a random name over the current connection, and deletes it over a new one. If the new
 * connection does not find the key, or has another user, the store reconnects. A needless reconnect loses no lock.
 *
 * Each process checks for itself, at the cost of one short connection. The result of another process would prove
 * nothing: that process may have another address, another DNS result, or another login.
 */
export class EndpointWatcher {
  readonly #timer: NodeJS.Timeout;

  constructor(private readonly init: EndpointWatcherInit) {
    const { interval = CHECK_INTERVAL_MS } = init;
    this.#timer = setInterval(() => void this.#check(), interval * (1 - JITTER * Math.random())).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Never rejects. */
  async #check(): Promise<void> {
    const { topology, keySpace } = this.init;

    // Other versions share the keys that end with `-turn` and `-turn-note`. The random part avoids both.
    const probe = `${keyOf(keySpace, NO_LOCK, 'offers')}-turn${uniqueBytes(9).toString('base64url')}`;
    let current: Redis;
    try {
      current = await this.#writeProbe(probe);
    } catch (error) {
      // If the server rejects the current user, the app may have another login by now. After a transient failure, the
      // connection replaces its session by itself.
      if (error instanceof StoreFailure && !error.transient) topology.reconnect();
      return;
    }

    // If no new connection can be used, there is no server to move to.
    const createClient: CreateClient = (session) => topology.createClientAfresh(NO_LOCK, session);
    await hedgedQuery([createClient], (fresh) => this.#compare(current, fresh, probe)).catch(() => undefined);
  }

  /** Returns the client of the current connection. */
  async #writeProbe(probe: string): Promise<Redis> {
    const write = async (client: Redis): Promise<Redis> => {
      await client.set(probe, '', 'PX', PROBE_TTL_MS);
      return client;
    };
    return (await this.init.topology.runOn(NO_LOCK, (connection) => runCommand(connection, write))) as Redis;
  }

  /** Also runs if the new connection took so long that `hedgedQuery()` has rejected. */
  async #compare(current: Redis, fresh: Redis, probe: string): Promise<void> {
    const { topology, evictionCheck } = this.init;
    const deleted = await fresh.del(probe);

    const isSameServer = deleted === 1;
    const isSameUser = fresh.options.username === current.options.username;
    if (!isSameServer || !isSameUser) topology.reconnect();

    await evictionCheck.askOverSpare(fresh);
  }
}
