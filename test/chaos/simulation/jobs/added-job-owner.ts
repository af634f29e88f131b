import { LockBackendError } from '../../../../lib/api/errors/lock-backend.error.js';
import type { JobMethod } from './job-method.js';
import { catchUpOf, FIRST_TICK, JOB } from './plan.js';
import type { Replica } from './replica.js';
import { SimulatedCronJob } from './simulated-cron-job.js';
import type { Stage } from './stage.js';

/** Simulates the app code that calls `addJob()`, `runNow()` and `removeJob()` on one replica. */
export class AddedJobOwner {
  #hasJob = false;

  constructor(
    private readonly stage: Stage,
    private readonly replica: Replica,
    private readonly method: JobMethod,
  ) {}

  start(): void {
    const { stage, replica, method } = this;
    const { clock, life, jobs } = replica;
    const { plan } = stage;
    const date = plan.date === undefined ? undefined : FIRST_TICK + plan.date;
    // An app only adds a reminder that can still be sent.
    const isOver = date !== undefined && clock.epoch() >= date + catchUpOf(plan);
    if (life.to !== Infinity || isOver) return;

    const onTick = (time: number): void => {
      stage.log?.(life.name, `CALL ${time - FIRST_TICK}`);
      stage.history.calls.push({ life, due: time - FIRST_TICK, at: stage.now });
    };
    const waitForCompletion = plan.waitsForCompletion;
    const cronJob = new SimulatedCronJob({ clock, period: life.period, date, waitForCompletion, onTick });

    const remove = (ms: number): boolean => {
      const hadJob = this.#hasJob;
      this.remove(ms, false);
      return hadJob;
    };
    jobs.addJob(JOB, cronJob, plan.options, (lock, run) => method.run(replica, lock, run, remove));
    this.#hasJob = true;
  }

  /** Calls `runNow()` with the due time of the nearest tick, which may still be in the future. */
  callManually(): void {
    const { clock, life, jobs } = this.replica;
    if (!this.#hasJob) return;

    const due = Math.round(clock.epoch() / life.period) * life.period;
    this.stage.log?.(life.name, `CALL (manual) for ${due - FIRST_TICK}`);
    jobs.runNow(JOB, { due: new Date(due) }).catch((error: unknown) => this.replica.onError(error));
  }

  /** Removes the job from this replica, and adds it again after `ms`. */
  remove(ms: number, keepsRecord: boolean): void {
    const { stage, replica } = this;
    if (!this.#hasJob) return;

    const removal = { from: stage.now, to: Infinity, keepsRecord };
    replica.life.removals.push(removal);
    stage.staysBusyFor(ms + Math.min(stage.plan.catchUpDelay, replica.life.period));
    stage.log?.(replica.life.name, keepsRecord ? 'REMOVES the job, and keeps its record' : 'REMOVES the job');

    this.#hasJob = false;
    replica.jobs.removeJob(JOB, { keepRecord: keepsRecord }).catch((error: unknown) => {
      if (!(error instanceof LockBackendError)) replica.onError(error);
    });

    const addAgain = (): void => {
      removal.to = stage.now;
      stage.log?.(replica.life.name, 'ADDS the job');
      this.start();
    };
    if (ms === 0) addAgain();
    else replica.clock.setTimer(ms, addAgain, 'process');
  }
}
