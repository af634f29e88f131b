import { AsyncResource } from 'node:async_hooks';
import { LockBackendError } from '../../../api/errors/lock-backend.error.js';
import type { Timer } from '../../../util/time/clock.js';
import { WaitGroup } from '../../../util/wait-group.js';
import type { Job, Tick } from '../rules/job.js';
import type { JobContext } from '../state/context.js';
import { PollQueue } from './poll-queue.js';
import { SharedRetry } from './shared-retry.js';
import { WatchedJob, type CheckResult, type ScheduledHere } from './watched-job.js';

/** The delay before a job's record is first polled. Operators see a tick as overdue after 5 s, so this is shorter. */
const FIRST_POLL_MS = 4_000;

/** Polls of a job's record back off to this interval. It is long because some Redis providers bill per command. */
export const MAX_POLL_INTERVAL_MS = 300_000;

/** The timing options for watching a job, in milliseconds. */
export interface WatchTimes {
  /** How long this replica waits after it starts watching a job before it catches up on or reports missed ticks. */
  readonly catchUpDelay: number;
  /** The longest time between a check of a job and its next poll. */
  readonly maxPollInterval: number;
}

/** Stops watching a job. Abort the job's signal first. Resolves once no check can write the job's record any more. */
export type Unwatch = () => Promise<void>;

/**
 * The state of one job in `JobWatcher`:
 *
 * - `resting`: there is nothing to check, for example because the job is stopped. Checks resume after the job's next
 *   scheduled call, or after a reconnect. No timer is set, so a test that runs all its fake timers does not loop
 *   forever.
 * - `waiting`: idle until the next scheduled check or the next poll.
 * - `checking`: a check is in progress.
 * - `outdated`: something changed during the check in progress, so another check will follow.
 * - `failed`: Redis was unavailable. The job waits until any job's retry succeeds, or until its own next poll.
 * - `removed`: the job is no longer watched.
 */
type State = 'resting' | 'waiting' | 'checking' | 'outdated' | 'failed' | 'removed';

interface Slot {
  readonly job: WatchedJob;
  readonly times: WatchTimes;
  /** The async context in which the job was added. Checks run in it, so their events and catch-up runs inherit it. */
  readonly scope: AsyncResource;
  readonly work: WaitGroup;
  state: State;
  timer: Timer;
  /** The time of the job's next scheduled check, in milliseconds since 1970. Polls may check it earlier. */
  until: number;
  /**
   * The time at which the job was added or last had a problem. The longer ago that is, the less often the job is
   * polled. A problem means that checks began to fail, or that a check had to replace an overdue next fire time.
   */
  quietSince: number;
  /** Whether a poll has written the record since the last reconnect. */
  isRepaired: boolean;
}

/**
 * Schedules the checks that keep the next fire time in each job's record correct. Operators rely on that time to tell
 * whether a job is overdue. But Redis may lose it. Or the replica that wrote it may be gone, while the others have a
 * different schedule, or timers that fire at other times.
 *
 * `WatchedJob` performs a check, and this class decides when:
 *
 * 1. **On schedule:** at startup, and shortly after the next fire time. These checks are not rate-limited.
 * 2. **As a poll,** because Redis does not announce changes to the record. A poll is due after a reconnect, and at
 *    intervals that double while nothing goes wrong. `PollQueue` limits their rate.
 * 3. **As a retry.** While Redis is unavailable, all jobs share one retry loop, `SharedRetry`. Failed checks are not
 *    logged, because the jobs' ticks already report the outage.
 */
export class JobWatcher {
  /** The watched jobs by name. Each value is a list, because several methods may use the same job name. */
  readonly #byName = new Map<string, readonly Slot[]>();
  readonly #polls: PollQueue<Slot>;
  /**
   * A separate queue for polling `resting` jobs after a reconnect. An app may keep thousands of one-off jobs whose date
   * has passed, and their reads must not delay the polls of active jobs.
   */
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
      // `removeJob()` aborts a job's calls. Ignore the tick of an aborted call, because the job that is watched under
      // this name may be a new one by now.
      if (lock.signal?.aborted !== true) slot.job.noteCall(tick);

      if (!waitsForRules(slot)) this.#wake(slot);
    }
  }

  /** Rechecks the jobs after a reconnect, because Redis may have lost its data or failed over to another server. */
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

  /** Sets the job's state, and cancels its pending timer, poll and retry. */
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

  /** Checks the job once, and schedules the next check according to the result. Never rejects. */
  async #check(slot: Slot): Promise<CheckResult | 'failed' | undefined> {
    const { job, scope, work } = slot;
    const hasFailedBefore = slot.state === 'failed';
    const checkAfter = (rest: Promise<void>): void => void work.track(rest).then(() => this.#wake(slot));

    // Only Redis failures are retried. Any other error comes from calculating the schedule. It is ignored, because the
    // scheduler reports it too.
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

  /**
   * Queues the job's poll, which the rate limit may delay. A check that is scheduled for `slot.until` must still happen
   * on time, so it gets its own timer.
   */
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
   * Polls one job. If its record needed a repair, the next batch of polls bypasses the rate limit, because data loss or
   * a rollback in Redis rarely hits only one job.
   */
  async #poll(slot: Slot): Promise<void> {
    const result = await this.#check(slot);
    if (result === 'failed' || result?.written === undefined || slot.isRepaired) return;

    // Each job may trigger an extra batch of polls only once between reconnects. If Redis is out of memory, each repair
    // may evict another job's record, and the polls would never slow down.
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

/** True if the job is waiting, and its last check asked for another one at a specific time. */
function waitsForRules({ state, until }: Slot): boolean {
  return state === 'waiting' && until < Infinity;
}
