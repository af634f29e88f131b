import type { Redis } from 'ioredis';
import { nativeClock } from '../../../util/time/clock.js';
import type { ExitBatch } from '../../engine/store/lock-store.interface.js';
import { checkWritable } from '../connection/check-writable.js';
import type { ClientFactory } from '../connection/client-factory.js';
import type { ConnectionInit } from '../connection/connection.interface.js';
import { Connection } from '../connection/connection.js';
import { isReply, toStoreFailure } from '../connection/redis-failure.js';
import type { ClientOverrides, Session } from '../connection/session.js';
import { DROP_RESTORED_MARKER } from '../scripts/drop-restored-marker.script.js';
import type { EvictionCheck } from './eviction-check.js';
import { Greeter, type ChangeListener, type GreetedServer } from './greeter.js';
import { keyOf, NO_LOCK, type KeySpace } from './redis-keys.js';
import { ServerHistory } from './server-history.js';
import { WHOLE_STORE, type ServerMonitor } from './server-monitor.js';

/**
 * The servers that have the locks of a store: one server, or the masters of a Cluster. A topology owns the command
 * connections to them, and methods such as `open()` and `close()` treat those connections as one.
 */
export interface Topology extends Pick<Connection, 'isOpen' | 'effectiveTimeout' | 'open' | 'beginExit' | 'close'> {
  /** Calls `send` with the connection to the server of this lock. On a Cluster, a redirection calls it again. */
  runOn<T>(key: string, send: (connection: Connection) => Promise<T>): Promise<T>;
  /** The address of the master that has this lock, or `WHOLE_STORE` if there is only one or it is unknown. */
  addressOf(key: string): string;
  /** See `LockStore`. */
  graceEndsIn(key: string): number;
  /** A factory for each server that may have locks. */
  clientFactories(): Promise<readonly ClientFactory[]>;
  /** Creates a client for the server of this lock. */
  createClient(key: string, session: Session, overrides?: ClientOverrides): Promise<Redis>;
  /** Like `createClient()`, but finds the server as a newly started process would, without cached addresses. */
  createClientAfresh(key: string, session: Session): Promise<Redis>;
  /** Also subscribes on this lock's master, because a master only hands locks over to its own subscribers. */
  subscribeToGrants?(key: string, channel: string, onMessage: (message: string) => void): void;
  /** Reconnects, to the servers that a newly started process would find. */
  reconnect(): void;
}

export interface TopologyInit extends Pick<ConnectionInit, 'commandTimeout' | 'addressValidUntil'> {
  readonly keySpace: KeySpace;
  readonly monitor: Pick<ServerMonitor, 'markAvailable' | 'markUnavailable'>;
  readonly evictionCheck: EvictionCheck;
  /** The key in which a quorum server stores its node ID. Undefined if the server is not part of a quorum. */
  readonly marker: string | undefined;
  /** Called for each new session, because it may lead to another server than the last one. */
  readonly onOpen: () => void;
  /**
   * Returns the listener for a restart or a failover of the server at this address. Undefined if the store gives
   * holders no time to restore their leases after one.
   */
  readonly changeListenerFor: (address: string) => ChangeListener | undefined;
}

/** The topology in which one server has all locks: a standalone server, or the master that Sentinels report. */
export class SingleServerTopology implements Topology {
  readonly #connection: Connection;

  constructor(
    init: TopologyInit,
    private readonly clients: ClientFactory,
  ) {
    const missingKey = keyOf(init.keySpace, NO_LOCK, 'offers');
    const server = {
      address: WHOLE_STORE,
      missingKeys: () => [missingKey] as const,
      history: new ServerHistory(nativeClock),
    };
    this.#connection = createCommandConnection(init, clients, server);
  }

  get isOpen(): boolean {
    return this.#connection.isOpen;
  }

  get effectiveTimeout(): number {
    return this.#connection.effectiveTimeout;
  }

  runOn<T>(_key: string, send: (connection: Connection) => Promise<T>): Promise<T> {
    return send(this.#connection);
  }

  addressOf(): string {
    return WHOLE_STORE;
  }

  graceEndsIn(): number {
    return this.#connection.graceEndsIn;
  }

  clientFactories(): Promise<readonly ClientFactory[]> {
    return Promise.resolve([this.clients]);
  }

  createClient(_key: string, session: Session, overrides?: ClientOverrides): Promise<Redis> {
    return this.clients.createClient(session, overrides);
  }

  createClientAfresh(_key: string, session: Session): Promise<Redis> {
    return this.clients.createClient(session);
  }

  open(): void {
    this.#connection.open();
  }

  reconnect(): void {
    this.#connection.reconnect();
  }

  beginExit(): readonly ExitBatch[] {
    return this.#connection.beginExit();
  }

  close(): Promise<void> {
    return this.#connection.close();
  }
}

/** Creates the connection for commands to one server, which reports its outages to the monitor. */
export function createCommandConnection(
  { commandTimeout, addressValidUntil, monitor, evictionCheck, marker, onOpen, changeListenerFor }: TopologyInit,
  { createClient, isBackground }: ClientFactory,
  server: GreetedServer,
): Connection {
  const { address, history } = server;
  const greeter = new Greeter(server, () => changeListenerFor(address));

  return new Connection({
    createClient,
    isBackground,
    commandTimeout,
    addressValidUntil,
    handshake: async (client) => {
      const noticeRestart = (): Promise<void> =>
        marker === undefined ? greeter.greet(client) : dropRestoredMarker(client, marker);
      await Promise.all([checkWritable(client, server.missingKeys()[0]), noticeRestart()]);
      void evictionCheck.askBeside(client, createClient);
    },
    beforeUse: (session) => greeter.adopt(session),
    onOpen: (isNewSession) => {
      greeter.announceChange();
      monitor.markAvailable(address);
      if (isNewSession) onOpen();
      else history.noteUp();
    },
    onConnectFailure: (error) => {
      history.noteDown();
      monitor.markUnavailable(address, error);
    },
  });
}

/**
 * Deletes the key with a quorum server's node ID (its marker) if the key was restored from a snapshot. Rejects on a
 * transient error, because the server would otherwise vote with the old ID as soon as it works. A permanent error is
 * ignored here: callers get it from their own commands.
 */
async function dropRestoredMarker(client: Redis, marker: string): Promise<void> {
  try {
    await client.eval(DROP_RESTORED_MARKER.lua, 1, marker);
  } catch (error) {
    if (!isReply(error) || toStoreFailure(error).transient) throw error;
  }
}
