import { Dice } from '../../../support/random.mjs';
import { Sentinel, Server, type Opinion } from './hosts.js';
import type { Host } from './network.js';

/**
 * How a process's options list the Sentinels: each by address, each by host name, through one load balancer, or only by
 * the first Sentinel's initial address.
 */
const LISTINGS = ['addresses', 'names', 'a balancer', 'one address'] as const;

const HELLO_PERIOD_MS = 2_000;

/** A Sentinel's highest extra round-trip time. Connecting and replying still fit into a process's 400 ms timeout. */
const MAX_DISTANCE_MS = 150;

/** A Sentinel and a server that are scheduled together, as Helm charts run them. */
export interface Pod {
  server: Server;
  sentinel: Sentinel;
}

/** The pods, and how a process reaches them. The seed decides their number, and whether Sentinels reveal epochs. */
export class World {
  readonly dice: Dice;
  readonly listing: (typeof LISTINGS)[number];
  readonly showsEpochs: boolean;
  /** Whether Sentinels can be slow, and can lose their announcements. */
  readonly hasPoorNetwork: boolean;
  readonly pods: readonly Pod[];
  /** Every Sentinel that has ever run. */
  readonly sentinels: Sentinel[] = [];
  readonly trace: string[] = [];
  /** The result of the last failover. */
  truth: Opinion;
  readonly #hosts = new Map<string, Host>();
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #startedAt = performance.now();

  /** @param fixed - overrides what the seed decides. */
  constructor(seed: number, fixed: Partial<Pick<World, 'listing' | 'showsEpochs' | 'hasPoorNetwork'>> = {}) {
    this.dice = new Dice(seed);
    this.listing = fixed.listing ?? this.dice.pick(...LISTINGS);
    this.showsEpochs = fixed.showsEpochs ?? this.dice.pick(true, false);
    this.hasPoorNetwork = fixed.hasPoorNetwork ?? this.dice.chance(0.7);

    const servers = Array.from({ length: this.dice.pick(3, 3, 5) }, () => this.startServer());
    this.truth = { master: this.dice.pick(...servers), epoch: this.dice.pick(0, 0, 7) };
    this.truth.master.isWritable = true;
    this.truth.master.promotedIn = this.truth.epoch;
    this.pods = servers.map((server) => ({ server, sentinel: this.startSentinel(this.truth) }));
    for (const { sentinel } of this.pods) this.sayHello(sentinel);

    this.log(`${servers.length} pods, options with ${this.listing}, ${this.showsEpochs ? 'with' : 'without'} epochs`);
  }

  /** The Sentinels in the options of a process that starts now. */
  get seeds(): readonly string[] {
    const addresses = this.pods.map(({ sentinel }) => sentinel.address);
    return {
      addresses,
      names: this.pods.map((_, index) => `pod-${index}:26379`),
      'a balancer': ['balancer:26379'],
      'one address': this.upSentinels.slice(0, 1).map(({ address }) => address),
    }[this.listing];
  }

  get upSentinels(): readonly Sentinel[] {
    return this.pods.map(({ sentinel }) => sentinel).filter(({ state }) => state === 'up');
  }

  /** Where a new connection to this address leads. */
  resolve(address: string): Host | undefined {
    if (address === 'balancer:26379') return this.dice.tryPick(this.upSentinels);
    return this.pods.find((_, index) => address === `pod-${index}:26379`)?.sentinel ?? this.#hosts.get(address);
  }

  startServer(): Server {
    const server = new Server(`server-${this.#hosts.size}:6379`);
    this.#hosts.set(server.address, server);
    return server;
  }

  startSentinel(opinion: Opinion, address = `sentinel-${this.sentinels.length}:26379`): Sentinel {
    const sentinel = new Sentinel(address, opinion, this.showsEpochs);
    if (this.hasPoorNetwork) {
      sentinel.distance = this.dice.between(0, MAX_DISTANCE_MS);
      sentinel.losesAnnouncements = this.dice.chance(0.8);
    }
    this.#hosts.set(address, sentinel);
    this.sentinels.push(sentinel);

    const keepSayingHello = (): unknown => setInterval(() => this.sayHello(sentinel), HELLO_PERIOD_MS);
    setTimeout(keepSayingHello, this.dice.between(0, HELLO_PERIOD_MS));
    return sentinel;
  }

  after(ms: number, action: () => unknown): void {
    this.#timers.push(setTimeout(action, ms));
  }

  /** Cancels all pending changes, so frozen hosts stay frozen and writable servers stay writable. */
  calmDown(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.log('the world is quiet');
  }

  log(line: string): void {
    this.trace.push(`${((performance.now() - this.#startedAt) / 1_000).toFixed(2)} s: ${line}`);
  }

  sayHello(sender: Sentinel): void {
    if (sender.state !== 'up') return;
    for (const sentinel of this.upSentinels) if (sentinel !== sender) sentinel.hear(sender);
  }
}
