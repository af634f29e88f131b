import { QUANTUM_HANDOVERS, QUANTUM_MS } from '../../../../lib/api/constants.js';
import type { QuantumOptions } from '../../../../lib/locks/engine/lease/lease.interface.js';
import { CLUSTER_INBOX } from '../../../../lib/locks/stores/scripts/queue.lua.js';
import type { FakeClock } from '../../../support/fake-clock.js';
import { Caller, KEYS } from '../callers/caller.js';
import { Candidate, watchCandidates } from '../callers/candidate.js';
import { ForeignProgram } from '../callers/foreign-program.js';
import { HandOffs } from '../callers/hand-offs.js';
import { NESTING_KEYS, NestingCaller, type NestingCallerInit } from '../callers/nesting-caller.js';
import { ALONE, drawPermits, type Sharing } from '../callers/sharing.js';
import { SIMULATED_FINDER } from '../callers/simulated-finder.js';
import { TRANSACTION_KEYS } from '../callers/transaction-caller.js';
import { SimulatedLink } from '../process/simulated-link.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { SimulatedRedis } from '../redis/simulated-redis.js';
import type { Log } from '../trace.js';
import { otherSpellingsOf } from '../watchers/nested-call.js';
import { NestingWatch } from '../watchers/nesting-watch.js';
import { ReplacementWatcher } from '../watchers/replacement-watcher.js';
import { Watcher } from '../watchers/watcher.js';
import { BaseWorld, PROCESSES, type App, type CallerGroup, type Participant } from './base-world.js';
import { Faults } from './faults.js';
import { areWakeUpsReliable, isCalm, type Weather } from './weather.js';
import { weatherOf } from './weathers.js';

/** How much too fast or too slow a process's clock may run: a little less than the engine allows. */
const DRIFT = 0.009;

/** The share of worlds with one server. The others have a Cluster. */
const ONE_SERVER = 0.7;

/** The longest fair wait for a process that gets wake-ups: long enough for a few turns of the other processes. */
const WOKEN_LIMIT_MS = 400;
/**
 * The longest fair wait for a polling process. It loses only one attempt in ten to another process, so bad luck alone
 * cannot explain a longer wait.
 */
const POLLER_LIMIT_MS = 3_400;
/** The longest fair wait for a process that may miss its wake-up, and then sleeps until its next attempt. */
const EITHER_LIMIT_MS = 3_000;
/** How long a caller in a `crowd` world may hold a shared key. */
const SHARED_HOLD_MS = 100;
/** The longest fair wait for a read-write lock: until the current readers have left, plus some latency. */
const READERS_LIMIT_MS = SHARED_HOLD_MS + 60;
/** The longest fair wait for a semaphore permit. Several other callers may be ahead in the queue. */
const SHARED_LIMIT_MS = 700;
/** The longest fair wait for a program without this package, if one process wants the key all the time. */
const FOREIGN_LIMIT_MS = 2_500;

/** Weather override for a process that is not allowed to subscribe, and so has to poll. */
const POLLS: Partial<Weather> = { inboxRefusals: 1 };

/** Workloads beyond plain exclusive locks. Where the weather has the same field, that is the default. */
export interface WorldOptions {
  readonly sharing?: Sharing;
  /** How often callers hand their locks off, from 0 to 1. */
  readonly handOffs?: number;
  /** How many callers of `lead()` each process has. */
  readonly leaders?: number;
  /** How often callers want several keys, from 0 to 1. */
  readonly several?: number;
  /** How many callers with inner calls, second spellings and transactions each process has. */
  readonly nesting?: number;
  /** Default: the seed chooses it. */
  readonly weather?: Weather | undefined;
}

/** A world whose locks are on one server or a Cluster. */
export class World extends BaseWorld<Weather> {
  readonly watcher: Watcher;
  readonly #server = new SimulatedRedis(this.time);
  /** False on a Cluster, where one command cannot acquire several keys. */
  readonly #isOneServer: boolean;
  readonly #sharing: Sharing;
  readonly #handOffs: HandOffs | undefined;
  readonly #leaders: number;
  readonly #several: number | undefined;
  readonly #nesting: number;
  readonly #nestingInit: Pick<NestingCallerInit, 'watch' | 'mayShare' | 'tickets'>;

  constructor(
    seed: number,
    logTo?: (time: FakeClock) => Log,
    {
      weather = weatherOf(seed),
      sharing = weather.sharing ?? ALONE,
      handOffs = weather.handOffs ?? 0,
      leaders = weather.leaders ?? 0,
      several,
      nesting = 0,
    }: WorldOptions = {},
  ) {
    super(seed, weather, logTo);
    this.#server.hasInfo = weather.lacksInfo !== true;
    this.#isOneServer = this.random() < ONE_SERVER;
    // Sharing is off in two cases. Redis stores a shared lease's expiry as a time of day, so a clock step would move
    // it. And a process that moves to another server stays queued on the old one, where it blocks shared keys.
    const mayShare = weather.everyStep === undefined && weather.movesWithin === undefined;
    this.#sharing = mayShare ? sharing : ALONE;
    this.#leaders = leaders;
    this.#several = several;
    this.watcher = new (weather.movesWithin === undefined ? Watcher : ReplacementWatcher)({
      server: this.#server,
      now: () => this.time.now(),
      weather,
      keys: KEYS,
      maxTtl: this.maxTtl,
      healthySince: (process) => this.healthySince(process),
      graceEndsAt: (process) => this.time.now() + (this.#linkOf(process)?.graceEndsIn() ?? -Infinity) / process.rate,
    });
    // Hand-offs are off in two cases. A late duplicate of an old command could make a used ticket valid again. And
    // after a move to another server, no ticket is valid.
    const areTicketsSure = weather.lateDelivery === 0 && weather.movesWithin === undefined;
    this.#handOffs =
      areTicketsSure && handOffs > 0 ? new HandOffs(handOffs, this.watcher.handOffs, this.random) : undefined;
    // `NestingWatch` only knows one server.
    this.#nesting = weather.movesWithin === undefined ? nesting : 0;
    const watch = new NestingWatch(this.watcher, this.#server, this.log);
    this.#nestingInit = { watch, mayShare, tickets: areTicketsSure ? [] : undefined };
    const start = {
      mixed: () => Array.from({ length: weather.processes ?? PROCESSES }, () => this.#startMixed()).flat(),
      crowd: () => this.#crowd(),
      'crowd and foreign program': () => this.#crowdAndForeignProgram(),
    };
    this.participants.push(...start[weather.participants]());
  }

  protected plan(): void {
    const { time, random, log, watcher, apps, stormEnd: until, weather } = this;
    const startApp = (): void => this.#startLater(faults);
    const onDeath = (): void => {
      if (weather.startsAgainIn !== undefined) time.setTimer(random() * weather.startsAgainIn, startApp);
    };
    const usualKeys = weather.transactions === undefined ? KEYS : TRANSACTION_KEYS;
    const keys = this.#nesting === 0 ? usualKeys : [...usualKeys, ...NESTING_KEYS];
    const faults = new Faults({
      time,
      random,
      log,
      watcher,
      apps,
      until,
      onDeath,
      startApp,
      keys,
      server: this.#server,
    });
    faults.plan(weather);
    if (watcher instanceof ReplacementWatcher)
      for (const app of apps)
        time.setTimer(random() * (weather.movesWithin ?? 0), () => app.process.post('timer', () => watcher.move(app)));
  }

  protected override judge(): void {
    super.judge();
    if (this.#nesting > 0) this.#nestingInit.watch.judge();
  }

  protected async finish(): Promise<void> {
    if (!isCalm(this.weather)) return;
    await this.until(this.time.now() + 100);
    this.checkLeft();
  }

  protected checkLeft(): void {
    const { handOffs } = this.watcher;
    const server = this.watcher instanceof ReplacementWatcher ? this.watcher.newServer : this.#server;
    const left = server.names().filter((name) => !handOffs.isHandedOff(name, server.holder(name) ?? ''));
    if (left.length > 0) this.watcher.report('nothing left', `the server still has ${left.join()}`);
  }

  protected healthySince(process: SimulatedProcess): number {
    return this.#linkOf(process)?.healthySince ?? Infinity;
  }

  #linkOf(process: SimulatedProcess): SimulatedLink | undefined {
    return this.apps.find((app) => app.process === process)?.links[0];
  }

  /** Starts an app whose callers pick their lock options at random. */
  #startMixed(): Participant[] {
    const { random, weather } = this;
    const quantum =
      random() < 0.3 ? { handOvers: 30, ms: 3_000 } : { handOvers: Math.floor(random() * 4), ms: random() * 300 };
    const app = this.#start(`p${this.apps.length + 1}`, quantum);
    const init = this.callerInit(app);
    for (let count = 0; count < this.#leaders; count += 1)
      app.candidates.push(new Candidate({ ...init, key: KEYS[1] }));
    const options = { sharing: this.#sharing, handOffs: this.#handOffs, several: this.#several };
    const callers = Array.from({ length: weather.callers }, () => new Caller({ ...init, ...options }));
    const nesting = Array.from({ length: this.#nesting }, () => new NestingCaller({ ...init, ...this.#nestingInit }));
    return [...app.candidates, ...callers, ...nesting, ...this.transactionCallers(app)];
  }

  /** Starts another app while the world runs. */
  #startLater(faults: Faults): void {
    const participants = this.#startMixed();
    this.participants.push(...participants);
    faults.planFor(this.apps.at(-1) as App, this.weather);
    for (const participant of participants) void participant.live();
  }

  /**
   * Process p1 wants a key all the time. It competes with p2, which gets wake-ups, and p3, which always polls. If
   * wake-ups are unreliable, p1 and p2 sometimes poll too. Then p3 gets the key by chance, so its wait has no limit.
   */
  #crowd(): Participant[] {
    const permits = drawPermits(this.#sharing, this.random);
    if (permits !== 1) return this.#crowdThatShares(permits);
    const areWoken = areWakeUpsReliable(this.weather);
    const limit = areWoken ? WOKEN_LIMIT_MS : EITHER_LIMIT_MS;
    return [
      ...this.#steadyCallers('p1', [{ callers: 5, pauses: 0, limit }]),
      ...this.#steadyCallers('p2', [{ callers: 2, pauses: 100, limit }]),
      ...this.#steadyCallers('p3', [{ callers: 1, pauses: 100, limit: areWoken ? POLLER_LIMIT_MS : Infinity }], POLLS),
    ];
  }

  /** Callers of all processes share a key all the time, and one caller wants it alone. */
  #crowdThatShares(permits: number): Participant[] {
    const woken = permits === Infinity ? READERS_LIMIT_MS : SHARED_LIMIT_MS;
    // With unreliable wake-ups, a process may poll and be overtaken again and again, so its wait has no limit.
    const limit = areWakeUpsReliable(this.weather) ? woken : Infinity;
    const sharing = { permits, holds: SHARED_HOLD_MS, pauses: 0, limit };
    return [
      ...this.#steadyCallers('p1', [
        { ...sharing, callers: 5 },
        { callers: 1, pauses: 100, limit },
      ]),
      ...this.#steadyCallers('p2', [{ ...sharing, callers: 2 }]),
    ];
  }

  /** One process wants a key all the time, and so does a program without this package. */
  #crowdAndForeignProgram(): Participant[] {
    const { watcher, time } = this;
    const onUnfair = (what: string): void => watcher.report('fairness', what);
    const program = new ForeignProgram({
      time,
      server: this.#server,
      random: this.random,
      log: this.log,
      key: KEYS[0],
      until: this.stormEnd,
      limit: FOREIGN_LIMIT_MS,
      onUnfair,
    });
    return [...this.#steadyCallers('p1', [{ callers: 5, pauses: 0, limit: FOREIGN_LIMIT_MS }]), program];
  }

  #steadyCallers(name: string, groups: readonly CallerGroup[], overrides?: Partial<Weather>): Participant[] {
    const quantum = { handOvers: QUANTUM_HANDOVERS, ms: QUANTUM_MS };
    return this.steadyCallers(this.#start(name, quantum, overrides), groups);
  }

  #start(name: string, quantum: QuantumOptions, overrides?: Partial<Weather>): App {
    const { random, watcher } = this;
    const process = this.newProcess(name, DRIFT);
    const link = new SimulatedLink({
      process,
      server: this.#server,
      time: this.time,
      random,
      weather: () => (overrides === undefined ? this.current : { ...this.current, ...overrides }),
      channel: `${this.#isOneServer ? 'inbox:' : CLUSTER_INBOX}${name}`,
      isOneServer: this.#isOneServer,
      log: this.log,
      onCommand: () => this.#nestingInit.watch.onCommand(),
    });
    const maxWaiters = random() < 0.1 && this.weather.participants === 'mixed' ? 1 : Infinity;
    const monitor = this.#leaders === 0 ? {} : { monitor: watchCandidates(process, watcher) };
    const hasTransactions = this.#nesting > 0 || this.weather.transactions !== undefined;
    const transactionFinder = hasTransactions ? SIMULATED_FINDER : undefined;
    const init = { store: link, maxWaiters, quantum, otherSpellingsOf, transactionFinder, ...monitor };
    const engine = this.newEngine(process, init, () => link.isInboxRefused);
    const app = { process, links: [link], store: link, engine, candidates: [] };
    this.apps.push(app);
    return app;
  }
}
