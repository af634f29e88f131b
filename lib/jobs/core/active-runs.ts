import type { Lock } from '../../interfaces/lock.interface.js';

export interface ActiveRun {
  /** The tick of the run. `undefined` for a call by hand. */
  readonly tick: number | undefined;
  readonly lock: Lock;
}

/** The runs of this process whose jobs have not returned yet. A job has several if one ignores the loss of its lock. */
export class ActiveRuns {
  readonly #byJob = new Map<string, Set<ActiveRun>>();

  async track<T>(name: string, run: ActiveRun, work: () => Promise<T>): Promise<T> {
    const runs = this.#byJob.get(name) ?? new Set();
    this.#byJob.set(name, runs.add(run));

    try {
      return await work();
    } finally {
      runs.delete(run);
      if (runs.size === 0) this.#byJob.delete(name);
    }
  }

  /** Whether the lock is shared with a run. Its holder was then called from within that run. */
  isOfRun(name: string, { fencingToken }: Lock): boolean {
    return this.#runsOf(name).some(({ lock }) => lock.fencingToken === fencingToken);
  }

  hasTick(name: string, due: number): boolean {
    return this.#runsOf(name).some(({ tick }) => tick === due);
  }

  #runsOf(name: string): ActiveRun[] {
    return [...(this.#byJob.get(name) ?? [])];
  }
}
