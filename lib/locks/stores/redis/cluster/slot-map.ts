import type { Redis } from 'ioredis';
import { withKind } from '../../../../api/errors/failure-kind.js';
import type { Connection } from '../../connection/connection.js';
import { hedgedQuery } from '../../connection/hedged-query.js';
import { notSentFailure } from '../../connection/redis-failure.js';
import { runCommand } from '../../connection/script-command.js';
import { keyInSlot, slotOfKey, type KeySpace } from '../redis-keys.js';
import type { ClusterClientFactory } from './cluster-client-factory.js';

/** An entry of `CLUSTER SLOTS`. The first node is the master, and the others are its replicas. */
type SlotRange = readonly [from: number, to: number, ...nodes: Node[]];
type Node = readonly [host: string | null, port: number, id?: string, details?: readonly string[]];

/** Caches which master of a Cluster serves each slot. All addresses are `host:port`, as this process reaches them. */
export class SlotMap {
  /** The slot of all locks, if the client's prefix has a hash tag. Otherwise 0, as one slot that may hold locks. */
  readonly lockSlot: number;
  /** When the last finished refresh began, by `performance.now()`. A refresh that no node has answered counts too. */
  askedAt = -Infinity;
  readonly #masterBySlot: (string | undefined)[] = [];
  /** The addresses of all masters and replicas in the last reply. */
  #knownNodes: readonly string[] = [];
  #pendingRefresh: Promise<void> | undefined;

  constructor(
    private readonly nodes: ClusterClientFactory,
    private readonly keySpace: KeySpace,
  ) {
    this.lockSlot = slotOfKey(keyInSlot(keySpace, 0));
  }

  masterOf(slot: number): string | undefined {
    return this.#masterBySlot[slot];
  }

  /** The masters that may have locks, each with one of its slots. */
  get masters(): ReadonlyMap<string, number> {
    const masters = new Map<string, number>();
    this.#masterBySlot.forEach((address, slot) => {
      const mayHaveLocks = this.lockSlot === 0 || this.lockSlot === slot;
      if (address !== undefined && mayHaveLocks) masters.set(address, slot);
    });
    return masters;
  }

  /** The last and the first slot of a master. Empty if it has none. */
  outerSlotsOf(address: string): readonly number[] {
    return [this.#masterBySlot.lastIndexOf(address), this.#masterBySlot.indexOf(address)].filter((slot) => slot >= 0);
  }

  /** Refreshes the map over the connection to a master. If a slot is given, rejects unless the master serves it. */
  async refreshFrom(connection: Connection, slot?: number): Promise<void> {
    // A master that is cut off from the others still reports its old slots, but rejects commands for their keys.
    const checkSlot = (client: Redis): unknown =>
      slot === undefined ? undefined : client.eval('return 1', 1, keyInSlot(this.keySpace, slot));
    const query = (client: Redis): Promise<unknown> => Promise.all([querySlots(client), checkSlot(client)]);

    const askedAt = performance.now();
    const [ranges] = (await runCommand(connection, query, { isIdempotent: false })) as readonly [readonly SlotRange[]];
    this.#update(ranges);
    this.askedAt = askedAt;
  }

  /** Refreshes the map from any node. Concurrent calls share a query. Rejects with a `StoreFailure` if none replies. */
  refresh(): Promise<void> {
    this.#pendingRefresh ??= this.#refreshFromAnyNode().finally(() => {
      this.#pendingRefresh = undefined;
    });
    return this.#pendingRefresh;
  }

  /** Tries the known nodes, and then the nodes in the options. */
  async #refreshFromAnyNode(): Promise<void> {
    // Each query begins at a random node, so that processes spread their load.
    const first = Math.floor(Math.random() * this.#knownNodes.length);
    const addresses = [...this.#knownNodes.slice(first), ...this.#knownNodes.slice(0, first)];
    const knownNodes = addresses.map((address) => this.nodes.clientsAt(address).createClient);

    const query = async (client: Redis): Promise<'updated'> => {
      this.#update(await querySlots(client));
      return 'updated';
    };

    const askedAt = performance.now();
    try {
      await hedgedQuery(knownNodes, query).catch(async () => hedgedQuery(await this.nodes.startNodes(), query));
    } catch (error) {
      throw notSentFailure('the Cluster cannot be used', { cause: error as Error, certainUntil: askedAt });
    } finally {
      this.askedAt = askedAt;
    }
  }

  /** Stores a `CLUSTER SLOTS` reply. A slot that is missing from the reply keeps its last master. */
  #update(ranges: readonly SlotRange[]): void {
    // An empty reply means that the node has left the Cluster, or has not joined it yet.
    if (ranges.length === 0) throw withKind('slots', notSentFailure('the node reports no master with slots'));

    const addressOf = ([host, port]: Node): string => this.nodes.mapAddress(`${host}:${port}`);
    this.#knownNodes = [...new Set(ranges.flatMap(([, , ...nodes]) => nodes.map(addressOf)))];

    for (const [from, to, master] of ranges) {
      this.#masterBySlot.length = Math.max(this.#masterBySlot.length, to + 1);
      this.#masterBySlot.fill(master && addressOf(master), from, to + 1);
    }
  }
}

/**
 * Sends `CLUSTER SLOTS`, and fills in the hosts that its reply leaves out.
 *
 * Source: https://redis.io/docs/latest/commands/cluster-slots
 */
async function querySlots(client: Redis): Promise<readonly SlotRange[]> {
  const ranges = (await client.cluster('SLOTS')) as readonly SlotRange[];

  const withHost = ([host, port, , details]: Node): Node => {
    // '?' means that the node is set to announce a hostname, but has none. The details contain its IP address.
    if (host === '?') return [details?.[1] ?? host, port];
    // An empty host means the same host as the node that has sent this reply.
    if (host === null || host === '') return [client.options.host ?? '', port];
    return [host, port];
  };
  return ranges.map(([from, to, ...nodes]) => [from, to, ...nodes.map(withHost)]);
}
