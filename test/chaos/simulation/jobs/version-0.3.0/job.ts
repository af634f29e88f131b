import type { AcquireOptions } from '../../../../../lib/engine/lock-engine.js';

/** A job, with checked options and all defaults. Times are in milliseconds. */
export interface Job {
  /** Also the key of its lock and of its record. */
  readonly name: string;
  /** The options of the lock that each run holds. */
  readonly lock: AcquireOptions;
  readonly catchUp: number;
  readonly repeatsInterrupted: boolean;
  /** Whether the decorator runs the job without its lock if Redis does not work. */
  readonly runsWithoutRedis: boolean;
  /** How long the key of a tick stays taken. */
  readonly minHold: number;
}

/** When a job is due. All times are milliseconds since 1970. */
export interface Schedule {
  /** The first tick after `time`, or `Infinity` if there is none. */
  nextAfter(time: number): number;
}

/** One moment at which a job is due. */
export interface Tick {
  /**
   * - `calendar`: all replicas agree on `due`, as with a cron pattern.
   * - `timer`: each replica counts from its own start, so `due` only identifies the tick of one replica.
   */
  readonly kind: 'calendar' | 'timer';
  readonly due: number;
  /** When the scheduler called the job. */
  readonly calledAt: number;
  readonly schedule: Schedule;
  /**
   * The tick for which the scheduler fired before this one. It skips the ticks in between if the process is blocked.
   */
  readonly previous?: number | undefined;
  /** Returns the last tick for which the scheduler has not called the job, because this call had not returned yet. */
  readonly takeWithheld?: (() => Tick | undefined) | undefined;
}

/** The schedule of a job that runs once, or whose scheduler is unknown. */
export const NO_FURTHER_TICKS: Schedule = { nextAfter: () => Infinity };
