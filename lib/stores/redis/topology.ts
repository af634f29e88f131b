import type { ClientFactory } from '../connection/client-factory.js';
import { Connection } from '../connection/connection.js';
import type { ConnectionInit } from '../connection/connection.interface.js';
import { checkWritable } from '../connection/check-writable.js';
import { keyOf, NO_LOCK, type KeySpace } from './redis-keys.js';
import type { ServerMonitor } from './server-monitor.js';

/** The servers that have the locks of a store: one, or the masters of a Cluster. */
export interface Topology extends Pick<
  Connection,
  'isOpen' | 'disconnects' | 'effectiveTimeout' | 'open' | 'flushOnExit' | 'close'
> {
  /** Asks the server that has the lock on this key. */
  runOn<T>(key: string, question: (connection: Connection) => Promise<T>): Promise<T>;
  /** Leads to each server that may have locks. */
  all(): Promise<readonly ClientFactory[]>;
  /** Makes sure that the server of this lock can grant it to the process with this channel. */
  awaitGrant?(key: string, channel: string, onMessage: (message: string) => void): void;
  /** Leads to the server of this lock. `isAnew`: as a process finds it that starts now. */
  readonly route: (key: string, isAnew: boolean) => ClientFactory['route'];
  /** Makes new connections, because new processes find other servers. */
  reconnect(): void;
}

export interface TopologyInit extends Pick<ConnectionInit, 'commandTimeout'> {
  readonly space: KeySpace;
  readonly reports: ServerMonitor;
  /** Called with each new connection, because it may lead to another server than the last one. */
  readonly onOpen: () => void;
}

/** A server that has all locks. */
export class SingleServerTopology implements Topology {
  readonly #connection: Connection;
  readonly route: Topology['route'];
  readonly all: Topology['all'];

  constructor(init: TopologyInit, clients: ClientFactory) {
    this.#connection = new Connection(toServer(init, clients, keyOf(init.space, NO_LOCK, 'offers')));
    this.route = () => clients.route;
    this.all = () => Promise.resolve([clients]);
  }

  runOn<T>(_key: string, question: (connection: Connection) => Promise<T>): Promise<T> {
    return question(this.#connection);
  }

  get isOpen(): boolean {
    return this.#connection.isOpen;
  }

  get disconnects(): number {
    return this.#connection.disconnects;
  }

  get effectiveTimeout(): number {
    return this.#connection.effectiveTimeout;
  }

  open(): void {
    this.#connection.open();
  }

  reconnect(): void {
    this.#connection.reconnect();
  }

  flushOnExit(sendMore: () => void): void {
    this.#connection.flushOnExit(sendMore);
  }

  close(): Promise<void> {
    return this.#connection.close();
  }
}

/**
 * The settings of a connection to a server with locks.
 *
 * @param missingKey - never exists, and is in a slot of the server.
 * @param address - only for a master of a Cluster.
 */
export function toServer(
  { commandTimeout, reports, onOpen }: TopologyInit,
  { route, isBackground }: ClientFactory,
  missingKey: string,
  address = '',
): ConnectionInit {
  return {
    ...{ route, isBackground, commandTimeout },
    handshake: async (client) => {
      await checkWritable(client, missingKey);
      void reports.checkEvictionPolicy(client);
    },
    onOpen: (isNew) => {
      reports.noteOutage(address, undefined);
      if (isNew) onOpen();
    },
    onConnectFailure: (reason) => reports.noteOutage(address, reason),
  };
}
