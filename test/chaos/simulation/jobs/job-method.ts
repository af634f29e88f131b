import type { RunningJob } from '../../../../lib/api/interfaces/job.interface.js';
import type { Lock } from '../../../../lib/api/interfaces/lock.interface.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { Run } from './history.js';
import { FIRST_TICK, QUICK, stormEndOf, type Work } from './plan.js';
import { JobFailure, type Replica } from './replica.js';
import type { Stage } from './stage.js';

/** The job's method, shared by all replicas. It behaves as the plan says, and adds each run to the history. */
export class JobMethod {
  readonly #running = new Map<Run, { readonly lock: Lock; readonly replica: Replica }>();

  /** @param kill - ends the process of a replica, which starts again after `ms`. */
  constructor(
    private readonly stage: Stage,
    private readonly kill: (replica: Replica, ms: number) => void,
  ) {}

  /** @param remove - removes an added job from this replica for `ms`. Returns whether the replica had the job. */
  async run(replica: Replica, lock: Lock, running: RunningJob, remove?: (ms: number) => boolean): Promise<void> {
    const { stage } = this;
    const work = this.#nextWork();
    const run = this.#startRun(replica, lock, running);
    if (work !== QUICK) stage.staysBusyFor(work.ms);

    const { removal } = work;
    const removeAt = (moment: 'the start' | 'the end'): void => {
      if (removal?.at === moment && remove?.(removal.ms) === true) run.removedJobAt = stage.now;
    };
    removeAt('the start');

    const stopped = new Promise<void>((resolve) => {
      const onLost = (): void => {
        if (run.end !== undefined) return;
        run.lost ??= { at: stage.now, reason: (lock.signal.reason as { reason: string }).reason };
        stage.log?.(replica.life.name, `LOSES its lock: ${run.lost.reason}`);
        if (work.obeysSignal) resolve();
      };
      if (lock.signal.aborted) onLost();
      else lock.signal.addEventListener('abort', onLost);
    });
    if (work.ends === 'blocks') replica.freeze(work.ms);
    if (work.ends === 'crashes') stage.time.setTimer(work.ms / 2, () => this.kill(replica, 2 * work.ms));
    await Promise.race([replica.process.sleep(work.ms), stopped]);

    removeAt('the end');
    if (removal?.at === 'the next turn') replica.clock.setTimer(0, () => remove?.(removal.ms), 'process');

    // Reading `isHeld` makes a process that was frozen notice that its lease has expired.
    void lock.isHeld;
    run.to = stage.now;
    run.end = work.ends === 'throws' ? 'failed' : 'succeeded';
    run.hasEndedInShutdown = replica.life.to !== Infinity;
    this.#running.delete(run);
    stage.log?.(replica.life.name, `RUN ${run.due ?? '(manual)'} has ${run.end}`);
    if (run.end === 'failed') throw new JobFailure();
  }

  onDeath(dead: Replica): void {
    for (const [run, { replica }] of this.#running) {
      if (replica !== dead) continue;
      run.to = this.stage.now;
      run.lost ??= { at: run.to, reason: 'death' };
      this.#running.delete(run);
    }
  }

  #nextWork(): Work {
    const { plan, history, now } = this.stage;
    const stormLeft = stormEndOf(plan) - now;

    const work = (stormLeft > 0 ? plan.works[history.runs.length] : undefined) ?? QUICK;
    return work.ends === 'hangs' ? { ...work, ms: stormLeft } : work;
  }

  #startRun(replica: Replica, lock: Lock, running: RunningJob): Run {
    const { plan, history, now, log } = this.stage;
    const { life } = replica;

    const { owner } = lock as LockHandle;
    const hasMajority = history.writes.some(
      ({ run, servers }) => run?.owner === owner && servers.size > plan.servers / 2,
    );
    const start = hasMajority ? history.starts.findLast(({ run }) => run.owner === owner) : undefined;

    const info = { due: running.due.getTime() - FIRST_TICK, attempt: running.attempt };
    const due = running.trigger === 'hand' ? undefined : info.due;

    const holders = [...this.#running].filter(([, other]) => other.replica.process.isCaughtUp && other.lock.isHeld);
    const rivals = holders.map(([other]) => other);
    const clicks = history.clicks.filter((click) => click.life === life && click.to === Infinity);
    const isRunAgain = due === undefined && clicks.some((click) => click.due === info.due);
    const run: Run = { life, due, from: now, to: Infinity, start, isRunAgain, hadLock: lock.isHeld, info, rivals };

    history.runs.push(run);
    this.#running.set(run, { lock, replica });
    log?.(life.name, `RUN ${due ?? '(manual)'} starts`);
    return run;
  }
}
