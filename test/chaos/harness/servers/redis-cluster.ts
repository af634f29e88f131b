import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { tryReplicate } from '../../../support/until-followed.js';
import { SlotMove } from './slot-move.js';
import type { NatMap, Topology } from './topology.js';
import { untilServers } from './until-servers.js';

const SLOTS = 16_384;

export interface ClusterOptions {
  readonly masters?: number;
  /** The number of replicas in the whole Cluster. They are spread evenly over the masters. */
  readonly replicas?: number;
  /** How long a node may be silent before the others consider it down. Default: longer than any test freezes a node. */
  readonly nodeTimeoutMs?: number | undefined;
  readonly password?: string | undefined;
}

/** A node, as the Cluster describes it. */
export interface ClusterNode {
  readonly node: RedisServer;
  readonly id: string;
  readonly role: 'master' | 'replica';
  /** The id of the master that a replica follows. */
  readonly masterId: string | undefined;
  /** The first and last slot of each range. */
  readonly slots: readonly (readonly [number, number])[];
  /** Whether the node that was asked considers this one down, or suspects it. */
  readonly isSuspected: boolean;
}

export async function startCluster(options: ClusterOptions = {}): Promise<TestCluster> {
  const { masters = 3, replicas = 3, nodeTimeoutMs = 60_000, password } = options;
  const settings = [
    'cluster-enabled yes',
    `cluster-node-timeout ${nodeTimeoutMs}`,
    'cluster-replica-validity-factor 0',
    'cluster-migration-barrier 9', // Replicas stay with their masters.
    'repl-diskless-sync yes',
    'repl-diskless-sync-delay 0',
    `masterauth "${password ?? ''}"`,
  ];
  const count = masters + replicas;
  const start = () => startRedis({ settings, password });
  const cluster = new TestCluster(await Promise.all(Array.from({ length: count }, start)));
  await join(cluster, masters);
  return cluster;
}

async function join(cluster: TestCluster, masters: number): Promise<void> {
  const { nodes } = cluster;
  const owners = nodes.slice(0, masters);
  await Promise.all(
    owners.map(async (node, index) => {
      const from = Math.round((SLOTS * index) / masters);
      const to = Math.round((SLOTS * (index + 1)) / masters);
      await node.command('CLUSTER', 'SET-CONFIG-EPOCH', index + 1);
      await node.command('CLUSTER', 'ADDSLOTS', ...Array.from({ length: to - from }, (_, slot) => from + slot));
    }),
  );
  // Each node meets all earlier ones, because gossip would take some seconds.
  for (const [index, node] of nodes.entries())
    await Promise.all(nodes.slice(0, index).map(({ host, port }) => node.command('CLUSTER', 'MEET', host, port)));
  await untilServers(async () => {
    const views = await Promise.all(nodes.map((node) => cluster.view(node)));
    return views.every((view) => view.length === nodes.length);
  });
  const ids = await Promise.all(nodes.map(async (node) => String(await node.command('CLUSTER', 'MYID'))));
  await Promise.all(
    nodes.slice(masters).map((node, index) =>
      // Retries, because the future replica may not know yet that its master has that role.
      untilServers(() => node.command('CLUSTER', 'REPLICATE', ids[index % masters] ?? '')),
    ),
  );
  await cluster.untilSettled();
}

/** A Redis Cluster of processes that can be frozen, killed and restarted. */
export class TestCluster implements Topology {
  readonly connection: {
    readonly cluster: { host: string; port: number }[];
    readonly options?: { readonly natMap?: NatMap; readonly redisOptions?: { readonly password: string } };
  };
  /** One slot that each node owns or last owned. `untilPromoted()` finds a master's successor by that slot. */
  readonly #lastSlots = new Map<RedisServer, number>();

  /** `nodes` lists the initial masters first. */
  constructor(readonly nodes: readonly RedisServer[]) {
    const password = nodes[0]?.password;
    this.connection = {
      cluster: nodes.map(({ host, port }) => ({ host, port })),
      ...(password !== undefined && { options: { redisOptions: { password } } }),
    };
  }

  /** Returns the nodes as a running node describes them. Default: a node with which most others agree. */
  async view(from?: RedisServer): Promise<ClusterNode[]> {
    if (from !== undefined) return this.#parse(String(await from.command('CLUSTER', 'NODES')));
    const views = await this.#views();
    const texts = views.map((view) => ownersIn(view));
    const best = texts.map((text) => texts.filter((other) => other === text).length);
    const view = views[best.indexOf(Math.max(...best))];
    if (view === undefined) throw new Error('No node runs.');
    return view;
  }

  async slotOf(key: string): Promise<number> {
    return Number(await this.#running()[0]?.command('CLUSTER', 'KEYSLOT', key));
  }

  /** The master of a key or slot. */
  async ownerOf(keyOrSlot: string | number): Promise<RedisServer> {
    const slot = typeof keyOrSlot === 'number' ? keyOrSlot : await this.slotOf(keyOrSlot);
    const owner = ownerIn(await this.view(), slot);
    if (owner === undefined) throw new Error(`No node has slot ${slot}.`);
    return owner.node;
  }

  async masters(): Promise<RedisServer[]> {
    const masters = (await this.view()).filter(({ node, slots }) => slots.length > 0 && node.state === 'running');
    return masters.map(({ node }) => node);
  }

  /** The master that stores this key. Asks only one node, as tests call this often, and only when all nodes agree. */
  async ownersOf(stored: string): Promise<RedisServer[]> {
    const [view, slot] = await Promise.all([this.view(this.#running()[0]), this.slotOf(stored)]);
    return [ownerIn(view, slot)?.node].filter((node) => node !== undefined);
  }

  async replicasOf(master: RedisServer): Promise<RedisServer[]> {
    const view = await this.view();
    const id = view.find(({ node }) => node === master)?.id;
    return view.filter(({ masterId }) => masterId === id).map(({ node }) => node);
  }

  /** Makes a replica the master of its slots with a planned failover, and waits until all running nodes agree. */
  async failOver(replica: RedisServer): Promise<void> {
    // Retries, because the replica refuses the command while its connection to the master is down.
    await untilServers(() => replica.command('CLUSTER', 'FAILOVER'));
    await untilServers(async () => {
      const views = await this.#views();
      return views.every((view) => view.find(({ node }) => node === replica)?.role === 'master');
    });
  }

  async replace(master: RedisServer): Promise<void> {
    const [replica] = await this.replicasOf(master);
    if (replica === undefined) throw new Error('The master has no replica.');
    await this.failOver(replica);
  }

  /** Waits until all running nodes agree on the master that has taken over the slots of `from`, and returns it. */
  async untilPromoted(from: RedisServer): Promise<RedisServer> {
    const slot = this.#lastSlots.get(from);
    if (slot === undefined) throw new Error('It was no master with slots.');
    const promoted = await untilServers(async () => {
      const owners = new Set((await this.#views()).map((view) => ownerIn(view, slot)?.node));
      const [owner] = owners;
      return owners.size === 1 && owner !== from ? owner : undefined;
    });
    return promoted as RedisServer;
  }

  /** Begins to move a slot to another master. The test takes the further steps with the returned `SlotMove`. */
  async reshard(slot: number, to: RedisServer): Promise<SlotMove> {
    const view = await this.view();
    const source = ownerIn(view, slot);
    const target = view.find(({ node }) => node === to);
    if (source === undefined || target === undefined) throw new Error(`Slot ${slot} cannot be moved there.`);
    const masters = view.filter(({ role, node }) => role === 'master' && node.state === 'running');
    const move = new SlotMove(
      slot,
      source,
      target,
      masters.map(({ node }) => node),
    );
    await move.begin();
    return move;
  }

  /**
   * Waits until every node runs, reports `ok` and suspects no other node, and each replica follows its master. A master
   * that has just returned can stay suspected for some seconds, and counts as lost meanwhile. If the next fault then
   * struck a second master, a Cluster of three would be down.
   */
  async untilSettled(): Promise<void> {
    await untilServers(async () => {
      const states = await Promise.all(this.nodes.map((node) => node.command('CLUSTER', 'INFO')));
      const views = await Promise.all(this.nodes.map((node) => this.view(node)));
      const links = await Promise.all(this.nodes.map((node) => node.command('INFO', 'replication')));
      return (
        states.every((state) => String(state).includes('cluster_state:ok')) &&
        new Set(views.map((view) => ownersIn(view))).size === 1 &&
        views.flat().every(({ isSuspected }) => !isSuspected) &&
        links.every((link) => !String(link).includes('master_link_status:down')) &&
        this.#tryReplicate(views[0] ?? [])
      );
    });
  }

  /** Whether a write to each master reaches all its replicas. */
  async #tryReplicate(view: readonly ClusterNode[]): Promise<boolean> {
    for (const master of view.filter(({ slots }) => slots.length > 0)) {
      const replicas = view.filter(({ masterId }) => masterId === master.id).map(({ node }) => node);
      if (replicas.length === 0) continue;

      if (!(await tryReplicate(master.node, replicas, await this.#keyIn(master)))) return false;
    }
    return true;
  }

  /** A key in one of the slots of this master. */
  async #keyIn(master: ClusterNode): Promise<string> {
    for (let number = 0; ; number += 1) {
      const key = `followed ${number}`;
      if (ownerIn([master], await this.slotOf(key)) !== undefined) return key;
    }
  }

  #running(): RedisServer[] {
    return this.nodes.filter(({ state }) => state === 'running');
  }

  /** The views of all running nodes. Leaves out nodes that end before they have answered. */
  async #views(): Promise<ClusterNode[][]> {
    const outcomes = await Promise.allSettled(this.#running().map((node) => this.view(node)));
    return outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  }

  /** Leaves out nodes in the state `handshake`, which do not belong to the Cluster yet. */
  #parse(text: string): ClusterNode[] {
    return text.split('\n').flatMap((line) => {
      const [id = '', address = '', flags = '', masterId, , , , , ...slots] = line.trim().split(' ');
      const port = Number(/:(\d+)@/u.exec(address)?.[1]);
      const node = this.nodes.find((one) => one.port === port);
      if (node === undefined || flags.includes('handshake')) return [];
      const role = flags.includes('master') ? ('master' as const) : ('replica' as const);
      const ranges = slots.flatMap(toRange);
      if (ranges[0] !== undefined) this.#lastSlots.set(node, ranges[0][0]);
      const isSuspected = flags.includes('fail');
      return [{ node, id, role, masterId: role === 'replica' ? masterId : undefined, slots: ranges, isSuspected }];
    });
  }
}

/** Parses `5` and `5-7`. Ignores slots in brackets: those are being moved, and are also listed without brackets. */
function toRange(text: string): [number, number][] {
  const [, from, to = from] = /^(\d+)(?:-(\d+))?$/u.exec(text) ?? [];
  return from === undefined ? [] : [[Number(from), Number(to)]];
}

const ownerIn = (view: readonly ClusterNode[], slot: number): ClusterNode | undefined =>
  view.find(({ slots }) => slots.some(([from, to]) => from <= slot && slot <= to));

/** The slots and masters of all nodes, as a text that can be compared. */
const ownersIn = (view: readonly ClusterNode[]): string =>
  view
    .map(({ id, role, masterId = '', slots }) => `${id} ${role} ${masterId} ${slots.join(' ')}`)
    .sort()
    .join('\n');
