import type { LockBackendError } from '../../errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../errors/lock-not-acquired.error.js';
import { RedisLockOptionsError } from '../../errors/redis-lock-options.error.js';
import type { OnOneReplicaOptions } from '../../interfaces/job-options.interface.js';
import type { Lock } from '../../interfaces/lock.interface.js';
import { scheduleOf } from '../../nest/schedule-metadata.js';
import type { RedisLockService } from '../../redis-lock.service.js';
import { applyOnBusy, lossOf, optionsOf, runUnprotected, skipCall } from '../../with-lock/acquire-for-call.js';
import type { CallDecision, FailedCall } from '../../with-lock/acquire-for-call.js';
import { callContext } from '../../with-lock/key/key-context.js';
import type { LockedMethod, PlainCall } from '../../with-lock/locked-method.js';
import { awaitable, callLocked, serviceOf } from '../../with-lock/plain/plain-call.js';
import { AppJobs } from '../app-jobs.js';
import type { Job, Skip, Tick } from '../core/job.js';
import type { CheckedJobOptions } from '../job-options.js';
import type { TickSource } from '../schedules/tick-source.js';

/** What a method has in one app. Its class may be part of several. */
interface InApp {
  /** By the options of the scheduler's decorator. There are several if subclasses override the method with their own. */
  readonly sources: Map<object, TickSource>;
  /** A missed tick for which the module itself is calling the method. */
  owed: Tick | undefined;
}

const jobsByMethod = new WeakMap<LockedMethod, DecoratedJob>();

/** One `@OnOneReplica()` on one method. It turns each call of the method into a tick, or into a call by hand. */
export class DecoratedJob {
  readonly #inApps = new WeakMap<RedisLockService, InApp>();

  constructor(
    readonly name: string,
    private readonly options: OnOneReplicaOptions,
    private readonly method: LockedMethod,
    private readonly prototype: object,
  ) {
    jobsByMethod.set(method, this);
  }

  /** `undefined` if the decorator is `@WithLock()`. */
  static of(method: LockedMethod): DecoratedJob | undefined {
    return jobsByMethod.get(method);
  }

  sourcesIn(service: RedisLockService): Map<object, TickSource> {
    return this.#inApp(service).sources;
  }

  /** @param metadata - the option may be a function, which needs a call of the method. */
  jobIn(service: RedisLockService, metadata?: string): Job {
    const [source] = this.sourcesIn(service).values();
    const { minHold = source?.minHold } = this.options;
    const { target, release } = this.method.lockOptions;

    return service.jobs.define(this.name, { ...this.options, minHold, metadata, target, release } as CheckedJobOptions);
  }

  /** Lets the call that `callMethod` makes count as this tick. */
  async callFor(service: RedisLockService, tick: Tick, callMethod: () => unknown): Promise<void> {
    const inApp = this.#inApp(service);
    inApp.owed = tick;
    try {
      await callMethod();
    } finally {
      inApp.owed = undefined;
    }
  }

  async call(call: PlainCall): Promise<unknown> {
    const { method, args } = call;
    const service = serviceOf(call);
    // The service may be a mock, which `callLocked()` explains.
    if (!(service.jobs instanceof AppJobs) || service.isPassThrough) return callLocked(call);

    // The tick is taken at once, because the fake timers of a test may fire the next one before any promise settles.
    // But a job can also fire before the scheduler has registered it, so the search is repeated a microtask later.
    let tick = this.#takeTick(service);
    await Promise.resolve();
    tick ??= this.#takeTick(service);
    this.#assertScheduled(service);

    const context = callContext(method.target, args);
    const job = this.jobIn(service, optionsOf(method, context).metadata);
    const outcome = await service.jobs.runner.run(job, tick, async (lock) => {
      return { lock, result: await this.#callMethod(call, service, lock, tick) };
    });

    if (outcome.ran) {
      const loss = lossOf(method, outcome.result.lock);
      if (loss !== undefined) throw loss;
      return outcome.result.result;
    }

    const decision = await this.#applyPolicy({ method, service, context, key: this.name }, tick, outcome);
    return 'fallback' in decision ? decision.fallback : awaitable(method, call.body(undefined));
  }

  #inApp(service: RedisLockService): InApp {
    const inApp = this.#inApps.get(service) ?? { sources: new Map(), owed: undefined };
    this.#inApps.set(service, inApp);
    return inApp;
  }

  #takeTick(service: RedisLockService): Tick | undefined {
    const inApp = this.#inApp(service);
    const { owed } = inApp;
    inApp.owed = undefined;
    if (owed !== undefined) return owed;

    const caller = service.jobs.runner.isHeldByCaller(this.name) ? 'holds the lock' : 'holds nothing';
    for (const source of inApp.sources.values()) {
      const tick = source.takeTick(caller);
      if (tick !== undefined) return tick;
    }
    return undefined;
  }

  /** The check at the start of the app misses classes that are loaded lazily, or are not providers. */
  #assertScheduled(service: RedisLockService): void {
    const { propertyKey, target } = this.method;
    const withAllDecorators = Reflect.get(this.prototype, propertyKey) as object;

    const hasSchedule = this.sourcesIn(service).size > 0 || scheduleOf(withAllDecorators) !== undefined;
    if (!hasSchedule) throw noSchedule(target, this.name);
  }

  async #callMethod(call: PlainCall, service: RedisLockService, lock: Lock, tick: Tick | undefined): Promise<unknown> {
    let outcome: 'succeeded' | 'failed' = 'failed';
    try {
      const result = await awaitable(call.method, call.body(lock));
      outcome = 'succeeded';
      return result;
    } finally {
      for (const source of this.sourcesIn(service).values()) source.onRunEnded?.(tick, outcome);
    }
  }

  /** Does what `onBusy` and `onBackendError` say. The runner has logged the skip already. */
  #applyPolicy(
    call: FailedCall,
    tick: Tick | undefined,
    { reason, error }: Skip,
  ): CallDecision | Promise<CallDecision> {
    // Nobody waits for the result of a tick, and the scheduler would log the same error again and again.
    const { onBusy = 'skip', onBackendError = tick === undefined ? 'throw' : 'skip' } = this.options;

    switch (reason) {
      case 'late':
      case 'clock':
        return { fallback: undefined };
      case 'backend':
        if (onBackendError === 'throw') throw error as LockBackendError;
        return onBackendError === 'run' ? runUnprotected(call, error as LockBackendError) : skipCall(call, 'backend');
      case 'closed':
        if (onBusy === 'skip') return skipCall(call, 'closed');
        throw error as Error;
      case 'overlap':
        if (error instanceof LockNotAcquiredError) return applyOnBusy(call, error);
        throw error as Error;
      case 'elsewhere':
        if (onBusy === 'skip') return skipCall(call, 'busy');
        // `onBusy` is documented to get an error, although this call has not waited for a lock.
        return applyOnBusy(call, new LockNotAcquiredError({ key: this.name, waitedMs: 0, retryAfterMs: undefined }));
    }
  }
}

export function noSchedule(target: string, name: string): RedisLockOptionsError {
  const message =
    `@OnOneReplica() on ${target} needs @Cron(), @Interval() or @Timeout() above it. ` +
    `For another scheduler, call locks.runOnce('${name}', { due }, fn). ` +
    'A queue such as BullMQ gives each job to one worker already.';
  return new RedisLockOptionsError({ option: '@OnOneReplica()', message });
}
