import { AsyncResource } from 'node:async_hooks';
import type { Timer } from '../../../engine/time/clock.js';
import { WaitGroup } from '../../../engine/util/wait-group.js';
import { LockBackendError } from '../../../errors/lock-backend.error.js';
import type { Job, Tick } from '../rules/job.js';
import type { JobContext } from '../state/context.js';
import { PollQueue } from './poll-queue.js';
import { SharedRetry } from './shared-retry.js';
import { WatchedJob, type CheckResult, type ScheduledHere } from './watched-job.js';

/** How long a job has been quiet at its first poll. That is less than the time after which a tick counts as overdue. */
const FIRST_POLL_MS = 4_000;

/** Some services bill each command. */
export const MAX_POLL_INTERVAL_MS = 300_000;

/** Both are in milliseconds. */
export interface WatchTimes {
  /** How long a job has to be here before this replica makes up for a tick or reports one. */
  readonly catchUpDelay: number;
  /** The longest time between a check of a job and its next poll. */
  readonly maxPollInterval: number;
}

/** Ends the watch of a job whose signal has aborted. Resolves when the watch can no longer write its record. */
export type Unwatch = () => Promise<void>;

/**
 * - `resting`: there is nothing to check until a call is settled, or until a reconnect. The job has no timer, so a test
 *   can run all of its fake timers.
 * - `waiting`: for the time that its rules have named, or for its poll.
 * - `checking`, and `outdated` if something has happened since that check began.
 * - `failed`: Redis did not work. The job waits for a retry that succeeds, or for its poll.
 */
type State = 'resting' | 'waiting' | 'checking' | 'outdated' | 'failed' | 'removed';

interface Slot {
  readonly job: WatchedJob;
  readonly times: WatchTimes;
  /** The async context in which the job was added. Its events and the ticks that are made up for belong there. */
  readonly scope: AsyncResource;
  readonly work: WaitGroup;
  state: State;
  timer: Timer;
  /** As in `CheckResult`. */
  until: number;
  /** When the job was added, began to fail, or last had to step in for a tick. */
  quietSince: number;
  /** Whether a poll has written the record since the last reconnect. */
  isRepaired: boolean;
}

/**
 * Keeps the *plans* of all jobs of a replica true. A plan is the record's next tick, by which an operator tells whether
 * the job is overdue. Redis may have lost it. Or the replica that has written it may be gone, and the others may have
 * another schedule, or timers that fire at other times. `WatchedJob` checks one job, and this class decides when:
 *
 * 1. **When its rules say so,** which is at the start and shortly after the planned tick. These checks never wait.
 * 2. **As a poll,** because nothing announces a change of the record. A poll is due after a reconnect, and after as
 *    long as the job has been quiet. `PollQueue` bounds their rate.
 * 3. **As a retry.** While Redis does not work, `SharedRetry` tries for all jobs. The ticks themselves report the outage.
 */
export class JobWatcher {
  /** Several methods may have one name. */
  readonly #byName = new Map<string, readonly Slot[]>();
  readonly #polls: PollQueue<Slot>;
  /** An app may keep thousands of jobs whose date has passed. Their reads must not hold up those of other jobs. */
  readonly #restingPolls: PollQueue<Slot>;
  readonly #retries: SharedRetry<Slot>;

  constructor(private readonly context: JobContext) {
    const { clock } = context;
    this.#polls = new PollQueue(clock, (slot) => this.#poll(slot));
    this.#restingPolls = new PollQueue(clock, (slot) => this.#poll(slot));
    this.#retries = new SharedRetry({
      clock,
      retry: (slot) => this.#retry(slot),
      resume: (slot) => (slot.until <= clock.epoch() ? void this.#check(slot) : this.#polls.admit(slot)),
    });
  }

  add(scheduled: ScheduledHere, times: WatchTimes): Unwatch {
    const { name } = scheduled.job;
    const slot: Slot = {
      job: new WatchedJob(this.context, scheduled, times.catchUpDelay),
      times,
      scope: new AsyncResource('nestjs-redis-lock:job'),
      work: new WaitGroup(),
      state: 'resting',
      timer: undefined,
      until: -Infinity,
      quietSince: this.context.clock.epoch(),
      isRepaired: false,
    };

    this.#byName.set(name, this.#slotsOf(name).concat(slot));
    this.context.recordKeeper.remember(name);
    void this.#check(slot);
    return () => this.#remove(name, slot);
  }

  hasNextTick(name: string): boolean {
    return this.#slotsOf(name).some(({ job }) => job.hasNextTick);
  }

  onCallSettled({ name, lock }: Job, tick: Tick): void {
    for (const slot of this.#slotsOf(name)) {
      // If the caller has given up, its job may have been removed, and this one added since.
      if (lock.signal?.aborted !== true) slot.job.noteCall(tick);

      if (!waitsForRules(slot)) this.#wake(slot);
    }
  }

  /** The server may have lost its data, or may be another one. */
  onReconnect(): void {
    this.#retries.resumeAll();
    for (const slot of this.#slots) {
      slot.isRepaired = false;
      slot.job.noteReconnect();
      if (slot.state === 'waiting') this.#polls.add(slot);
      if (slot.state === 'resting') this.#restingPolls.add(slot);
    }
  }

  close(): void {
    this.#retries.close();
    for (const slot of this.#slots) this.#moveTo('removed', slot);
    this.#byName.clear();
  }

  get #slots(): Slot[] {
    return [...this.#byName.values()].flat();
  }

  #slotsOf(name: string): readonly Slot[] {
    return this.#byName.get(name) ?? [];
  }

  #remove(name: string, slot: Slot): Promise<void> {
    const others = this.#slotsOf(name).filter((other) => other !== slot);
    if (others.length === 0) this.#byName.delete(name);
    else this.#byName.set(name, others);
    if (others.length === 0) this.context.recordKeeper.forget(name);

    this.#moveTo('removed', slot);
    return slot.work.wait();
  }

  /** Ends whatever the job has waited for. */
  #moveTo(state: State, slot: Slot): void {
    this.context.clock.clearTimer(slot.timer);
    this.#polls.delete(slot);
    this.#restingPolls.delete(slot);
    this.#retries.delete(slot);
    slot.timer = undefined;
    slot.state = state;
  }

  #wake(slot: Slot): void {
    if (slot.state === 'checking') slot.state = 'outdated';
    else if (slot.state !== 'outdated' && slot.state !== 'removed') void this.#check(slot);
  }

  /** Never rejects. */
  async #check(slot: Slot): Promise<CheckResult | 'failed' | undefined> {
    const { job, scope, work } = slot;
    const hasFailedBefore = slot.state === 'failed';
    const checkAfter = (rest: Promise<void>): void => void work.track(rest).then(() => this.#wake(slot));

    // Any other error comes from the schedule, and the scheduler reports it.
    this.#moveTo('checking', slot);
    const result = await work
      .track(scope.runInAsyncScope(() => job.check(checkAfter)))
      .catch((error: unknown) => (error instanceof LockBackendError ? ('failed' as const) : undefined));

    if (slot.state === 'removed') return result;
    if (result === 'failed') this.#retryLater(slot, hasFailedBefore);
    else if (slot.state === 'outdated') void this.#check(slot);
    else if (result === undefined) this.#moveTo('resting', slot);
    else this.#wait(slot, result);
    return result;
  }

  #wait(slot: Slot, { until, written }: CheckResult): void {
    if (written === 'a tick that has passed') slot.quietSince = this.context.clock.epoch();
    this.#moveTo('waiting', slot);
    slot.until = until;
    this.#setTimer(slot);
    this.#retries.resumeDue();
  }

  #setTimer(slot: Slot): void {
    const { clock } = this.context;
    const now = clock.epoch();

    const quietFor = Math.max(0, now - slot.quietSince);
    const pollIn = Math.min(Math.max(quietFor, FIRST_POLL_MS - quietFor), slot.times.maxPollInterval);
    if (waitsForRules(slot) && slot.until <= now + pollIn) this.#setTimerOfRules(slot);
    else slot.timer = clock.setTimer(pollIn, () => this.#onPollDue(slot), 'background');
  }

  /** The poll may have to wait for longer than the rules can. */
  #onPollDue(slot: Slot): void {
    if (waitsForRules(slot)) this.#setTimerOfRules(slot);
    this.#retries.markDue(slot);
    this.#polls.add(slot);
  }

  #setTimerOfRules(slot: Slot): void {
    const { clock } = this.context;
    slot.timer = clock.setTimer(Math.max(0, slot.until - clock.epoch()), () => void this.#check(slot), 'background');
  }

  /**
   * A loss of data or a rollback rarely hits only one job. So while polls find work, the next ones do not wait. Each job
   * counts once, because a full Redis may evict one record for each that is repaired.
   */
  async #poll(slot: Slot): Promise<void> {
    const result = await this.#check(slot);
    if (result === 'failed' || result?.written === undefined || slot.isRepaired) return;

    slot.isRepaired = true;
    this.#polls.serveBatch();
  }

  #retryLater(slot: Slot, hasFailedBefore: boolean): void {
    if (!hasFailedBefore) slot.quietSince = this.context.clock.epoch();
    this.#moveTo('failed', slot);
    this.#setTimer(slot);
    this.#retries.add(slot);
  }

  async #retry(slot: Slot): Promise<'works' | 'fails' | 'unknown'> {
    const result = await this.#check(slot);
    if (result === undefined) return 'unknown';
    return result === 'failed' ? 'fails' : 'works';
  }
}

function waitsForRules({ state, until }: Slot): boolean {
  return state === 'waiting' && until < Infinity;
}
