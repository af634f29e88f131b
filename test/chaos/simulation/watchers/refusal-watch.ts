import { DEFAULT_BACKEND_WAIT_MS } from '../../../../lib/api/constants.js';
import { LockBackendError } from '../../../../lib/api/errors/lock-backend.error.js';
import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import { hasRoom, permitsOf } from '../../../../lib/locks/engine/store/permits.js';
import { CLUSTER_INBOX } from '../../../../lib/locks/stores/scripts/queue.lua.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { isCalm, maxLatency } from '../world/weather.js';
import { TOLERANCE_MS, type Waiting, type WatchInit } from './watched.js';

/** The error codes for a lock that is taken, or whose queue is full. */
const NO_ROOM = new Set(['LOCK_NOT_ACQUIRED', 'LOCK_QUEUE_FULL']);

/** How long a dead process in the queue may keep other callers from a free permit. This is a documented limit. */
const DEAD_MS = 2_000;

/** Checks that a caller is only refused if no permit was free for it at some moment of its call. */
export class RefusalWatch {
  /** Callers that may be refused, because at some moment no permit was free for them. */
  readonly #blocked = new WeakSet<Waiting>();
  /** Callers that no longer wait. Until the given time, their processes may still be in the queue on the server. */
  #left: { readonly waiting: Waiting; readonly until: number }[] = [];
  /** For each call, the queue entries whose processes the server counted as subscribed when the call began. */
  readonly #subscribers = new WeakMap<Waiting, ReadonlySet<string>>();
  readonly #processes = new Set<SimulatedProcess>();
  /** When a caller was first refused because of a dead process, by process and key. */
  readonly #firstRefusals = new Map<string, number>();

  constructor(private readonly init: WatchInit) {}

  judge(): void {
    const { waitings, now } = this.init;
    this.#left = this.#left.filter(({ until }) => until > now());
    for (const waiting of waitings) this.#observe(waiting);
  }

  onRefused(waiting: Waiting, error: unknown): void {
    this.#left.push({ waiting, until: this.init.now() + this.#roundTrips(2) });
    this.#check(waiting, error);
  }

  #check(waiting: Waiting, error: unknown): void {
    if (error instanceof LockBackendError) return this.#checkBackendWait(waiting);
    if (!(error instanceof RedisLockError) || !NO_ROOM.has(error.code)) return;
    this.#observe(waiting);
    const { process, what, begin, permits = 1, wait = 0 } = waiting;
    if (this.#blocked.has(waiting) || this.init.healthySince(process) >= begin) return;
    if (wait > 0 && !this.#couldBeWoken(waiting)) return;
    const { ledger } = this.init.server;
    // A process that has lost the key without knowing it yet may still refuse its other callers.
    if (waiting.keys?.some((key) => ledger.isUnawareOfLoss(key, process, begin)) === true) return;
    if (waiting.keys?.some((key) => this.#isBehindDead(waiting, key, permits)) === true) return;
    this.init.report(
      'no false refusal',
      `${process.name} ${what} with ${permits} permits gets ${error.code}, although there was always room for it`,
    );
  }

  /**
   * Whether the caller may be refused because a dead process is in the queue. A Cluster node cannot tell a dead process
   * from one that subscribes on another node, until that process fails to react to a wake-up. No server can tell it from
   * a live one until it notices the closed connection.
   */
  #isBehindDead(waiting: Waiting, key: string, permits: number): boolean {
    const { server, now } = this.init;
    return server.queue(key).some((place) => {
      const seemsAlive = place.entry.startsWith(CLUSTER_INBOX) || this.#subscribers.get(waiting)?.has(place.entry);
      const dead = [...this.#processes].find(({ isDead, name }) => isDead && place.entry.endsWith(`:${name}`));
      if (seemsAlive !== true) return false;
      if (dead === undefined || hasRoom([...server.holders(key).map(permitsOf), place.permits], permits)) return false;
      const first = this.#firstRefusals.get(`${dead.name} ${key}`) ?? now();
      this.#firstRefusals.set(`${dead.name} ${key}`, first);
      return now() - first <= DEAD_MS;
    });
  }

  /** Checks that a waiting caller keeps retrying a failing store for `backendWait`, unless the failure is permanent. */
  #checkBackendWait({ process, what, since, keys = [], wait = 0 }: Waiting): void {
    const { weather, report } = this.init;
    const waited = process.clock.now() - since + TOLERANCE_MS;
    if (keys.length === 1 && weather.poison === 0 && waited < Math.min(wait, DEFAULT_BACKEND_WAIT_MS))
      report('no false refusal', `${process.name} ${what} gives up Redis after only ${waited.toFixed(0)} ms`);
  }

  /**
   * Whether the caller must have learned of a free permit. That needs reliable wake-ups, and time for two round trips:
   * one for an earlier caller of the process, and one for this caller.
   */
  #couldBeWoken({ begin }: Waiting): boolean {
    const { weather, now } = this.init;
    return isCalm(weather) && now() - begin > this.#roundTrips(2);
  }

  #roundTrips(count: number): number {
    return 2 * count * maxLatency(this.init.weather) + TOLERANCE_MS;
  }

  #observe(waiting: Waiting): void {
    const { process, keys, permits = 1 } = waiting;
    this.#processes.add(process);
    if (keys === undefined || this.#blocked.has(waiting)) return;
    if (!this.#subscribers.has(waiting)) {
      const { server } = this.init;
      const entries = keys.flatMap((key) => server.queue(key)).map(({ entry }) => entry);
      this.#subscribers.set(waiting, new Set(entries.filter((entry) => server.hasSubscriber(entry))));
    }
    if (!keys.every((key) => hasRoom(this.#before(waiting, key), permits))) this.#blocked.add(waiting);
  }

  /** The permits of all callers that hold the key, or that wait for it and may get it before this caller. */
  #before(waiting: Waiting, key: string): readonly number[] {
    const { server, waitings } = this.init;
    const others = server.holders(key).map(permitsOf);
    const add = (other: Waiting): void => {
      if (other.keys?.includes(key) === true) others.push(other.permits ?? 1);
    };
    for (const { waiting: other } of this.#left) add(other);
    const queue = server.queue(key);
    let isLater = false;
    for (const other of waitings) {
      if (other === waiting) isLater = true;
      // A caller that began later may still have reached the server's queue first.
      else if (!isLater || queue.some(({ entry }) => entry.endsWith(other.process.name))) add(other);
    }
    return others;
  }
}
