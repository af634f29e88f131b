import type { JobOutcome, ManualCall, Skip, Tick } from '../../jobs/core/rules/job.js';
import { findMarker, runWithMarker, type Scope, type ScopeMarker } from '../../locks/engine/scope/async-scope.js';

/** Why the module itself calls a job method: to catch up on a missed tick, or for `runNow()`. */
export type Occasion =
  | { readonly tick: Tick; readonly manual?: undefined }
  | { readonly manual: ManualCall; readonly tick?: undefined };

/**
 * Tells `@OnOneReplica()` that this library is calling the job method, to catch up on a missed tick or for `runNow()`.
 *
 * The object is passed through the async context, because the call first goes through any outer decorators, which may
 * be async.
 */
export class ModuleCall implements ScopeMarker {
  readonly lock = undefined;
  readonly manual: ManualCall | undefined;
  scope: Scope | undefined;
  isOver = false;
  /** True once the job's own code has been reached. `DecoratedJob` sets this just before it calls that code. */
  hasRunStarted = false;
  /** Why a manual call did not run the job. Set by `DecoratedJob`. */
  skip: Skip | undefined;
  #tick: Tick | undefined;

  /** @param name - the name of the job. */
  constructor(
    readonly name: string,
    { tick, manual }: Occasion,
  ) {
    this.#tick = tick;
    this.manual = manual;
  }

  /** Returns the unfinished `ModuleCall` for this job from the current async context, if there is one. */
  static of(name: string): ModuleCall | undefined {
    return findMarker(
      (marker): marker is ModuleCall => marker instanceof ModuleCall && marker.name === name && !marker.isOver,
    );
  }

  /** Returns the tick, but only once. If an outer decorator retries the method, the retry is a manual call. */
  takeTick(): Tick | undefined {
    const tick = this.#tick;
    this.#tick = undefined;
    return tick;
  }

  async make(callMethod: () => unknown): Promise<JobOutcome<unknown>> {
    try {
      const result = await runWithMarker(this, callMethod);
      return this.skip ?? { ran: true, result };
    } finally {
      this.isOver = true;
    }
  }
}
