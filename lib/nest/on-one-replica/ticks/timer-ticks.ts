import { ONE_TIMEOUT, type KnownSchedule, type Tick } from '../../../jobs/core/rules/job.js';
import { nativeClock, type Timer } from '../../../util/time/clock.js';
import type { SchedulerRegistry } from '../../framework/reflection/schedule-metadata.js';
import type { Caller, TickSource } from './tick-source.js';

/**
 * An `@Interval()` job counts as due once this fraction of its delay has passed.
 *
 * For example, with a 10 s interval, the replica that runs the job blocks further ticks for 9 s. That ends just before
 * its own timer fires again, and other replicas rarely fire in the remaining second. So all replicas together run the
 * job about once every 10 s.
 */
const DUE_AFTER = 0.9;

/**
 * How long before or after its timer a call may come, and still count as the tick of a `@Timeout()`. The margin is
 * needed because decorators above `@OnOneReplica()` may delay the call.
 */
const NEAR_TIMER_MS = 1_000;

/**
 * The ticks of an `@Interval()` method. There is no way to tell whether a call came from `setInterval()`, so every call
 * is treated as a tick. Two kinds are treated as manual instead: calls that already hold the job lock, and retries of a
 * failed run within the same period.
 */
export class IntervalTicks implements TickSource, KnownSchedule {
  readonly kind = 'timer';
  readonly minHold: number;
  /** Set when a run fails. Until this `performance.now()` time, calls count as retries instead of new ticks. */
  #retriesUntil = -Infinity;
  #firedAt = performance.now();

  constructor(
    private readonly registries: readonly SchedulerRegistry[],
    private readonly period: number,
    private readonly name?: string,
  ) {
    this.minHold = Math.floor(period * DUE_AFTER);
  }

  takeTick(caller: Caller): Tick | undefined {
    if (caller === 'holds the lock' || performance.now() < this.#retriesUntil) return undefined;

    const now = Date.now();
    this.#firedAt = performance.now();
    return { due: now, calledAt: now, schedule: this };
  }

  onRunEnded(tick: Tick | undefined, outcome: 'succeeded' | 'failed'): void {
    if (outcome === 'succeeded') this.#retriesUntil = -Infinity;
    else if (tick !== undefined) this.#retriesUntil = performance.now() + (tick.calledAt + this.minHold - Date.now());
  }

  tryAttach(): boolean {
    this.#firedAt = performance.now();
    return this.registries.some((registry) => registry.getIntervals().length > 0);
  }

  /**
   * Returns this schedule, or `undefined` if the interval seems to be stopped. The registry alone cannot tell: it lists
   * an unnamed interval under a random name, and does not notice `clearInterval()`. So an interval that has not fired
   * for over a period is also treated as stopped.
   */
  activeSchedule(): this | undefined {
    // Performance: this runs for every interval job, so avoid `flatMap()`, which would copy every interval's name.
    const isRegistered = this.registries.some((registry) => {
      const running = registry.getIntervals();
      return this.name === undefined ? running.length > 0 : running.includes(this.name);
    });
    const hasFiredInTime = performance.now() - this.#firedAt <= this.period;
    return isRegistered && hasFiredInTime ? this : undefined;
  }

  nextAfter(time: number): number {
    return time + this.period;
  }

  lastBetween(from: number, to: number): number | undefined {
    return to < from ? undefined : to - ((to - from) % this.period);
  }
}

/**
 * The single tick of a `@Timeout()` method. Several timers may call the method, for example if the app has two
 * schedulers. So every call that could come from a timer is treated as the tick, and Redis lets only one of them run.
 *
 * Three kinds of call are treated as manual instead: calls that already hold the job lock, calls that an earlier run
 * has scheduled, and retries of a failed run.
 */
export class TimeoutTicks implements TickSource {
  readonly #since = { wallClock: Date.now(), monotonic: performance.now() };
  /** When `takeTick()` first returned the tick, in milliseconds since this object was created. */
  #takenAt = Infinity;
  #haveTimersFired = false;
  #hasFailed = false;
  #cutOff: Timer;

  /** Must run before the scheduler starts its timer, because the delay is measured from construction. */
  constructor(
    private readonly registries: readonly SchedulerRegistry[],
    private readonly delay: number,
  ) {}

  takeTick(caller: Caller): Tick | undefined {
    if (caller !== 'holds nothing' || this.#hasFailed) return undefined;

    // Use whichever clock has advanced more. The wall clock may have been set back, and a test's fake timers may not
    // advance the monotonic clock.
    const now = Date.now();
    const elapsed = Math.max(now - this.#since.wallClock, performance.now() - this.#since.monotonic);
    const isTooEarly = elapsed + 1 < Math.max(this.delay * DUE_AFTER, this.delay - NEAR_TIMER_MS);
    // Another decorator on the method may delay the timer's call for any length of time. So the first call is never too
    // late to be the tick. Only a call that comes well after the first one is.
    const isTooLate = this.#haveTimersFired && elapsed > this.#takenAt + NEAR_TIMER_MS;
    if (isTooEarly || isTooLate) return undefined;

    this.#takenAt = Math.min(this.#takenAt, elapsed);
    return { due: now, calledAt: now, schedule: ONE_TIMEOUT };
  }

  onRunEnded(tick: Tick | undefined, outcome: 'succeeded' | 'failed'): void {
    if (outcome === 'succeeded' || tick !== undefined) this.#hasFailed = outcome === 'failed';
  }

  tryAttach(): boolean {
    // The scheduler has started its timers by now. So this timer fires after them, even if the event loop stalls.
    this.#cutOff = nativeClock.setTimer(this.delay + NEAR_TIMER_MS, () => (this.#haveTimersFired = true), 'background');
    return this.registries.some((registry) => registry.getTimeouts().length > 0);
  }

  detach(): void {
    nativeClock.clearTimer(this.#cutOff);
  }

  /** A timeout has no schedule to watch. It fires once after each startup, so downtime cannot make it miss a tick. */
  activeSchedule(): undefined {
    return undefined;
  }
}
