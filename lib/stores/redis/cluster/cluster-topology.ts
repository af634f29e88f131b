import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { StoreFailure } from '../../../engine/store/lock-store.interface.js';
import { printValue } from '../../../errors/print-value.js';
import { RedisLockOptionsError } from '../../../errors/redis-lock-options.error.js';
import { COMMAND_TIMEOUT_MS } from '../../../redis-lock.constants.js';
import { Connection } from '../../connection/connection.js';
import { closedFailure, notSentFailure } from '../../connection/redis-failure.js';
import type { ClientFactory } from '../../connection/client-factory.js';
import { hasEmptyTag, keyInSlot, keyOf, slotOfKey } from '../redis-keys.js';
import { toServer, type Topology, type TopologyInit } from '../topology.js';
import { SlotMap } from './slot-map.js';
import type { ClusterClientFactory } from './cluster-client-factory.js';

/**
 * How often the Cluster is asked for its masters while one of them does not answer as it should. A frozen master cannot
 * report that another node has replaced it.
 */
const REFRESH_MS = 500;

/**
 * Otherwise, only one question in this many is sent. All nodes may be replaced while this process needs no lock. Without
 * these questions, it would then know no node that still exists.
 */
const IDLE = 20;

/** Pause before a command is sent again, to another node or because its slot moves. Moving a few keys takes as long. */
const MOVING_MS = 20;

/**
 * What a node answers that does not have all keys of a command: that another node has them, that they are moving, or
 * that it has lost the others.
 */
const REDIRECTION = /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN)\b/u;

/** The masters of a Cluster that this process uses. */
export class ClusterTopology implements Topology {
  #map: SlotMap;
  /** Connections for commands, by the addresses of the masters. */
  readonly #all = new Map<string, Connection>();
  /** Connections that only receive grants, by the addresses of the masters. */
  readonly #ears = new Map<string, Connection>();
  readonly #timer: NodeJS.Timeout;
  /** Whether a command has failed since the last question. */
  #hasFailed = false;
  /** How many connections to former masters have broken. */
  #formerDisconnects = 0;
  #isClosed = false;

  constructor(
    private readonly init: TopologyInit,
    private readonly nodes: ClusterClientFactory,
  ) {
    checkClientPrefix(init.space.clientPrefix);
    this.#map = new SlotMap(nodes, init.space);
    let turn = 0;
    this.#timer = setInterval(() => {
      turn = (turn + 1) % IDLE;
      if (turn === 0 || this.#hasFailed || [...this.#all.values()].some(({ isHealthy }) => !isHealthy)) {
        void this.#refresh();
      }
    }, REFRESH_MS).unref();
  }

  get isOpen(): boolean {
    return [...this.#all.values()].some(({ isOpen }) => isOpen);
  }

  get disconnects(): number {
    return [...this.#all.values()].reduce((sum, { disconnects }) => sum + disconnects, this.#formerDisconnects);
  }

  get effectiveTimeout(): number {
    const { commandTimeout = COMMAND_TIMEOUT_MS } = this.init;
    return Math.max(2 * commandTimeout, ...[...this.#all.values()].map(({ effectiveTimeout }) => effectiveTimeout));
  }

  route(key: string, isAnew: boolean): ClientFactory['route'] {
    return async (session) => {
      const map = isAnew ? new SlotMap(this.nodes, this.init.space) : this.#map;
      const slot = this.#slotOf(key);
      if (map.masterOf(slot) === undefined) await map.refresh();
      return this.nodes.clientsAt(map.masterOf(slot) ?? '').route(session);
    };
  }

  /** Asks the start nodes where the slots are, as a new process does. */
  reconnect(): void {
    this.#map = new SlotMap(this.nodes, this.init.space);
    this.#leave();
  }

  /**
   * Asks the master of a lock. If that is another one by now, the command goes there. While the slot of the lock moves,
   * its keys are on two nodes, and neither runs a script on all of them. So the command waits for the end of the move.
   */
  async runOn<T>(key: string, question: (master: Connection) => Promise<T>): Promise<T> {
    const slot = this.#slotOf(key);
    const until = performance.now() + this.effectiveTimeout / 2;
    for (;;) {
      const master = this.#of(slot) ?? (await this.#find(slot));
      try {
        return await question(master);
      } catch (failure) {
        if (!(failure instanceof StoreFailure)) throw failure;
        this.#hasFailed = true;
        const [, code] = REDIRECTION.exec((failure.cause as Error | undefined)?.message ?? '') ?? [];
        // A node that redirects a command knows where the slots are.
        if (code === 'MOVED') await this.#map.refreshFrom(master).catch(() => undefined);
        const wasClosed = failure.applied === 'no' && ![...this.#all.values()].includes(master);
        if ((code === undefined && !wasClosed) || performance.now() >= until) throw failure;
        await pause(MOVING_MS);
      }
    }
  }

  /**
   * A master only grants a lock to a process that listens on it. Others are woken and have to ask, which takes a round
   * trip more. So this process also listens on each master that has a lock for which it waits.
   */
  awaitGrant(key: string, channel: string, onMessage: (message: string) => void): void {
    const address = this.#map.masterOf(this.#slotOf(key));
    if (address === undefined || this.#ears.has(address) || this.#isClosed) return;
    const { route } = this.nodes.clientsAt(address);
    const handshake = (client: Redis): Promise<unknown> => client.subscribe(channel);
    const ear = new Connection({ route, handshake, onMessage, isBackground: true });
    this.#ears.set(address, ear);
    ear.open();
  }

  async all(): Promise<readonly ClientFactory[]> {
    await this.#map.refresh();
    return [...this.#map.masters.keys()].map((address) => this.nodes.clientsAt(address));
  }

  /** Connects to one master, which shows whether the Cluster works. Other connections are made at their first use. */
  open(): void {
    this.#find(this.#map.lockSlot).catch(() => undefined);
  }

  flushOnExit(send: () => void): void {
    [...this.#all.values()].reduce((sendMore, master) => () => master.flushOnExit(sendMore), send)();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    await Promise.all([...this.#all.values(), ...this.#ears.values()].map((each) => each.close()));
  }

  #slotOf(key: string): number {
    return slotOfKey(keyOf(this.init.space, key, 'key'));
  }

  /** Asks the Cluster for the master of a slot, and connects to it. */
  async #find(slot: number): Promise<Connection> {
    const { reports } = this.init;
    try {
      await this.#map.refresh();
      const master = this.#of(slot);
      if (master === undefined) throw notSentFailure('no node of the Cluster has the slot of this key');
      reports.noteOutage('', undefined);
      master.open();
      return master;
    } catch (failure) {
      if (!this.#isClosed) reports.noteOutage('', failure as Error);
      throw failure;
    }
  }

  /** The master of a slot, if it is known. */
  #of(slot: number): Connection | undefined {
    const address = this.#map.masterOf(slot);
    const known = this.#all.get(address ?? '');
    if (known === undefined && this.#isClosed) throw closedFailure();
    if (known !== undefined || address === undefined) return known;
    const missingKey = keyInSlot(this.init.space, slot);
    const master = new Connection(toServer(this.init, this.nodes.clientsAt(address), missingKey, address));
    this.#all.set(address, master);
    return master;
  }

  /** Updates the map. */
  async #refresh(): Promise<void> {
    this.#hasFailed = false;
    const places = this.#map.masters;
    const sound = [...this.#all].filter(([address, { isHealthy }]) => places.has(address) && isHealthy);
    const [address = '', master] = sound[Math.floor(Math.random() * sound.length)] ?? [];
    const askAny = (): Promise<unknown> => this.#map.refresh().catch(() => undefined);
    await (master === undefined ? askAny() : this.#map.refreshFrom(master, places.get(address)).catch(askAny));
    this.#leave();
  }

  /** Closes the connections to masters that have lost their slots. */
  #leave(): void {
    const { masters } = this.#map;
    const gone = [...this.#all].filter(([each]) => !masters.has(each));
    for (const [each, connection] of gone) {
      this.#all.delete(each);
      void this.#ears.get(each)?.close();
      this.#ears.delete(each);
      this.#formerDisconnects += connection.disconnects + 1;
      this.init.reports.noteOutage(each, undefined);
      void connection.close();
    }
    // The new masters may lack some locks of this process, and its waiting callers could not reach the old ones.
    if (gone.length > 0 && !this.#isClosed) this.init.onOpen();
  }
}

/** The client's prefix comes first in every key, so the module cannot put a hash tag in front of it. */
function checkClientPrefix(clientPrefix: string): void {
  if (!hasEmptyTag(clientPrefix)) return;

  throw new RedisLockOptionsError({
    option: 'connection',
    value: `a Cluster whose client has the keyPrefix ${printValue(clientPrefix)}`,
    remedy: 'remove the braces or put a name between them, because an empty hash tag splits a lock across slots',
  });
}
