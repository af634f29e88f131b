import { BaseFaults, type BaseFaultsInit } from './base-faults.js';
import type { SimulatedRedis } from '../redis/simulated-redis.js';
import type { Weather } from './weather.js';

/** The mean time between two copies of the data. */
const EVERY_COPY_MS = 100;
/** A replica usually lags by fewer than this many copies. */
const USUAL_LAG = 5;
const LONGEST_DOWN_MS = 1_500;
/** A second crash follows within this time after the server is up again, which is mostly during its grace period. */
const SECOND_CRASH_MS = 2_500;

export interface CrashesInit extends BaseFaultsInit {
  readonly server: SimulatedRedis;
}

/** What a server comes back with. */
interface Comeback {
  readonly origin: 'restart' | 'promotion';
  readonly what: string;
  /** Replaces the data. Undefined if no write is lost. */
  readonly load?: (() => void) | undefined;
}

/** Restarts and failovers in which the server is down for a while, and may lose its latest writes. */
export class Crashes extends BaseFaults<CrashesInit> {
  /** What a snapshot or a replica may have, oldest first. */
  readonly #copies: { readonly at: number; readonly load: () => void }[] = [];

  plan({ everyRestart, everyCrash, secondCrashes = 0 }: Weather): void {
    const { server, time } = this.init;
    this.every(everyRestart, () => this.#crash(() => this.#restart(), 0));
    if (everyCrash === undefined) return;

    this.every(EVERY_COPY_MS, () => server.isUp && this.#copies.push({ at: time.now(), load: server.save() }));
    this.every(everyCrash, () => this.#crash(() => this.#anyComeback(), secondCrashes));
  }

  #crash(draw: () => Comeback, secondCrashes: number): void {
    const { server, apps, keys, time, random, until, log } = this.init;
    if (!server.isUp || time.now() >= until) return;

    log?.('server', 'goes down');
    server.stop();
    for (const link of apps.flatMap(({ links }) => links)) link.cutAll();

    time.setTimer(this.upTo(LONGEST_DOWN_MS), () => {
      const { origin, what, load } = draw();
      log?.('server', `is up after a ${origin}, with ${what}`);
      if (load !== undefined) server.rollBack(keys, load);
      server.beginRun(origin);
      server.isUp = true;
      if (random() < secondCrashes) time.setTimer(this.upTo(SECOND_CRASH_MS), () => this.#crash(draw, secondCrashes));
    });
  }

  #restart(): Comeback {
    if (this.init.random() < 0.5) return { origin: 'restart', what: 'all data' };
    return { origin: 'restart', what: 'no data', load: () => undefined };
  }

  #anyComeback(): Comeback {
    const { random } = this.init;
    const origin = random() < 0.35 ? 'promotion' : 'restart';
    const isRecent = random() < (origin === 'promotion' ? 0.7 : 0.3);
    const copy = this.#copies.at(-1 - Math.floor(this.upTo(isRecent ? USUAL_LAG : this.#copies.length)));
    if (copy === undefined || (origin === 'restart' && random() < 0.4)) return this.#restart();

    return { origin, what: `the data from ${copy.at.toFixed(0)}`, load: copy.load };
  }
}
