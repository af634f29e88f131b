import type { Redis } from 'ioredis';
import { hedgedQuery } from '../../connection/hedged-query.js';
import type { Connection } from '../../connection/connection.js';
import { runCommand } from '../../connection/script-command.js';
import { notSentFailure } from '../../connection/redis-failure.js';
import { keyInSlot, slotOfKey, type KeySpace } from '../redis-keys.js';
import type { ClusterClientFactory } from './cluster-client-factory.js';

/** First and last slot, the master and its replicas. */
type SlotRange = readonly [from: number, to: number, ...nodes: Node[]];
type Node = readonly [host: string | null, port: number, id?: string, details?: readonly string[]];

/**
 * Asks a node where the slots are. A node without a host has that of the node that answers. A node that should have a name
 * and has none (`?`) is reported with its IP address.
 *
 * Source: https://redis.io/docs/latest/commands/cluster-slots
 */
async function askForSlots(client: Redis): Promise<readonly SlotRange[]> {
  const ranges = (await client.cluster('SLOTS')) as readonly SlotRange[];
  const withHost = ([host, port, , details]: Node): Node => {
    if (host === '?') return [details?.[1] ?? host, port];
    return [host === null || host === '' ? (client.options.host ?? '') : host, port];
  };
  return ranges.map(([from, to, ...nodes]) => [from, to, ...nodes.map(withHost)]);
}

/** Knows where the masters of a Cluster are. */
export class SlotMap {
  /** A slot that has locks. If the prefix of the client has a hash tag, it is the only one. Otherwise it is 0. */
  readonly lockSlot: number;
  readonly #nodes: ClusterClientFactory;
  readonly #space: KeySpace;
  /** The master of each slot, as `host:port`. */
  readonly #slots: (string | undefined)[] = [];
  /** Masters and replicas. */
  #known: readonly string[] = [];
  #question: Promise<void> | undefined;

  constructor(nodes: ClusterClientFactory, space: KeySpace) {
    this.#nodes = nodes;
    this.#space = space;
    this.lockSlot = slotOfKey(keyInSlot(space, 0));
  }

  /** The master of a slot, as `host:port`. */
  masterOf(slot: number): string | undefined {
    return this.#slots[slot];
  }

  /** The masters that may have locks, each with one of its slots. */
  get masters(): ReadonlyMap<string, number> {
    const masters = new Map<string, number>();
    this.#slots.forEach((address, slot) => {
      if (address !== undefined && (this.lockSlot === 0 || this.lockSlot === slot)) masters.set(address, slot);
    });
    return masters;
  }

  /** Asks a master over its own connection. Rejects if the master does not serve this `slot`. */
  async refreshFrom(connection: Connection, slot?: number): Promise<void> {
    const check = (client: Redis): unknown =>
      slot === undefined ? undefined : client.eval('return 1', 1, keyInSlot(this.#space, slot));
    // A master that has lost the others still answers the first question as before, but not the second.
    const ask = (client: Redis): Promise<unknown> => Promise.all([askForSlots(client), check(client)]);
    const [ranges] = (await runCommand(connection, ask, { isIdempotent: false })) as readonly [readonly SlotRange[]];
    this.#learn(ranges);
  }

  /** Asks any node. Rejects with a `StoreFailure` if none answers. */
  refresh(): Promise<void> {
    this.#question ??= this.#askAny().finally(() => (this.#question = undefined));
    return this.#question;
  }

  async #askAny(): Promise<void> {
    // Processes begin with different nodes.
    const first = Math.floor(Math.random() * this.#known.length);
    const addresses = [...this.#known.slice(first), ...this.#known.slice(0, first)];
    const known = addresses.map((each) => this.#nodes.clientsAt(each).route);
    const ask = async (client: Redis): Promise<object> => this.#learn(await askForSlots(client));
    try {
      await hedgedQuery(known, ask).catch(async () => hedgedQuery(await this.#nodes.startNodes(), ask));
    } catch (reason) {
      throw notSentFailure('the Cluster cannot be used', { cause: reason as Error });
    }
  }

  /** Stores where the slots are, and returns that. A slot that no node has at the moment keeps its last master. */
  #learn(ranges: readonly SlotRange[]): object {
    // The node has left the Cluster, or has not joined it yet.
    if (ranges.length === 0) throw notSentFailure('the node knows no master with slots');
    const addressOf = ([host, port]: Node): string => this.#nodes.reachable(`${host}:${port}`);
    this.#known = [...new Set(ranges.flatMap(([, , ...nodes]) => nodes.map(addressOf)))];
    for (const [from, to, master] of ranges) {
      this.#slots.length = Math.max(this.#slots.length, to + 1);
      this.#slots.fill(master && addressOf(master), from, to + 1);
    }
    return ranges;
  }
}
