import type { LockEngine } from '../../../../lib/locks/engine/lock-engine.js';
import type { SimulatedProcess } from '../process/simulated-process.js';
import type { Log } from '../trace.js';
import type { BaseWatcher } from '../watchers/base-watcher.js';
import type { Weather } from '../world/weather.js';

export interface BaseCallerInit {
  readonly process: SimulatedProcess;
  readonly engine: LockEngine;
  readonly watcher: BaseWatcher;
  readonly random: () => number;
  readonly log: Log | undefined;
  readonly weather: Weather;
  /** How long the store may take for one command, in ms. */
  readonly commandTimeout: number;
  /** After this time, the caller stops acquiring locks. */
  readonly until: number;
}

/** Application code that uses locks in one simulated process. */
export abstract class BaseCaller<Init extends BaseCallerInit = BaseCallerInit> {
  isOver = false;

  constructor(protected readonly init: Init) {}

  get process(): SimulatedProcess {
    return this.init.process;
  }

  async live(): Promise<void> {
    try {
      await this.spendTime();
    } catch (error) {
      this.init.watcher.report('no crash', `a caller of ${this.process.name} failed: ${String(error)}`);
    }
    this.isOver = true;
  }

  protected abstract spendTime(): Promise<void>;

  protected upTo(most: number): number {
    return this.init.random() * most;
  }

  protected chance(chance: number): boolean {
    return this.init.random() < chance;
  }

  protected one<T>(items: readonly T[]): T {
    return items[Math.floor(this.init.random() * items.length)] as T;
  }
}
