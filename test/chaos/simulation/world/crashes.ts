import { BaseFaults, type BaseFaultsInit } from './base-faults.js';
import type { SimulatedRedis } from '../redis/simulated-redis.js';
import type { Weather } from './weather.js';

/** The mean time between two copies of the data. */
const EVERY_COPY_MS = 100;
/** A replica usually lags by fewer than this many copies. */
const USUAL_LAG = 5;
const LONGEST_DOWN_MS = 1_500;
/** The longest time between two dials of the real client. */
const REDIAL_MS = 1_250;
/** A second crash follows within this time after the server is up again, which is mostly during its grace period. */
const SECOND_CRASH_MS = 2_500;

export interface CrashesInit extends BaseFaultsInit {
  readonly server: SimulatedRedis;
  readonly startApp?: () => void;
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
  /** One function for each process that is cut off until the next crash is over. It ends that absence. */
  readonly #absences: (() => void)[] = [];

  plan(weather: Weather): void {
    const { server, time } = this.init;
    this.every(weather.everyRestart, () => this.#crash(() => this.#restart(), weather));
    if (weather.everyCrash === undefined) return;

    this.every(EVERY_COPY_MS, () => server.isUp && this.#copies.push({ at: time.now(), load: server.save() }));
    this.every(weather.everyCrash, () => this.#crash(() => this.#anyComeback(), weather));
  }

  #crash(draw: () => Comeback, weather: Weather): void {
    const { server, apps, time, random, until, log } = this.init;
    const { slowRedials = 0, absences = 0, newcomers = 0, earlyNewcomers, secondCrashes = 0, crashesWithin } = weather;
    if (!server.isUp || time.now() >= until) return;

    log?.('server', 'goes down');
    server.stop();
    const downMs = this.upTo(crashesWithin ?? LONGEST_DOWN_MS);
    for (const endAbsence of this.#absences.splice(0)) time.setTimer(downMs + this.upTo(REDIAL_MS), endAbsence);
    for (const link of apps.flatMap(({ links }) => links)) {
      link.cutAll();
      if (random() < slowRedials) link.cutOff(downMs + this.upTo(REDIAL_MS));
      if (random() < absences) this.#absences.push(link.cutOff(until - time.now()));
    }

    if (earlyNewcomers !== undefined && random() < earlyNewcomers)
      time.setTimer(this.upTo(downMs), () => this.init.startApp?.());
    time.setTimer(downMs, () => {
      this.#comeBack(draw());
      if (random() < newcomers) this.init.startApp?.();
      if (random() < secondCrashes)
        time.setTimer(this.upTo(crashesWithin ?? SECOND_CRASH_MS), () => this.#crash(draw, weather));
    });
  }

  #comeBack({ origin, what, load }: Comeback): void {
    const { server, keys, log } = this.init;
    log?.('server', `is up after a ${origin}, with ${what}`);
    if (load !== undefined) server.rollBack(keys, load);
    server.beginRun(origin);
    server.isUp = true;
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
