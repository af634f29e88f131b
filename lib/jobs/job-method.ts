import { LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import { RedisLockOptionsError } from '../errors/redis-lock-options.error.js';
import type { OnOneReplicaOptions } from '../interfaces/job-options.interface.js';
import type { LockOptions } from '../interfaces/lock-options.interface.js';
import type { Lock } from '../interfaces/lock.interface.js';
import type { RedisLockService } from '../redis-lock.service.js';
import { lossOf, applyFailurePolicy, optionsOf } from '../with-lock/acquire-for-call.js';
import { callContext } from '../with-lock/key/key-context.js';
import type { PlainCall, PlainCaller } from '../with-lock/locked-method.js';
import { awaitable, callLocked, serviceOf } from '../with-lock/plain/plain-call.js';
import { scheduleOf } from '../nest/schedule-metadata.js';
import type { Skip } from './job-reporter.js';
import { JobRunner } from './job-runner.js';
import type { Job, Tick } from './job.js';
import type { TickSource } from './schedules/tick-source.js';

/** The schedules of a method in one app. A method has several if subclasses override it with their own. */
export interface MethodSchedules {
  /** By the options of the scheduler's decorator. */
  readonly sources: Map<object, TickSource>;
  /** A missed tick for which the module itself is calling the method. */
  owed: Tick | undefined;
}

/** One `@OnOneReplica()` on one method. It turns each call of the method into a tick, or into a call by hand. */
export class JobMethod implements PlainCaller {
  /** The class may be part of several apps. */
  readonly #schedules = new WeakMap<RedisLockService, MethodSchedules>();

  constructor(
    readonly name: string,
    private readonly options: OnOneReplicaOptions,
    /** The method with all of its decorators. */
    private readonly decorated: () => object,
  ) {}

  schedulesIn(service: RedisLockService): MethodSchedules {
    const schedules = this.#schedules.get(service) ?? { sources: new Map(), owed: undefined };
    this.#schedules.set(service, schedules);
    return schedules;
  }

  jobIn(service: RedisLockService, lockOptions: LockOptions): Job {
    const [source] = this.schedulesIn(service).sources.values();
    const { catchUp, onInterrupted, minHold = source?.minHold } = this.options;

    return service.jobs.define(this.name, { ...lockOptions, catchUp, onInterrupted, minHold } as LockOptions);
  }

  async call(call: PlainCall): Promise<unknown> {
    const { method, args } = call;
    const service = serviceOf(call);
    if (!(service.jobs instanceof JobRunner) || service.isPassThrough) return callLocked(call);

    // The tick is taken at once, because the fake timers of a test may fire the next one before any promise settles.
    // But a job can also fire before the scheduler has registered it, so the search is repeated a microtask later.
    let tick = this.#takeTick(service);
    await Promise.resolve();
    tick ??= this.#takeTick(service);

    const { sources } = this.schedulesIn(service);
    if (sources.size === 0 && scheduleOf(this.decorated()) === undefined) throw noSchedule(method.target, this.name);

    let held: Lock | undefined;
    const body = async (lock: Lock): Promise<unknown> => {
      held = lock;
      let outcome: 'succeeded' | 'failed' = 'failed';
      try {
        const result = await awaitable(method, call.body(lock));
        outcome = 'succeeded';
        return result;
      } finally {
        for (const source of sources.values()) source.onRunEnded?.(tick, outcome);
      }
    };

    const job = this.jobIn(service, optionsOf(method, callContext(method.target, args)));
    const outcome = await service.jobs.run(job, tick, body);
    if (!outcome.ran) return this.#applyPolicy(call, service, tick, outcome);

    const loss = held === undefined ? undefined : lossOf(method, held);
    if (loss !== undefined) throw loss;
    return outcome.result;
  }

  #takeTick(service: RedisLockService): Tick | undefined {
    const schedules = this.schedulesIn(service);
    const { owed } = schedules;
    schedules.owed = undefined;
    if (owed !== undefined) return owed;

    const caller = service.jobs.isHeldByCaller(this.name) ? 'holds the lock' : 'holds nothing';
    for (const source of schedules.sources.values()) {
      const tick = source.takeTick(caller);
      if (tick !== undefined) return tick;
    }
    return undefined;
  }

  /** Does what `onBusy` and `onBackendError` say. The skip has been logged already. */
  async #applyPolicy(call: PlainCall, service: RedisLockService, tick: Tick | undefined, skip: Skip): Promise<unknown> {
    const { method, args } = call;
    if (skip.reason === 'late' || skip.reason === 'clock') return undefined;

    // Nobody waits for the result of a tick, and the scheduler would log the same error again and again.
    const { onBackendError = tick === undefined ? 'throw' : 'skip' } = this.options;
    const policy = { ...method.policy, onBackendError };
    const error = skip.error ?? new LockNotAcquiredError({ key: this.name, waitedMs: 0, retryAfterMs: undefined });

    const context = callContext(method.target, args);
    const state = { ...method.state, isInOutage: true };
    const failedCall = { method: { ...method, policy, state }, service, context, key: this.name };
    const decision = await applyFailurePolicy(failedCall, error);
    return 'fallback' in decision ? decision.fallback : awaitable(method, call.body(undefined));
  }
}

export function noSchedule(target: string, name: string): RedisLockOptionsError {
  const message =
    `@OnOneReplica() on ${target} needs @Cron(), @Interval() or @Timeout() above it. ` +
    `For another scheduler, call locks.runOnce('${name}', { due }, fn). ` +
    'A queue such as BullMQ gives each job to one worker already.';
  return new RedisLockOptionsError({ option: '@OnOneReplica()', message });
}
