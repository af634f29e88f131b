import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import type { QueueingRequest, StoreFailure, WakeListener } from '../../engine/store/lock-store.interface.js';
import { permitsPrefixOf } from '../../engine/store/permits.js';
import { Connection } from '../connection/connection.js';
import { checkWritable } from '../connection/check-writable.js';
import { runScript } from '../connection/script-command.js';
import { isForbidden, notSentFailure, toStoreFailure } from '../connection/redis-failure.js';
import { keyOf, userKey } from './redis-keys.js';
import type { Topology, TopologyInit } from './topology.js';
import { FORCE_RELEASED } from '../scripts/force-release.script.js';
import { CLUSTER_INBOX, GRANTED } from '../scripts/queue.lua.js';
import { PING_CHANNEL } from '../scripts/ping-channel.script.js';

/** Between two attempts. The Redis user may get a missing right while the app runs. */
const LONGEST_PAUSE_MS = 5_000;

/** After this many failed attempts in a row, the listener is notified. */
const PATIENT_ATTEMPTS = 5;

/** A grant: value, attempt, first fencing token, and the key of the lock, which may contain spaces. */
const GRANT = new RegExp(`^${GRANTED}(\\S+) (\\d+\\.\\d+\\.\\d+) (\\d+) ([^]+)$`, 'u');

export interface RedisSubscriberInit extends Pick<TopologyInit, 'space' | 'commandTimeout'> {
  readonly servers: Topology;
  /** The database of the locks, which is known once there is a connection. `undefined` on a Cluster. */
  readonly database: (() => number) | undefined;
}

/**
 * Receives the wake-ups and grants for this process, for all locks. It has its own connection, because a connection that
 * subscribes accepts no other commands. That connection is made when `listen()` is called.
 */
export class RedisSubscriber {
  readonly channel: string;
  #inbox: Connection | undefined;
  #listener: WakeListener | undefined;
  /** How many connections for commands had broken when this process last heard itself. */
  #heardAfter = NaN;
  /** What the listener knows of why no messages arrive. */
  #reported: 'nothing' | 'trouble' | 'refusal' = 'nothing';

  constructor(private readonly init: RedisSubscriberInit) {
    this.channel = this.#channels + randomBytes(9).toString('base64url');
  }

  /** The channel on which all processes hear of locks that were taken away. */
  get broadcastChannel(): string {
    return `${this.#channels}news`;
  }

  get #channels(): string {
    const { space, database } = this.init;
    // ioredis does not add its prefix to channels, and all databases of a server share their channels.
    return `${space.clientPrefix}${space.prefix}${database === undefined ? CLUSTER_INBOX : `inbox:${database()}:`}`;
  }

  /**
   * The offer that the script stores. Without a real offer, it may be the mark of the permits: the others have to know
   * how much room the process needs.
   */
  offerOf({ key, value, offer }: QueueingRequest): string {
    // On a Cluster, the master of the inbox may get no other commands. Without this check, a freeze would go unnoticed.
    this.#inbox?.probe((client) => client.subscribe(this.channel), this.check);
    if (offer === undefined) return permitsPrefixOf(value) || '-';
    this.init.servers.awaitGrant?.(key, this.channel, (message) => this.#onGrant(message));
    return `${offer.tokens} ${offer.value} ${this.#stamp(offer.attempt)}`;
  }

  /** Makes the connection, once. */
  subscribe(listener: WakeListener): void {
    if (this.#listener !== undefined) return;
    this.#listener = listener;
    const { servers, space, commandTimeout } = this.init;
    const inbox = new Connection({
      // A channel belongs to no database.
      route: (session) => servers.route(this.channel, false)(session, { db: 0 }),
      handshake: async (client) => {
        // Not on a replica: it would also deliver messages, but not all of them in time.
        await checkWritable(client, keyOf(space, this.channel, 'offers'));
        await this.#subscribe(client, listener);
      },
      onMessage: (message) => this.#onMessage(message, listener),
      isBackground: true,
      ...{ commandTimeout, longestPause: LONGEST_PAUSE_MS },
      onOpen: () => {
        this.#reported = 'nothing';
        listener.onOpen();
      },
      onDisconnect: () => {
        if (this.#reported !== 'refusal') listener.onClosed();
      },
      onConnectFailure: (reason, times) => {
        // If Redis cannot be reached at all, the connection for commands reports that.
        if (times < PATIENT_ATTEMPTS || this.#reported !== 'nothing' || !servers.isOpen) return;
        this.#reported = 'trouble';
        listener.onTrouble?.(reason);
      },
    });
    this.#inbox = inbox;
    inbox.open();
  }

  /** Opens another inbox if this one is not on the server that executes the commands. */
  readonly check = (): void => {
    if (this.#inbox?.isOpen !== true) return;
    this.#callItself().catch((failure: unknown) => {
      if (!(failure as StoreFailure).transient) this.#inbox?.reconnect();
    });
  };

  close(): void {
    void this.#inbox?.close();
  }

  /** If the Redis user may not publish, no process can be woken, and all of them have to poll. */
  async #subscribe(client: Redis, listener: WakeListener): Promise<void> {
    try {
      await client.subscribe(this.channel, this.broadcastChannel);
      await this.#callItself();
    } catch (error) {
      // If the login fails, all commands after it get the same error.
      const isOfLogin = (error as { readonly command?: { readonly name: string } }).command?.name === 'auth';
      const { cause = error } = error as Error;
      if (!isOfLogin && isForbidden(cause as Error) && this.#reported !== 'refusal') {
        this.#reported = 'refusal';
        listener.onClosed(toStoreFailure(error));
      }
      throw error;
    }
  }

  /**
   * Sends an empty message to this process. Rejects if nobody receives it: after a failover, one address may lead the two
   * connections to two servers, and both stay open. The master does not count a process that listens on a replica.
   */
  async #callItself(): Promise<void> {
    const { servers, space } = this.init;
    const keys = [keyOf(space, this.channel, 'offers')];
    const call = { script: PING_CHANNEL, keys, args: [this.channel], decode: Number };
    const listeners = await servers.runOn(this.channel, (connection) => runScript(connection, call));
    if (listeners === 0) throw notSentFailure('messages come from another server than replies', { transient: false });
    this.#heardAfter = servers.disconnects;
  }

  #onMessage(message: string, listener: WakeListener): void {
    const { space } = this.init;
    // An empty message only asks whether a process listens.
    if (message === '') return;
    if (message.startsWith(FORCE_RELEASED)) {
      const [, value = '', key = ''] = message.split(FORCE_RELEASED);
      return listener.onForceReleased?.(userKey(space, key), value);
    }
    if (message.startsWith(GRANTED)) this.#onGrant(message);
    else listener.onWake(userKey(space, message));
  }

  #onGrant(message: string): void {
    const [, value, stamp = '', token, key = ''] = GRANT.exec(message) ?? [];
    // The message does not come from one of our scripts.
    if (value === undefined) return;
    const attempt = Number.parseInt(stamp, 10);
    this.#listener?.onGranted?.({
      key: userKey(this.init.space, key),
      value,
      attempt,
      fencingToken: Number(token),
      isTrusted:
        this.#inbox?.isOpen === true &&
        this.#heardAfter === this.init.servers.disconnects &&
        stamp === this.#stamp(attempt),
    });
  }

  /** Identifies an attempt. Changes if a connection breaks. */
  #stamp(attempt: number): string {
    return `${attempt}.${this.init.servers.disconnects}.${this.#inbox?.disconnects ?? 0}`;
  }
}
