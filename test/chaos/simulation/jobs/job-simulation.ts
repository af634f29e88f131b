import type { Log } from '../trace.js';
import type { Violation } from '../watchers/watched.js';
import type { History } from './history.js';
import { jobWeatherOf, planOf } from './job-weather.js';
import { JobWorld } from './job-world.js';
import type { Plan } from './plan.js';
import { describePlan, shrink } from './shrink.js';

export interface JobSimulationOptions {
  readonly log: Log | undefined;
  /** If true, a failing plan is first reduced to the simplest plan that fails in the same way. */
  readonly shrinks: boolean;
}

/** Simulates jobs for one seed. Has the same members as a lock simulation, so that run.ts can run both. */
export class JobSimulation {
  readonly weather: { readonly name: string };
  /** `granted` counts the runs of the job. */
  watcher: { readonly violations: readonly Violation[]; readonly granted: number } = { violations: [], granted: 0 };
  /** The time in ms since the first tick, as in the plan and in violation messages. */
  readonly time = { now: (): number => this.#world?.stage.now ?? 0 };
  #world: JobWorld | undefined;

  constructor(
    private readonly seed: number,
    private readonly options: JobSimulationOptions,
  ) {
    this.weather = { name: jobWeatherOf(seed) };
  }

  get history(): History | undefined {
    return this.#world?.stage.history;
  }

  async live(): Promise<Violation | undefined> {
    const { log, shrinks } = this.options;
    const plan = shrinks ? await simplestFailure(planOf(this.seed)) : planOf(this.seed);
    if (log !== undefined) for (const line of describePlan(plan)) log('plan', line);

    this.#world = new JobWorld(plan, log);
    const violations = await this.#world.live();
    this.watcher = { violations, granted: this.#world.stage.history.runs.length };
    return violations[0];
  }
}

async function simplestFailure(plan: Plan): Promise<Plan> {
  const [first] = await new JobWorld(plan).live();
  if (first === undefined) return plan;

  return shrink(plan, async (simpler) => (await new JobWorld(simpler).live()).some(({ kind }) => kind === first.kind));
}
