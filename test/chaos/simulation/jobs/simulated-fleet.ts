import { AddedJobOwner } from './added-job-owner.js';
import type { Life } from './history.js';
import { JobMethod } from './job-method.js';
import { addIdleJobs, JobScheduler } from './job-scheduler.js';
import type { JobServers } from './job-servers.js';
import { SHUTDOWN_GRACE_MS } from './plan.js';
import { Replica } from './replica.js';
import type { Stage } from './stage.js';

interface Member {
  readonly replica: Replica;
  scheduler?: JobScheduler | AddedJobOwner;
}

/** The app's replicas. Each *slot* runs one process at a time, and restarts it until the slot is scaled down. */
export class SimulatedFleet {
  readonly #slots: (Member | undefined)[] = [];
  readonly #scaledDown = new Set<number>();
  readonly #method: JobMethod;

  constructor(
    private readonly stage: Stage,
    private readonly servers: JobServers,
  ) {
    this.#method = new JobMethod(stage, (replica, ms) => this.kill(replica, ms));
  }

  get replicas(): Replica[] {
    return this.#slots.flatMap((member) => member?.replica ?? []);
  }

  replicaIn(slot: number): Replica | undefined {
    return this.#slots[slot]?.replica;
  }

  /** Returns the slot of the process, or -1 if the process has ended or is the operator's. */
  slotOf(life: Life): number {
    return this.#slots.findIndex((member) => member?.replica.life === life);
  }

  start(slot: number): void {
    const { stage } = this;
    const { skews } = stage.plan;
    if (this.#scaledDown.has(slot)) return;

    const name = `r${slot}.${stage.history.lives.length}`;
    const replica = new Replica(stage, this.servers, { name, skew: skews[slot % skews.length] ?? 0 });
    const member: Member = { replica };

    this.#slots[slot] = member;
    stage.history.lives.push(replica.life);
    stage.log?.(name, `STARTS with period ${replica.life.period}`);

    replica.process.post('user', () => {
      addIdleJobs(replica, stage.plan.idleJobs);

      const Scheduler = stage.plan.isAdded ? AddedJobOwner : JobScheduler;
      member.scheduler = new Scheduler(stage, replica, this.#method);
      member.scheduler.start();
    });
  }

  callManually(slot: number): void {
    const member = this.#slots[slot];
    member?.replica.process.post('user', () => member.scheduler?.callManually());
  }

  runAgain(slot: number, due: number): void {
    const replica = this.replicaIn(slot);
    replica?.process.post('user', () => void replica.runAgain(due));
  }

  removeJob(slot: number, ms: number, keepsRecord = false): void {
    const { replica, scheduler } = this.#slots[slot] ?? {};
    if (scheduler instanceof AddedJobOwner) replica?.process.post('user', () => scheduler.remove(ms, keepsRecord));
  }

  shutDown(replica: Replica, restartsIn: number): void {
    replica.process.post('user', () => {
      if (replica.life.to !== Infinity) return;

      this.stage.staysBusyFor(SHUTDOWN_GRACE_MS);
      void replica.shutDown().then(() => this.kill(replica, restartsIn));
    });
  }

  /** Stops the slot's replica for good, unless it is the last one: shrink.ts may have dropped its replacement. */
  scaleDown(slot: number): void {
    const isLast = [...this.#slots.keys()].every((other) => other === slot || !this.#isInUse(other));
    if (isLast) return;

    const replica = this.replicaIn(slot);
    this.#scaledDown.add(slot);
    if (replica !== undefined) this.shutDown(replica, 0);
  }

  kill(replica: Replica, restartsIn: number): void {
    const { stage } = this;
    const slot = this.slotOf(replica.life);
    if (slot === -1) return;

    stage.log?.(replica.life.name, 'ENDS');
    replica.die();
    this.#method.onDeath(replica);

    this.#slots[slot] = undefined;
    stage.staysBusyFor(restartsIn);
    stage.time.setTimer(restartsIn, () => this.start(slot));
  }

  #isInUse(slot: number): boolean {
    return slot in this.#slots && !this.#scaledDown.has(slot);
  }
}
