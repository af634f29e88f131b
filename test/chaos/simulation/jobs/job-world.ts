import type { Log } from '../trace.js';
import { SimulatedFleet } from './simulated-fleet.js';
import type { Write } from './history.js';
import { checkInvariants } from './invariants/all.js';
import type { JobViolation } from './invariants/inquiry.js';
import { strike, type Targets } from './job-faults.js';
import { JobServers } from './job-servers.js';
import { Operator } from './operator.js';
import { hasTimer, longestTtlOf, maxSkewOf, stormEndOf, toleranceOf, type Plan } from './plan.js';
import { Stage } from './stage.js';

/** How long the replicas get to reconnect and to finish their retries, once the last fault and lease are over. */
const RECOVERY_MS = 5_000;

/**
 * Simulates replicas that share one job. First comes the *storm*, in which the plan's faults happen. Then comes the
 * *calm*, in which every tick has to run. Finally, the invariants check the history.
 */
export class JobWorld {
  readonly stage: Stage;
  readonly #targets: Targets;

  constructor(
    readonly plan: Plan,
    log?: Log,
  ) {
    const stage = new Stage(plan, log);
    this.stage = stage;

    // Start timer jobs one period before the first tick, and calendar jobs just before the fastest clock reaches it.
    stage.time.block((hasTimer(plan) ? -plan.period : -maxSkewOf(plan) - 1_900) - stage.now);

    const servers = new JobServers(stage, (write) => this.#springTraps(write));
    this.#targets = {
      stage,
      servers,
      fleet: new SimulatedFleet(stage, servers),
      operator: new Operator(stage, servers),
    };
  }

  async live(): Promise<JobViolation[]> {
    const { plan, stage } = this;
    const { fleet, operator } = this.#targets;

    const stagger = hasTimer(plan) ? plan.period / 7 : 1;
    for (const slot of plan.skews.keys()) stage.at(stage.now + slot * stagger, () => fleet.start(slot));
    for (const fault of plan.faults) stage.at(fault.at, () => strike(this.#targets, fault));
    operator.planStatusReads();
    operator.planFollowUps();
    operator.monitor();

    stage.busyUntil = Math.max(stormEndOf(plan), ...plan.faults.map(({ at }) => at));
    const calmFrom = (): number => stage.busyUntil + longestTtlOf(plan.options) + RECOVERY_MS;
    await stage.runUntil(calmFrom);

    const calm = { from: calmFrom(), to: calmFrom() + this.#calmMs() };
    stage.history.calm = calm;
    await stage.runUntil(() => calm.to);
    return checkInvariants(plan, stage.history);
  }

  /** The length of the final, fault-free phase: enough for two ticks on every replica's clock. */
  #calmMs(): number {
    const { plan } = this;
    const period = Math.max(...this.#targets.fleet.replicas.map(({ life }) => life.period));
    const isSetBack = this.stage.history.setBackAt !== Infinity;

    const clocks = hasTimer(plan) ? 0 : 2 * maxSkewOf(plan);
    return 2.2 * period + clocks + 3_000 + (isSetBack ? period + 2 * toleranceOf(plan.options) : 0);
  }

  #springTraps({ life }: Write): void {
    const { plan, stage } = this;
    const slot = this.#targets.fleet.slotOf(life);
    if (slot === -1 || stage.now > stormEndOf(plan)) return;

    for (const trap of plan.traps) {
      if (trap.write === stage.history.writes.length - 1)
        stage.at(stage.now, () => strike(this.#targets, { ...trap, slot }));
    }
  }
}
