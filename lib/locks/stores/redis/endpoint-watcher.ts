import type { Redis } from 'ioredis';
import { uniqueBytes } from '../../../util/crypto.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { hedgedQuery } from '../connection/hedged-query.js';
import { runCommand } from '../connection/script-command.js';
import type { CreateClient } from '../connection/session.js';
import { keyOf, NO_LOCK } from './redis-keys.js';
import type { Topology, TopologyInit } from './topology.js';

/** The longest time between two checks. A check may take 5 s, so a changed address is followed within 30 s. */
const CHECK_INTERVAL_MS = 25_000;

/** Each process randomly shortens its interval by up to this fraction, so that they do not all check at once. */
const JITTER = 0.2;

/** The probe key's TTL, which must outlast the slowest connection attempt. Normally, the check deletes the key. */
const PROBE_TTL_MS = 60_000;

export interface EndpointWatcherInit extends Pick<TopologyInit, 'keySpace' | 'evictionCheck'> {
  readonly topology: Topology;
  /** The longest time between two checks, in ms. Default: 25 s. */
  readonly interval?: number | undefined;
}

/**
 * Periodically checks that a store still uses the same server and Redis user as a new process would. An address may
 * start to lead to another server while the old one stays up. Without this check, two processes could hold one lock.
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

  /** Reconnects if a new connection would reach another server, or log in as another user. Never rejects. */
  async #check(): Promise<void> {
    const { topology, keySpace } = this.init;

    const probe = `${keyOf(keySpace, NO_LOCK, 'trial')}-${uniqueBytes(9).toString('base64url')}`;
    let current: Redis;
    try {
      current = await this.#writeProbe(probe);
    } catch (error) {
      // If the server rejects the current user, the app may have another login by now. After a transient failure, the
      // connection replaces its session by itself.
      if (error instanceof StoreFailure && !error.transient) topology.reconnect();
      return;
    }

    // If the new connection fails, there is no other server to move to, so the error is ignored.
    const createClient: CreateClient = (session) => topology.createClientAfresh(NO_LOCK, session);
    await hedgedQuery([createClient], (fresh) => this.#compare(current, fresh, probe)).catch(() => undefined);
  }

  /** Writes the probe key over the current connection, and returns that connection's client. */
  async #writeProbe(probe: string): Promise<Redis> {
    const write = async (client: Redis): Promise<Redis> => {
      await client.set(probe, '', 'PX', PROBE_TTL_MS);
      return client;
    };
    return (await this.init.topology.runOn(NO_LOCK, (connection) => runCommand(connection, write))) as Redis;
  }

  /** Reconnects if `fresh` reaches another server or user than `current`, even after `hedgedQuery()` has timed out. */
  async #compare(current: Redis, fresh: Redis, probe: string): Promise<void> {
    const { topology, evictionCheck } = this.init;
    const deleted = await fresh.del(probe);

    const isSameServer = deleted === 1;
    const isSameUser = fresh.options.username === current.options.username;
    if (!isSameServer || !isSameUser) topology.reconnect();

    await evictionCheck.askOverSpare(fresh);
  }
}
