import { setTimeout as sleep } from 'node:timers/promises';
import { Dice } from '../../../support/random.mjs';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { isConnectionLost } from './connection-lost.mjs';
import { FROM_OUTSIDE } from './from-outside.mjs';
import { onSentinels } from './on-sentinels.mjs';
import { onServers } from './on-servers.mjs';
import { onTheWay } from './on-the-way.mjs';
import { onWorkers } from './on-workers.mjs';

/**
 * Lists the fault sources, which run in parallel and each inject one fault at a time. `rest` is the longest usual pause
 * between faults in ms. `calm` is an occasional longer pause, in which clients can reconnect and meet other faults.
 */
const sourcesOf = (server) => [
  { faults: onWorkers(server), rest: 700 },
  { faults: onWorkers(server), rest: 1_500 },
  { faults: { ...onServers(server), ...onSentinels(server) }, rest: 3_000, calm: 8_000 },
  { faults: onTheWay(server), rest: 3_000, calm: 8_000 },
  // Programs that use `SET NX PX` cannot take locks on a quorum.
  server.isQuorum
    ? { faults: { forceRelease: FROM_OUTSIDE.forceRelease }, rest: 2_000 }
    : { faults: FROM_OUTSIDE, rest: 200 },
];

const CALM_SHARE = 0.3;
/** The longest pause in ms between two faults during a source's first pass through its faults. */
const OPENING_REST_MS = 400;

/** Injects faults from several parallel sources. Each source first runs all its faults once, then picks at random. */
export class Faults {
  injected = {};
  #isOver = false;
  /** When a source last moved on to another fault during its first pass through its faults. */
  #advancedAt = 0;
  #context;
  #running = [];
  #sources;

  /** `context`: crew, server, history, keyCount. */
  constructor(context) {
    this.#context = context;
    this.#sources = sourcesOf(context.server).filter(({ faults }) => Object.keys(faults).length > 0);
    for (const { faults } of this.#sources) for (const name of Object.keys(faults)) this.injected[name] = 0;
  }

  start(seed) {
    this.#running = this.#sources.map((source, index) => this.#run(source, new Dice(seed + 1_000 + index)));
  }

  /** Resolves when all faults are over. */
  async stop() {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  get total() {
    return Object.values(this.injected).reduce((total, count) => total + count, 0);
  }

  /** The names of the faults that have not struck yet. */
  get missing() {
    return Object.keys(this.injected).filter((name) => this.injected[name] === 0);
  }

  /** Whether some fault has not struck yet. Turns false after `HANG_TIMEOUT_MS` without progress, so the run ends. */
  get isOpening() {
    return this.missing.length > 0 && performance.now() - this.#advancedAt < HANG_TIMEOUT_MS;
  }

  async #run(source, random) {
    await this.#playOpening(source, random);
    await this.#playAtRandom(source, random);
  }

  async #playOpening({ faults, rest }, random) {
    const placeOf = (name) => ({ first: -1, last: 1 })[faults[name].comes] ?? 0;
    for (const name of random.shuffled(Object.keys(faults)).toSorted((a, b) => placeOf(a) - placeOf(b))) {
      this.#advancedAt = performance.now();
      // Retries until some source has injected this fault, because an attempt may find nothing to strike.
      while (this.injected[name] === 0 && !this.#isOver) {
        await sleep(random.between(0, Math.min(rest, OPENING_REST_MS)));
        if (await this.#inject(faults[name], random)) this.injected[name] += 1;
      }
    }
  }

  async #playAtRandom({ faults, rest, calm = rest }, random) {
    const weights = Object.fromEntries(Object.entries(faults).map(([name, { weight }]) => [name, weight]));
    while (!this.#isOver) {
      await sleep(random.between(0, random.chance(CALM_SHARE) ? calm : rest));
      if (this.#isOver) return;

      const name = random.weighted(weights);
      if (await this.#inject(faults[name], random)) this.injected[name] += 1;
    }
  }

  async #inject({ inject }, random) {
    try {
      return await inject({ ...this.#context, random });
    } catch (error) {
      if (!isConnectionLost(error)) this.#context.history.trouble(`fault: ${error?.stack ?? error}`);
      return false;
    }
  }
}
