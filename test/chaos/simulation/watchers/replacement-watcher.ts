import type { App } from '../world/base-world.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import { SimulatedRedis } from '../redis/simulated-redis.js';
import { Watcher, type WatcherInit } from './watcher.js';

/** The new server's clock starts at this later time, so the two servers never issue the same fencing token. */
const LATER = 1_900_000_000_000;

/**
 * Watches a server and its replacement. Until all processes have moved, a lock may have a holder on both. So each
 * server has its own watcher, which only knows the processes that use it.
 */
export class ReplacementWatcher extends Watcher {
  readonly newServer: SimulatedRedis;
  readonly #next: Watcher;
  readonly #moved = new Set<SimulatedProcess>();

  constructor(init: WatcherInit) {
    // Processes that move leave their values on the old server. `isGentle: false` turns off the check for such values.
    super({ ...init, weather: { ...init.weather, isGentle: false } });
    this.newServer = new SimulatedRedis({ now: init.now, epoch: () => LATER + init.now() });
    this.#next = new Watcher({ ...init, server: this.newServer });
  }

  /** Returns a proxy that forwards each call to the watcher of the server that the process currently uses. */
  override of(process: SimulatedProcess): this {
    return new Proxy(this, {
      get: (_, name) => {
        const watcher = this.#moved.has(process) ? this.#next : this;
        const member: unknown = Reflect.get(watcher, name, watcher);
        return typeof member === 'function' ? member.bind(watcher) : member;
      },
    });
  }

  move({ process, links }: App): void {
    this.#moved.add(process);
    this.handOver(process, this.#next);
    for (const link of links) link.moveTo(this.newServer);
  }

  override judge(): void {
    super.judge();
    this.#next.judge();
    this.violations.push(...this.#next.violations);
    this.granted += this.#next.granted;
    this.#next.granted = 0;
  }
}
