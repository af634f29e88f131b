import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { COMMAND_TIMEOUT_MS } from '../../../../api/constants.js';
import { printValue } from '../../../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../../../api/errors/redis-lock-options.error.js';
import { nativeClock, steadyNow } from '../../../../util/time/clock.js';
import { Stopwatch } from '../../../../util/time/stopwatch.js';
import { StoreFailure, type ExitBatch } from '../../../engine/store/lock-store.interface.js';
import type { ClientFactory } from '../../connection/client-factory.js';
import type { Connection } from '../../connection/connection.js';
import { closedFailure, notSentFailure } from '../../connection/redis-failure.js';
import type { Session } from '../../connection/session.js';
import { hasEmptyTag, keyInSlot, keyOf, slotOfKey } from '../redis-keys.js';
import { ServerHistory } from '../server-history.js';
import { WHOLE_STORE } from '../server-monitor.js';
import { Subscription } from '../subscription.js';
import { createCommandConnection, type Topology, type TopologyInit } from '../topology.js';
import type { ClusterClientFactory } from './cluster-client-factory.js';
import { SlotMap } from './slot-map.js';

/** While a master is unhealthy, the slot map is refreshed this often. A frozen master cannot report its successor. */
const REFRESH_INTERVAL_MS = 500;

/**
 * While all masters are healthy, the slot map is still refreshed once in this many intervals. Otherwise, if all nodes
 * were replaced while this process was idle, it would know no node that still exists.
 */
const INTERVALS_PER_IDLE_REFRESH = 20;

/** The delay before a redirected command is sent again. Moving a few keys to another node takes about as long. */
const REDIRECT_DELAY_MS = 20;

/** Errors from a node if the slot belongs to another node or is moving, or if the node is cut off from the Cluster. */
const REDIRECTION = /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN)\b/u;

/**
 * The masters of a Cluster. This class owns the slot map and the connections, sends each command to the master of its
 * lock, and follows redirections and failovers. It connects to a master when it first needs it.
 */
export class ClusterTopology implements Topology {
  /** Connections for commands, by the address of the master. */
  readonly #connections = new Map<string, Connection>();
  /** Subscriptions on which a master hands released locks to this process, by the master's address. */
  readonly #grantSubscribers = new Map<string, Subscription>();
  /** For each master's address, the server that this process last reached there. An entry outlives its connection. */
  readonly #histories = new Map<string, ServerHistory>();
  /**
   * The slot map as of the last `#followFailovers()`: its masters, each with one of its slots, and when it was
   * requested.
   */
  #known: Pick<SlotMap, 'masters' | 'askedAt'> = { masters: new Map(), askedAt: -Infinity };
  readonly #refreshTimer: NodeJS.Timeout;
  #slotMap: SlotMap;
  #intervals = 0;
  #hasFailedSinceRefresh = false;
  /** The slot whose master could not be found. The outage lasts until a master is found, even if no lock needs it. */
  #outage: { readonly slot: number; readonly seenAt: number } | undefined;
  #isClosed = false;

  constructor(
    private readonly init: TopologyInit,
    private readonly nodes: ClusterClientFactory,
  ) {
    checkClientPrefix(init.keySpace.clientPrefix);
    this.#slotMap = this.#createSlotMap();
    this.#refreshTimer = setInterval(() => this.#refreshIfDue(), REFRESH_INTERVAL_MS).unref();
  }

  get isOpen(): boolean {
    return this.#masters.some(({ isOpen }) => isOpen);
  }

  /** The time that a command may take, including finding its master or following a redirection. */
  get effectiveTimeout(): number {
    const { commandTimeout = COMMAND_TIMEOUT_MS } = this.init;
    return Math.max(2 * commandTimeout, ...this.#masters.map(({ effectiveTimeout }) => effectiveTimeout));
  }

  /**
   * Sends a command to the master of a lock, and retries it after a redirection. While a slot moves, the lock's keys
   * may be on two nodes, and neither can run a script on all of them. So the command is retried until the move ends,
   * but for half of `effectiveTimeout` at most.
   */
  async runOn<T>(key: string, send: (master: Connection) => Promise<T>): Promise<T> {
    const slot = this.#slotOf(key);
    let retrying: Stopwatch | undefined;

    while (true) {
      const master = this.#connectionFor(slot) ?? (await this.#discoverMaster(slot));
      try {
        return await send(master);
      } catch (failure) {
        if (!(failure instanceof StoreFailure)) throw failure;
        this.#hasFailedSinceRefresh = true;

        // A node that replies MOVED knows the new master.
        const redirection = redirectionOf(failure);
        if (redirection === 'MOVED') await this.#slotMap.refreshFrom(master).catch(() => undefined);

        const wasMasterDropped = failure.applied === 'no' && !this.#masters.includes(master);
        const canRetry = redirection !== undefined || wasMasterDropped;
        if (!canRetry) throw failure;

        retrying ??= new Stopwatch(nativeClock, this.effectiveTimeout / 2);
        if (retrying.leftMs <= 0) throw failure;
        await sleep(REDIRECT_DELAY_MS);
      }
    }
  }

  addressOf(key: string): string {
    return this.#slotMap.masterOf(this.#slotOf(key)) ?? WHOLE_STORE;
  }

  graceEndsIn(key: string): number {
    return this.#connections.get(this.addressOf(key))?.graceEndsIn ?? -Infinity;
  }

  async clientFactories(): Promise<readonly ClientFactory[]> {
    await this.#slotMap.refresh();
    return [...this.#slotMap.masters.keys()].map((address) => this.nodes.clientsAt(address));
  }

  createClient(key: string, session: Session): Promise<Redis> {
    return this.#createClientWith(this.#slotMap, key, session);
  }

  createClientAfresh(key: string, session: Session): Promise<Redis> {
    return this.#createClientWith(this.#createSlotMap(), key, session);
  }

  /**
   * A master only hands a released lock directly to a process that is subscribed on that master. For other processes it
   * only keeps the lock free until their next attempt, for a much shorter time. So this process subscribes on each
   * master where it waits.
   */
  subscribeToGrants(key: string, channel: string, onMessage: (message: string) => void): void {
    const slot = this.#slotOf(key);
    const address = this.#slotMap.masterOf(slot);
    if (address === undefined || this.#isClosed) return;

    const existing = this.#grantSubscribers.get(address);
    if (existing !== undefined) {
      existing.retry();
      return;
    }

    const subscriber = new Subscription({
      createClient: this.nodes.clientsAt(address).createClient,
      missingKey: keyInSlot(this.init.keySpace, slot),
      subscribe: (client) => client.subscribe(channel),
      onMessage,
    });
    this.#grantSubscribers.set(address, subscriber);
    subscriber.connection.open();
  }

  /** Connects to one master, to find out whether the Cluster is reachable. */
  open(): void {
    this.#discoverMaster(this.#slotMap.lockSlot).catch(() => undefined);
  }

  /** Forgets the slot map and drops all connections. The next command begins again at the nodes in the options. */
  reconnect(): void {
    this.#slotMap = this.#createSlotMap();
    this.#dropFormerMasters();
  }

  beginExit(): readonly ExitBatch[] {
    return this.#masters.flatMap((master) => master.beginExit());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#refreshTimer);
    const subscribers = [...this.#grantSubscribers.values()].map(({ connection }) => connection);
    await Promise.all([...this.#masters, ...subscribers].map((connection) => connection.close()));
  }

  // Finding the master of a lock

  get #masters(): Connection[] {
    return [...this.#connections.values()];
  }

  #slotOf(key: string): number {
    return slotOfKey(keyOf(this.init.keySpace, key, 'key'));
  }

  /** The connection to the master of a slot, which is created on first use. Undefined if the master is unknown. */
  #connectionFor(slot: number): Connection | undefined {
    const address = this.#slotMap.masterOf(slot);
    const existing = address === undefined ? undefined : this.#connections.get(address);
    if (existing !== undefined) return existing;

    if (this.#isClosed) throw closedFailure();
    if (address === undefined) return undefined;

    this.#followFailovers();
    return this.#connections.get(address) ?? this.#connect(address, slot);
  }

  #connect(address: string, slot: number): Connection {
    // A dropped connection still dials while it closes. Ignore its reports, or a reported outage would never end.
    const monitorIfCurrent = () => (this.#connections.get(address) === connection ? this.init.monitor : undefined);
    const monitor: TopologyInit['monitor'] = {
      markAvailable: () => monitorIfCurrent()?.markAvailable(address),
      markUnavailable: (_, error) => monitorIfCurrent()?.markUnavailable(address, error),
    };

    const missingKeys = (): [string, string] => {
      const [last = slot, first = slot] = this.#slotMap.outerSlotsOf(address);
      return [keyInSlot(this.init.keySpace, last), keyInSlot(this.init.keySpace, first)];
    };

    const server = { address, missingKeys, history: this.#historyOf(address) };
    const init = { ...this.init, monitor, addressValidUntil: () => this.#slotMap.askedAt + REFRESH_INTERVAL_MS };
    const connection: Connection = createCommandConnection(init, this.nodes.clientsAt(address), server);
    this.#connections.set(address, connection);
    return connection;
  }

  /** Refreshes the slot map, and connects to the master of this slot. */
  async #discoverMaster(slot: number): Promise<Connection> {
    const { monitor } = this.init;
    try {
      await this.#slotMap.refresh();
      const master = this.#connectionFor(slot);
      if (master === undefined) throw notSentFailure('no Cluster node serves the slot for this key');

      this.#outage = undefined;
      monitor.markAvailable(WHOLE_STORE);
      master.open();
      return master;
    } catch (failure) {
      this.#outage = { slot, seenAt: steadyNow(nativeClock) };
      if (!this.#isClosed) monitor.markUnavailable(WHOLE_STORE, failure as Error);
      throw failure;
    }
  }

  async #createClientWith(slotMap: SlotMap, key: string, session: Session): Promise<Redis> {
    const slot = this.#slotOf(key);
    if (slotMap.masterOf(slot) === undefined) await slotMap.refresh();
    return this.nodes.clientsAt(slotMap.masterOf(slot) ?? '').createClient(session);
  }

  // Keeping the slot map current

  #createSlotMap(): SlotMap {
    return new SlotMap(this.nodes, this.init.keySpace);
  }

  #refreshIfDue(): void {
    this.#intervals += 1;

    const slot = this.#outage?.slot;
    const hasMasterAgain = slot !== undefined && this.#slotMap.masterOf(slot) !== undefined;
    if (hasMasterAgain) this.#discoverMaster(slot).catch(() => undefined);

    const isIdleRefreshDue = this.#intervals % INTERVALS_PER_IDLE_REFRESH === 0;
    const mayBeOutdated = this.#hasFailedSinceRefresh || this.#masters.some(({ isHealthy }) => !isHealthy);
    if (isIdleRefreshDue || mayBeOutdated) void this.#refresh();
  }

  /** Refreshes the slot map, preferably from a healthy master, because that needs no new session. Never rejects. */
  async #refresh(): Promise<void> {
    this.#hasFailedSinceRefresh = false;

    const slotByMaster = this.#slotMap.masters;
    const healthy = [...this.#connections].filter(([address, { isHealthy }]) => slotByMaster.has(address) && isHealthy);
    // Ask the master that has been silent for longest. If a master fails over, this process may only reclaim its leases
    // if it has heard from that master recently.
    const heardAt = ([, { session }]: readonly [string, Connection]): number => session?.lastAnsweredAt ?? 0;
    const [address = '', master] = healthy.toSorted((one, other) => heardAt(one) - heardAt(other))[0] ?? [];

    const refreshFromAnyNode = (): Promise<void> => this.#slotMap.refresh().catch(() => undefined);
    if (master === undefined) await refreshFromAnyNode();
    else await this.#slotMap.refreshFrom(master, slotByMaster.get(address)).catch(refreshFromAnyNode);

    if (!this.#isClosed) this.#followFailovers();
    this.#dropFormerMasters();
  }

  /**
   * Connects to each node that has taken the place of a master, even if no command needs it now. This process may have
   * leases to write back there, and its callers have to wait out the grace period after the failover.
   */
  #followFailovers(): void {
    const before = this.#known;
    const { masters, askedAt } = this.#slotMap;
    if (masters.size === 0) return;
    this.#known = { masters, askedAt };

    for (const [address, slot] of before.masters) {
      if (masters.has(address)) continue;

      const history = this.#historyOf(address).successor(before.askedAt);
      this.#histories.delete(address);

      // If the slot went to a node that was a master already, it has been moved with its keys.
      const successor = this.#slotMap.masterOf(slot);
      if (successor === undefined || before.masters.has(successor) || this.#connections.has(successor)) continue;

      this.#histories.set(successor, history);
      this.#connect(successor, slot).open();
    }

    // A master may restart before this process first needs it, so its history begins now.
    for (const [address, slot] of masters) {
      const isNew = !this.#histories.has(address);
      const history = this.#historyOf(address);
      if (!isNew || this.#outage === undefined) continue;

      // This process has seen the Cluster down, so connect to the master now. The first connection after an outage
      // begins a grace period, in which no new caller gets a lock. If that period began later, it would delay callers
      // for nothing.
      history.noteDown(this.#outage.seenAt);
      (this.#connections.get(address) ?? this.#connect(address, slot)).open();
    }
  }

  #historyOf(address: string): ServerHistory {
    return this.#histories.getOrInsertComputed(address, () => new ServerHistory(nativeClock, steadyNow(nativeClock)));
  }

  /** Closes the connections to masters that have lost their slots. */
  #dropFormerMasters(): void {
    const { masters } = this.#slotMap;
    const formerMasters = [...this.#connections].filter(([address]) => !masters.has(address));

    for (const [address, connection] of formerMasters) {
      this.#connections.delete(address);
      void this.#grantSubscribers.get(address)?.connection.close();
      this.#grantSubscribers.delete(address);

      this.init.monitor.markAvailable(address);
      void connection.close();
    }

    // This counts as a reconnect: the new masters may lack some locks of this process, and its waiters have to retry.
    if (formerMasters.length > 0 && !this.#isClosed) this.init.onOpen();
  }
}

/** The code of the redirection that has caused this failure, if any. */
function redirectionOf({ cause }: StoreFailure): string | undefined {
  return REDIRECTION.exec((cause as Error | undefined)?.message ?? '')?.[1];
}

/** Rejects a client prefix with an empty hash tag. The prefix starts every key, so no valid tag can come before it. */
function checkClientPrefix(clientPrefix: string): void {
  if (!hasEmptyTag(clientPrefix)) return;

  throw new RedisLockOptionsError({
    option: 'connection',
    value: `a Cluster whose client has the keyPrefix ${printValue(clientPrefix)}`,
    remedy: 'remove the braces or put a name between them, because an empty hash tag splits a lock across slots',
  });
}
