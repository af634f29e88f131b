import { COMMAND_TIMEOUT_MS, QUANTUM_HANDOVERS, QUANTUM_MS } from '../../../../lib/api/constants.js';
import { QuorumStore } from '../../../../lib/locks/stores/quorum/quorum-store.js';
import { markerOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { IDENTIFY } from '../../../../lib/locks/stores/scripts/identify.script.js';
import { RESERVED } from '../../../../lib/locks/stores/scripts/lock-format.js';
import type { FakeClock } from '../../../support/fake-clock.js';
import { Caller, KEYS } from '../callers/caller.js';
import { SIMULATED_FINDER } from '../callers/simulated-finder.js';
import { TRANSACTION_KEYS } from '../callers/transaction-caller.js';
import { SimulatedLink } from '../process/simulated-link.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { SPACE } from '../redis/simulated-redis.js';
import type { Log } from '../trace.js';
import { BaseWorld, PROCESSES, type App, type Participant } from '../world/base-world.js';
import { Faults } from '../world/faults.js';
import { maxLatency } from '../world/weather.js';
import { NodeFaults } from './node-faults.js';
import { OccasionalCaller } from './occasional-caller.js';
import { QuorumWatcher } from './quorum-watcher.js';
import { isQuiet, quorumWeatherOf, type QuorumWeather } from './quorum-weather.js';
import { RollingRestart } from './rolling-restart.js';
import { SimulatedNode } from './simulated-node.js';

/** How far a clock's speed may be off. Twice this, for a process and a server, is just under what the engine allows. */
const DRIFT = 0.0045;
/** The share of worlds with three servers. The other worlds have five. */
const THREE = 0.6;
/** The longest fair wait if other processes want the key all the time. In a quorum, chance decides who is next. */
const CROWD_LIMIT_MS = 4_000;
/** How long a server grants nothing after data loss: the longest lease, plus the time until a process contacts it. */
const QUARANTINE_MS = 35_000;
/** The share of fault-free worlds whose servers start with node IDs. In the other ones, no server has an ID yet. */
const IDENTIFIED_SHARE = 0.8;
/** In rolling restarts, two processes are busy and the rest idle. `pauses`: the longest gap between locks, in ms. */
const BUSY = { processes: 2, pauses: 10_000 };
const IDLE = { pauses: 150_000 };
const GRACE_MS = 300;
/** Longer than a process keeps sweeping the servers for values that late commands have stored. */
const SWEEPS_MS = 10_000;
/** How long a shutdown may take: the grace period, plus the timeouts for releases, sweeps and closing the store. */
const CLOSE_MS = GRACE_MS + 6 * COMMAND_TIMEOUT_MS;

/** A world with independent servers. */
export class QuorumWorld extends BaseWorld<QuorumWeather> {
  readonly watcher: QuorumWatcher;
  readonly #nodes: readonly SimulatedNode[];

  constructor(seed: number, logTo?: (time: FakeClock) => Log, weather = quorumWeatherOf(seed)) {
    super(seed, weather, logTo);
    const { random } = this;
    const isKnown = random() < IDENTIFIED_SHARE || !isQuiet(weather);
    this.#nodes = Array.from({ length: random() < THREE ? 3 : 5 }, (_, index) => this.#newNode(index, isKnown));
    this.watcher = new QuorumWatcher({
      now: () => this.time.now(),
      weather,
      maxLatency: Math.max(maxLatency(weather), weather.slowLatency),
      keys: KEYS,
      healthySince: (process) => this.healthySince(process),
      nodes: this.#nodes,
      apps: this.apps,
    });
    for (let nth = 1; nth <= (weather.processes ?? PROCESSES); nth += 1) this.#start(`p${nth}`);
    this.participants.push(...this.apps.flatMap((app, index) => this.#participantsOf(app, index + 1)));
  }

  protected override endFaults(): void {
    this.current = { ...this.current, slowLatency: 0 };
    for (const node of this.#nodes) node.thaw();
  }

  protected async finish(): Promise<void> {
    if (isQuiet(this.weather)) {
      await this.until(this.time.now() + 200);
      this.checkLeft((holder) => holder.startsWith(RESERVED));
    }
    // Let the processes finish their sweeps before they shut down.
    if (await this.until(this.time.now() + SWEEPS_MS)) await this.#close();
  }

  /** `isExcused` returns true for a value that may remain on a server, because nothing but its expiry removes it. */
  protected checkLeft(isExcused: (holder: string) => boolean = () => false): void {
    for (const node of this.#nodes) {
      for (const key of KEYS) {
        const holder = node.holder(key);
        if ((holder === undefined || isExcused(holder)) && node.queue(key).length === 0) continue;
        this.watcher.report(
          'nothing left',
          `${key} holds ${holder ?? 'nothing'} on ${node.name}, with ${node.queue(key).length} in its queue`,
        );
      }
    }
  }

  #newNode(index: number, isKnown: boolean): SimulatedNode {
    const random = this.random;
    const node = new SimulatedNode({
      name: `node${index + 1}`,
      time: this.time,
      rate: 1 + DRIFT * (2 * random() - 1),
      skew: this.weather.skew * (2 * random() - 1),
      quarantine: QUARANTINE_MS,
    });
    if (isKnown) node.run({ script: IDENTIFY, keys: [markerOf(SPACE)], args: [node.name, '0', '0'] });
    return node;
  }

  #start(name: string): void {
    const { random } = this;
    const process = this.newProcess(name, DRIFT);
    const links = this.#nodes.map((node, index) => this.#connect(process, node, index));
    const store = new QuorumStore({ nodes: links, clock: process.clock, random });
    const quantum =
      random() < 0.3 ? { handOvers: QUANTUM_HANDOVERS, ms: QUANTUM_MS } : { handOvers: 3, ms: random() * 300 };
    const transactionFinder = this.weather.transactions === undefined ? undefined : SIMULATED_FINDER;
    const engine = this.newEngine(process, { store, maxWaiters: Infinity, quantum, transactionFinder });
    this.apps.push({ process, links, store, engine, candidates: [] });
  }

  #connect(process: SimulatedProcess, node: SimulatedNode, index: number): SimulatedLink {
    const log: Log = (who, what) => this.log?.(who === 'server' ? node.name : `${who}-${index + 1}`, what);
    return new SimulatedLink({
      process,
      server: node,
      time: this.time,
      random: this.random,
      weather: () => (index === 0 && this.current.slowLatency > 0 ? this.#slow() : this.current),
      channel: `inbox:${process.name}`,
      isOneServer: true,
      marker: markerOf(SPACE),
      log: this.log === undefined ? undefined : log,
    });
  }

  #slow(): QuorumWeather {
    return { ...this.current, latency: this.current.slowLatency };
  }

  /** In a crowd, all callers want the same key again and again, and none may starve. */
  #participantsOf(app: App, nth: number): Participant[] {
    const { weather } = this;
    if (weather.transactions !== undefined) return this.transactionCallers(app);
    if (weather.hasRollingRestarts === true) {
      const habits = nth <= BUSY.processes ? { pauses: BUSY.pauses } : { ...IDLE, longestLease: this.maxTtl };
      return [new OccasionalCaller({ ...this.callerInit(app), watcher: this.watcher, links: app.links, ...habits })];
    }
    if (weather.participants === 'crowd')
      return this.steadyCallers(app, [{ ...weather.crowds(nth), limit: CROWD_LIMIT_MS }]);
    return Array.from({ length: weather.callers }, () => new Caller(this.callerInit(app)));
  }

  protected plan(): void {
    const { time, random, log, watcher, weather, apps } = this;
    const keys = weather.transactions === undefined ? KEYS : TRANSACTION_KEYS;
    const common = { time, random, log, apps, until: this.stormEnd, keys };
    const faults = new Faults({ ...common, watcher, server: this.#nodes[0] as SimulatedNode });
    for (const app of apps) faults.planForProcess(app, weather);
    for (const link of apps.flatMap(({ links }) => links)) faults.planForLink(link, weather);
    new NodeFaults({ ...common, nodes: this.#nodes }).plan(weather);
    if (weather.hasRollingRestarts === true)
      this.participants.push(new RollingRestart({ ...common, nodes: this.#nodes, watcher, longestLease: this.maxTtl }));
  }

  /** Shuts all processes down, even if some servers have left. */
  async #close(): Promise<void> {
    let open = 0;
    for (const { process, engine, store } of this.apps) {
      if (process.isDead) continue;
      open += 1;
      process.post(
        'user',
        () =>
          void engine.shutdown
            .close(GRACE_MS)
            .then(() => store.close())
            .then(() => (open -= 1)),
      );
    }
    await this.time.settle();
    await this.until(this.time.now() + CLOSE_MS, () => open === 0);
    if (open > 0) this.watcher.report('liveness', `${open} processes do not finish their shutdown`);
  }

  /** The time since which a majority of the servers has answered the process in time. */
  protected healthySince(process: SimulatedProcess): number {
    const links = this.apps.find((app) => app.process === process)?.links ?? [];
    const since = links.map((link, index) =>
      Math.max(link.healthySince, (this.#nodes[index] as SimulatedNode).healthySince),
    );
    return since.sort((one, other) => one - other)[Math.floor(links.length / 2)] ?? Infinity;
  }
}
