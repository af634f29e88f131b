import type { LockBackendError } from '../../api/errors/lock-backend.error.js';
import { LockNotAcquiredError } from '../../api/errors/lock-not-acquired.error.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { OnOneReplicaOptions } from '../../api/interfaces/job-options.interface.js';
import type { RunningJob } from '../../api/interfaces/job.interface.js';
import type { LockOptions } from '../../api/interfaces/lock-options.interface.js';
import type { Lock } from '../../api/interfaces/lock.interface.js';
import type { Job, ManualCall, Skip, Tick } from '../../jobs/core/rules/job.js';
import type { RunInfo } from '../../jobs/core/state/active-runs.js';
import { withCronDefaults, type CheckedJobOptions } from '../../jobs/job-options.js';
import { isDueToStall } from '../../locks/engine/store/store-failure.js';
import { lockLog } from '../events/redis-lock.logger.js';
import { scheduleOf } from '../framework/reflection/schedule-metadata.js';
import type { RedisLockService } from '../service/redis-lock.service.js';
import { optionsOf } from '../with-lock/call/call-options.js';
import { applyOnBusy, lossToThrow, runUnprotected, skipCall } from '../with-lock/call/call-policy.js';
import type { CallDecision, FailedCall } from '../with-lock/call/call-policy.js';
import type { ParameterFiller } from '../with-lock/current-lock.decorator.js';
import { awaitable, callLocked, serviceOf } from '../with-lock/direct/direct-call.js';
import { callContext } from '../with-lock/key/key-context.js';
import type { Invoke } from '../with-lock/lock-proxy.js';
import type { LockedMethod, DirectCall } from '../with-lock/method/locked-method.js';
import { runFiller } from './current-run.decorator.js';
import { ModuleCall } from './module-call.js';
import { CronTicks } from './ticks/cron-ticks.js';
import type { TickSource } from './ticks/tick-source.js';

const jobsByMethod = new WeakMap<LockedMethod, DecoratedJob>();

/** Where a call of a job's method comes from: a scheduled or catch-up tick, `runNow()`, or the app's own code. */
type CallOrigin =
  | { readonly kind: 'tick'; readonly tick: Tick }
  | { readonly kind: 'runNow'; readonly options: ManualCall; readonly moduleCall: ModuleCall }
  | { readonly kind: 'direct' };

const DIRECT: CallOrigin = { kind: 'direct' };

/** What the method has returned, and the lock under which it ran. */
interface Returned {
  readonly result: unknown;
  readonly lock: Lock;
}

/** The job behind one `@OnOneReplica()` method. It passes each call to `JobRunner`, as a tick or as a manual call. */
export class DecoratedJob {
  /**
   * The `TickSource`s that recognize the scheduler's calls of this method.
   *
   * - The outer key is the app's lock service, because several apps may use the class.
   * - The inner key is the options object of `@Cron()`, `@Interval()` or `@Timeout()`, because subclasses may override
   *   the method with their own schedules.
   */
  readonly #sources = new WeakMap<RedisLockService, Map<object, TickSource>>();
  readonly #fillRun: ParameterFiller;
  #hasWarnedOfArgument = false;

  constructor(
    readonly name: string,
    private readonly options: OnOneReplicaOptions,
    private readonly method: LockedMethod,
    private readonly prototype: object,
  ) {
    this.#fillRun = runFiller(prototype, method.propertyKey);
    jobsByMethod.set(method, this);
  }

  /** Returns the job of an `@OnOneReplica()` method, or `undefined` if `method` comes from `@WithLock()`. */
  static of(method: LockedMethod): DecoratedJob | undefined {
    return jobsByMethod.get(method);
  }

  sourcesIn(service: RedisLockService): Map<object, TickSource> {
    return this.#sources.getOrInsertComputed(service, () => new Map<object, TickSource>());
  }

  /**
   * Builds the `Job` from the decorator's options and the service's defaults.
   *
   * @param options - the values of the options that may be functions, which are evaluated for each call.
   */
  jobIn(service: RedisLockService, { metadata, transaction }: Pick<LockOptions, 'metadata' | 'transaction'> = {}): Job {
    const [source] = this.sourcesIn(service).values();
    const { minHold = source?.minHold } = this.options;
    const { target, release } = this.method.lockOptions;

    const options = { ...this.options, minHold, metadata, transaction, target, release } as CheckedJobOptions;
    return service.internals.jobs.define(this.name, source instanceof CronTicks ? withCronDefaults(options) : options);
  }

  async call(call: DirectCall): Promise<unknown> {
    const { method, args } = call;
    const service = serviceOf(call);

    // 1. Find out where the call comes from.
    const moduleCall = ModuleCall.of(this.name);
    const tick = await this.#findTick(service, moduleCall);
    const origin = this.#classify(service, moduleCall, tick);

    const { runner } = service.internals.jobs;
    const runInfo = this.#runInfoOf(origin);
    if (service.internals.isPassThrough) return runner.runUnrecorded(runInfo, undefined, () => callLocked(call));

    // 2. Pass the call to the runner, which decides whether this replica runs the method.
    this.#assertScheduled(service);
    const context = callContext(method.target, args);
    const job = this.jobIn(service, optionsOf(method, context));
    const body = (lock: Lock): Promise<Returned> => {
      if (moduleCall !== undefined) moduleCall.hasRunStarted = true;
      return this.#callMethod(call, service, lock, tick);
    };
    const outcome = await (origin.kind === 'runNow'
      ? runner.runManually(job, origin.options, body)
      : runner.run(job, tick, body));
    if (outcome.ran) return resultUnlessLost(method, outcome.result);

    // 3. The job did not run. `runNow()` returns the reason. Other calls follow `onBusy` and `onBackendError`.
    if (origin.kind === 'runNow') {
      origin.moduleCall.skip = outcome;
      return undefined;
    }

    const failed = { method, service, context, key: this.name };
    const decision = await this.#applyPolicy(failed, origin, outcome);
    if (decision.action === 'skip') return decision.fallback;
    return runner.runUnrecorded(runInfo, undefined, () => awaitable(method, call.body(undefined)));
  }

  /** Calls the original method, with the current run as its `@CurrentRun()` argument. */
  readonly invoke: Invoke = (fn, self, args, lock) => {
    const service = serviceOf({ method: this.method, self });
    const withRun = (run?: RunningJob): unknown => Reflect.apply(fn, self, this.#withRun(args, run));

    const { runner } = service.internals.jobs;
    const run = runner.currentRun;
    // If the method is also a route, a request acquires the job lock without starting a run. `@CurrentRun()` still
    // needs a value, so create a run that is not recorded in Redis.
    return run?.name === this.name ? withRun(run) : runner.runUnrecorded(this.#runInfoOf(DIRECT), lock, withRun);
  };

  /**
   * Returns `args` with `run` in the `@CurrentRun()` position. A value that the caller passed there is overwritten, and
   * a warning is logged once. This is not an error, because tests may pass a dummy value.
   */
  #withRun(args: readonly unknown[], run: RunningJob | undefined): readonly unknown[] {
    const filled = this.#fillRun(args, run);

    const isIgnored = (given: unknown, position: number): boolean =>
      given !== undefined && given !== run && filled[position] === run;
    if (!this.#hasWarnedOfArgument && args.some(isIgnored)) {
      this.#hasWarnedOfArgument = true;
      lockLog.jobArgumentIgnored(this.method.target, this.name);
    }
    return filled;
  }

  /** Builds the run info that `@CurrentRun()` exposes for a run that is not recorded in Redis. */
  #runInfoOf(origin: CallOrigin): RunInfo {
    const { name } = this;
    if (origin.kind === 'tick') return { name, due: origin.tick.due, attempt: 1, trigger: 'schedule' };

    const requestedDue = origin.kind === 'runNow' ? origin.options.due : undefined;
    return { name, due: requestedDue ?? Date.now(), attempt: 1, trigger: 'hand' };
  }

  #classify(service: RedisLockService, moduleCall: ModuleCall | undefined, tick: Tick | undefined): CallOrigin {
    if (tick !== undefined) return { kind: 'tick', tick };
    if (moduleCall?.manual === undefined) return DIRECT;

    // A job that was started by `runNow()` may call its own method again. That nested call sees the same `moduleCall`
    // in the async context. Treat it as a direct call, not as a second `runNow()`.
    const isNested = moduleCall.hasRunStarted && service.internals.jobs.runner.currentRun?.name === this.name;
    return isNested ? DIRECT : { kind: 'runNow', options: moduleCall.manual, moduleCall };
  }

  async #findTick(service: RedisLockService, moduleCall: ModuleCall | undefined): Promise<Tick | undefined> {
    // Read the tick before the first `await`. A test's fake timers may fire the job again before any microtask runs,
    // which would overwrite this call's tick.
    const tick = this.#takeTick(service, moduleCall);

    // A `CronJob` can fire before the scheduler has added it to `SchedulerRegistry`, so look again a microtask later.
    await Promise.resolve();
    return tick ?? this.#takeTick(service, moduleCall);
  }

  #takeTick(service: RedisLockService, moduleCall: ModuleCall | undefined): Tick | undefined {
    const { runner } = service.internals.jobs;
    // `moduleCall` means that this library made the call, either with a missed tick or, for `runNow()`, with no tick.
    // Trust it only outside a run of this job. A run may restart the scheduler's timer, and later scheduled calls then
    // inherit `moduleCall` from that run's async context.
    if (moduleCall !== undefined && runner.currentRun?.name !== this.name) return moduleCall.takeTick();

    const withoutLock = runner.isInContextOf(this.name) ? 'follows a run' : 'holds nothing';
    const caller = runner.isHeldByCaller(this.name) ? 'holds the lock' : withoutLock;
    for (const source of this.sourcesIn(service).values()) {
      const tick = source.takeTick(caller);
      if (tick !== undefined) return tick;
    }
    return undefined;
  }

  /**
   * Throws if the method has no scheduling decorator. `startJobs()` checks this at startup too, but does not see
   * classes that are loaded lazily or are not providers.
   */
  #assertScheduled(service: RedisLockService): void {
    const { propertyKey, target } = this.method;
    const withAllDecorators = Reflect.get(this.prototype, propertyKey) as object;

    const hasSchedule = this.sourcesIn(service).size > 0 || scheduleOf(withAllDecorators) !== undefined;
    if (!hasSchedule) throw noSchedule(target, this.name);
  }

  async #callMethod(
    call: DirectCall,
    service: RedisLockService,
    lock: Lock,
    tick: Tick | undefined,
  ): Promise<Returned> {
    let outcome: 'succeeded' | 'failed' = 'failed';
    try {
      const result = await awaitable(call.method, call.body(lock));
      outcome = 'succeeded';
      return { result, lock };
    } finally {
      for (const source of this.sourcesIn(service).values()) source.onRunEnded?.(tick, outcome);
    }
  }

  /** Applies `onBusy` or `onBackendError` to a call that did not run the job. The runner has already logged why. */
  #applyPolicy(call: FailedCall, origin: CallOrigin, { reason, error }: Skip): CallDecision | Promise<CallDecision> {
    // If Redis fails, the default is to throw for a manual call, and to skip a scheduled call. Nobody awaits a
    // scheduled call, so throwing would only make the scheduler log the same error on every tick.
    const { onBusy = 'skip', onBackendError = origin.kind === 'tick' ? 'skip' : 'throw' } = this.options;

    switch (reason) {
      case 'late':
      case 'clock':
        return { action: 'skip', fallback: undefined };
      case 'backend':
        if (onBackendError === 'throw' || isDueToStall(error)) throw error as LockBackendError;
        return onBackendError === 'run' ? runUnprotected(call, error as LockBackendError) : skipCall(call, 'backend');
      case 'closed':
        if (onBusy === 'skip') return skipCall(call, 'closed');
        throw error as Error;
      case 'overlap':
        if (error instanceof LockNotAcquiredError) return applyOnBusy(call, error);
        throw error as Error;
      case 'elsewhere':
        if (onBusy === 'skip') return skipCall(call, 'busy');
        // `onBusy` is documented to receive a `LockNotAcquiredError`. This call was skipped without an error, because
        // another replica handles the tick. So create the error here.
        return applyOnBusy(call, new LockNotAcquiredError({ key: this.name, waitedMs: 0, retryAfterMs: undefined }));
    }
  }
}

export function noSchedule(target: string, name: string): RedisLockOptionsError {
  const message =
    `@OnOneReplica() on ${target} needs @Cron(), @Interval() or @Timeout() above it. ` +
    `For another scheduler, call locks.runOnce('${name}', { due }, fn). ` +
    'A queue such as BullMQ already gives each job to one worker.';
  return new RedisLockOptionsError({ option: '@OnOneReplica()', message });
}

/**
 * Returns the method's result. If the lock was lost and `onLost` asks for an error, throws that error instead. Release
 * the lock before calling this: sometimes only Redis's reply to the release reveals the loss.
 */
function resultUnlessLost(method: LockedMethod, { result, lock }: Returned): unknown {
  const loss = lossToThrow(method, lock);
  if (loss !== undefined) throw loss;
  return result;
}
