import { LockNotAcquiredError } from '../../../../lib/api/errors/lock-not-acquired.error.js';
import { TOLERANCE_MS, type Waiting, type WatchInit } from '../watchers/watched.js';
import { isQuiet, type QuorumWeather } from './quorum-weather.js';
import type { SimulatedNode } from './simulated-node.js';

/** While one server is silent, a value that stays this long on another server counts as a holder (docs/design.md). */
const STAYS_MS = 100;

interface QuorumRefusalWatchInit extends Pick<WatchInit, 'now' | 'holdings' | 'waitings' | 'report'> {
  readonly weather: QuorumWeather;
  readonly nodes: readonly SimulatedNode[];
}

/** The servers on which a lock value was seen during an `acquire()` call, and when that call's process could first see it. */
interface Sighting {
  readonly nodes: Set<SimulatedNode>;
  readonly since: number;
}

/** Checks that a caller is only refused if its key had a holder during the call. A split vote is not a holder. */
export class QuorumRefusalWatch {
  /** Callers that may be refused: at some moment, their key had a holder or another waiter in the same process. */
  readonly #blocked = new WeakSet<Waiting>();
  /** For each call, the values seen on the servers during that call, by key and value. */
  readonly #sightings = new WeakMap<Waiting, Map<string, Sighting>>();
  /** By process, key and value, when a value was first seen. A process remembers that from one caller to the next. */
  readonly #firstSeenAt = new Map<string, number>();

  constructor(private readonly init: QuorumRefusalWatchInit) {}

  judge(): void {
    for (const waiting of this.init.waitings) this.observe(waiting);
  }

  observe(waiting: Waiting): void {
    if (this.#blocked.has(waiting)) return;

    for (const key of waiting.keys ?? []) {
      const isBlocked = this.#isHeld(key) || this.#isBehindWaiter(waiting, key) || this.#trySeeHolder(waiting, key);
      if (isBlocked) this.#blocked.add(waiting);
    }
  }

  onRefused(waiting: Waiting, error: unknown): void {
    const { process, what } = waiting;
    if (!(error instanceof LockNotAcquiredError) || !this.#hasOwnReply(waiting)) return;

    this.observe(waiting);
    if (!this.#blocked.has(waiting))
      this.init.report('no false refusal', `${process.name} ${what} gets ${error.code}, although nobody held the key`);
  }

  /** Whether the refusal is based on an attempt made for this caller, and not on an earlier reply. */
  #hasOwnReply({ keys = [], wait = 0, begin }: Waiting): boolean {
    const { now, weather } = this.init;
    if (wait === 0) return true;
    // After a split vote on one of several keys, a waiting caller backs off and treats that key as taken from then on.
    if (keys.length > 1) return false;
    // The servers have to reply twice: for an earlier caller of the process, and for this one.
    return isQuiet(weather) && now() - begin > 4 * weather.latency + TOLERANCE_MS;
  }

  #isHeld(key: string): boolean {
    return [...this.init.holdings].some(({ lock }) => lock.keys.includes(key));
  }

  /** Whether an earlier caller of the same process gets the key first, or has already found the key held. */
  #isBehindWaiter(waiting: Waiting, key: string): boolean {
    for (const other of this.init.waitings) {
      if (other === waiting || other.process !== waiting.process || other.keys?.includes(key) !== true) continue;
      if (other.wait !== 0 || (waiting.wait !== 0 && this.#blocked.has(other))) return true;
    }
    return false;
  }

  /** Records the values that the servers store now. Returns whether one of them belongs to a holder. */
  #trySeeHolder(waiting: Waiting, key: string): boolean {
    const { nodes, now, weather } = this.init;
    const sightings = this.#sightings.get(waiting) ?? new Map<string, Sighting>();
    this.#sightings.set(waiting, sightings);

    for (const node of nodes) {
      const value = node.holder(key);
      if (value === undefined) continue;

      const id = `${waiting.process.name} ${key} ${value}`;
      const since = this.#firstSeenAt.get(id) ?? now();
      this.#firstSeenAt.set(id, since);

      const sighting = sightings.get(`${key} ${value}`) ?? { nodes: new Set(), since };
      sightings.set(`${key} ${value}`, sighting);
      sighting.nodes.add(node);

      const hasStayed = !isQuiet(weather) && now() - sighting.since >= STAYS_MS;
      if (hasStayed || sighting.nodes.size > nodes.length / 2) return true;
    }
    return false;
  }
}
