import type { Observable } from 'rxjs';
import { LockNotAcquiredError } from '../../api/errors/lock-not-acquired.error.js';
import { LockNotHeldError } from '../../api/errors/lock-not-held.error.js';
import { unboundMethodError, notMadeByModule } from '../../api/errors/misuse.js';
import { setPrintedFields } from '../../api/errors/printed-fields.js';
import type {
  AddableCronJob,
  AddJobOptions,
  RemoveJobOptions,
  RunNowOptions,
  RunOnceOptionsInput,
} from '../../api/interfaces/job-options.interface.js';
import type { JobRun, RunningJob, RunOnceResult } from '../../api/interfaces/job.interface.js';
import type { LockEvent } from '../../api/interfaces/lock-events.interface.js';
import type { ListOptionsInput, LockInfo } from '../../api/interfaces/lock-info.interface.js';
import type { LeadOptionsInput, LockOptions, LockOptionsInput } from '../../api/interfaces/lock-options.interface.js';
import type { Lock } from '../../api/interfaces/lock.interface.js';
import type { LockHandle } from '../../locks/engine/holder/lock-handle.js';
import type { AcquireOptions, LockEngine } from '../../locks/engine/lock-engine.js';
import { toLeadOptions } from '../../locks/options/lead-options.js';
import { toListQuery } from '../../locks/options/list-options.js';
import { toKey, toKeys, toStoredKey } from '../../locks/options/lock-keys.js';
import { checkLockOptions, mergeOptions } from '../../locks/options/lock-options.js';
import { shortenLongKey } from '../../locks/options/shorten-long-key.js';
import { cancelWith } from '../../util/abort-listeners.js';
import type { CancellationToken } from '../../util/cancellation-token.js';
import { CallSite } from './call-site.js';
import { createInternals, type RedisLockServiceInit, type ServiceInternals } from './service-internals.js';

type LockBody<T> = (lock: Lock) => T | PromiseLike<T>;
type JobBody<T> = (lock: Lock, run: RunningJob) => T | PromiseLike<T>;

/** Other lock packages take the options after the function, so both orders work. */
type OptionsAndBody<Options, T> = [Options, LockBody<T>] | [LockBody<T>, (Options | undefined)?];

/**
 * Acquires locks in code. Build a key that contains values with `lockKey`, so that it matches a template's key.
 *
 * Each method throws `LockKeyError` when a key is invalid or there are too many, and `RedisLockOptionsError` when an
 * option is unknown or out of range.
 *
 * @publicApi
 */
export class RedisLockService {
  static {
    setPrintedFields('RedisLockService', this.prototype, (service) => service.#engine.health);
  }

  readonly #engine: LockEngine;
  /** @internal */ readonly internals: ServiceInternals;

  /** Called by the module. */
  constructor(init: RedisLockServiceInit) {
    if ((init as RedisLockServiceInit | undefined)?.engine === undefined) throw notMadeByModule();
    this.#engine = init.engine;
    this.internals = createInternals(init);
  }

  /**
   * This service's events, emitted a microtask after they happen. The Observable completes when the app has shut down.
   *
   * As with any Observable, RxJS rethrows a subscriber's error as an uncaught exception.
   */
  get events$(): Observable<LockEvent> {
    return this.internals.events.events$;
  }

  /**
   * Acquires a lock, and waits while others hold it. The caller has to release it. A forgotten lock is renewed until
   * the returned object is garbage-collected.
   *
   * @example
   * ```ts
   * async pay(id: number) {
   *   await using lock = await this.locks.acquire(lockKey`order:${id}`);
   *   await this.orders.chargeUnlessPaid(id, lock.fencingToken);
   * } // the lock is released here, even after an error
   * ```
   *
   * @param key - 1 to 512 bytes of UTF-8 without control characters. Up to 100 keys are acquired at once, all or none.
   * @param options - override the module's `defaults`.
   * @throws {LockNotAcquiredError} when others held the lock for `wait` milliseconds.
   * @throws {LockBackendError} when Redis kept failing for `backendWait` milliseconds, or until `wait` ended.
   * @throws {LockReentryError} when the caller already holds the key, unless the `reentry` option allows it.
   * @throws {LockQueueFullError} when `maxWaiters` callers in this process are already waiting.
   * @throws {LockClosedError} when the app is shutting down.
   * @throws the reason of `options.signal` when it aborts.
   */
  acquire(key: string | readonly string[], options?: LockOptionsInput): Promise<Lock>;
  /** @internal For `@WithLock()`. */
  acquire(
    key: string | readonly string[],
    options: LockOptions,
    cancellation: CancellationToken | undefined,
  ): Promise<Lock>;
  acquire(
    key: string | readonly string[],
    options?: LockOptionsInput,
    cancellation?: CancellationToken,
  ): Promise<Lock> {
    // Performance: not async, because one more promise delays the caller.
    try {
      RedisLockService.#assertBound(this, 'acquire');
      if (isFromDecorator(options)) return this.#acquireForDecorator(key, options, cancellation);

      const keys = this.#toKeys(key);
      const resolved = this.#resolveForManualRelease('acquire', options);
      resolved.isManual = true;
      return this.#engine.acquire(keys, resolved);
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- thrown by our own checks
      return Promise.reject(error);
    }
  }

  /**
   * Handles the `acquire()` calls that `@WithLock()` makes. The decorator uses the public method so that a test's spy
   * sees those calls. The keys are not checked for unfilled placeholders here, because the decorator has done that.
   *
   * @param cancellation - stops the wait of a request or a subscription. The decorator is notified when either ends, so
   *   it can always release the lock. Such a lock is therefore not watched for a forgotten release.
   */
  #acquireForDecorator(key: unknown, options: LockOptions, cancellation: CancellationToken | undefined): Promise<Lock> {
    const keys = toKeys(key);
    if (cancellation === undefined) {
      return this.#engine.acquire(keys, this.#resolveForManualRelease('acquire', options));
    }

    const resolved = this.#resolve('acquire', options, cancellation);
    const acquire = (): Promise<Lock> => this.#engine.acquire(keys, resolved);
    return options.signal === undefined ? acquire() : cancelWith(options.signal, cancellation, acquire);
  }

  /**
   * Like `acquire()`, but returns `null` if others hold the lock. Tries once, unless you pass `wait`. The module's
   * `defaults.wait` has no effect here.
   *
   * @example
   * ```ts
   * async sendReminder(id: number) {
   *   await using lock = await this.locks.tryAcquire(lockKey`order:${id}`);
   *   if (lock === null) return; // already held
   *   await this.orders.remindUnlessPaid(id);
   * }
   * ```
   */
  async tryAcquire(key: string | readonly string[], options?: LockOptionsInput): Promise<Lock | null> {
    RedisLockService.#assertBound(this, 'tryAcquire');
    try {
      const keys = this.#toKeys(key);
      const resolved = this.#resolveForManualRelease('tryAcquire', options);
      const wait = options?.wait === undefined ? 0 : resolved.wait;
      return await this.#engine.acquire(keys, { ...resolved, wait, isManual: true });
    } catch (error) {
      if (error instanceof LockNotAcquiredError) return null;
      throw error;
    }
  }

  /**
   * Runs `fn` under the lock, and then releases it. Return values and exceptions pass through unchanged, even if the
   * lock is lost or its release fails.
   *
   * If `fn` uses a transaction that is already open, the key stays locked until that transaction ends. No
   * transaction under the lock commits after the lock was lost. See `docs/transactions.md`.
   *
   * @example
   * ```ts
   * async pay(id: number) {
   *   await this.locks.withLock(lockKey`order:${id}`, { wait: '2s' }, async (lock) => {
   *     if (await this.orders.isPaid(id)) return;
   *     lock.signal.throwIfAborted(); // throws if the lock was lost
   *     await this.orders.charge(id);
   *   });
   * }
   * ```
   *
   * @param key - as for `acquire()`, whose errors this method throws too.
   * @param fn - receives the lock. If `fn` releases it early, the rest of `fn` runs unlocked.
   */
  withLock<T>(key: string | readonly string[], fn: LockBody<T>, options?: LockOptionsInput): Promise<T>;
  withLock<T>(key: string | readonly string[], options: LockOptionsInput, fn: LockBody<T>): Promise<T>;
  withLock<T>(key: string | readonly string[], ...args: OptionsAndBody<LockOptionsInput, T>): Promise<T> {
    // Performance: not async, like `acquire()`.
    try {
      RedisLockService.#assertBound(this, 'withLock');
      const [options, fn] = optionsFirst(args);
      if (typeof fn !== 'function') {
        throw new TypeError('withLock() needs a function to run under the lock as its last argument.');
      }
      const acquiring = this.#engine.acquire(this.#toKeys(key), this.#resolve('withLock', options));
      return this.#engine.hold(acquiring, fn);
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- thrown by our own checks
      return Promise.reject(error);
    }
  }

  /**
   * Runs `fn` on one process at a time, among those that call `lead()` for the key. When `fn` ends or its process
   * fails, another process takes over (within `ttl` after a crash).
   *
   * Keep `fn` running for as long as the process should lead, and return when `lock.signal` aborts. That happens when
   * leadership is lost, the app shuts down, or `options.signal` aborts. When `fn` returns, its process queues again.
   * When `fn` throws, the error is logged, and the process first sleeps for a second.
   *
   * A leader that was frozen may still have requests in flight when the next one begins. Pass `lock.fencingToken` to
   * your storage, and reject smaller tokens there.
   *
   * @example
   * ```ts
   * onApplicationBootstrap() {
   *   // Not awaited: it only resolves at shutdown.
   *   void this.locks.lead('price-feed', async ({ signal, fencingToken }) => {
   *     for await (const prices of this.prices.watch(signal)) {
   *       await this.prices.save(prices, fencingToken);
   *     }
   *   });
   * }
   * ```
   *
   * @returns when the app begins to shut down or `options.signal` aborts, after `fn` has ended. While Redis is
   *   failing, the call keeps trying. Do not await it in a startup hook: the app would never start.
   * @throws {LockClosedError} when the app is already shutting down.
   */
  lead(key: string, fn: (lock: Lock) => unknown, options?: LeadOptionsInput): Promise<void>;
  lead(key: string, options: LeadOptionsInput, fn: (lock: Lock) => unknown): Promise<void>;
  async lead(key: string, ...args: OptionsAndBody<LeadOptionsInput, unknown>): Promise<void> {
    RedisLockService.#assertBound(this, 'lead');
    const [options, fn] = optionsFirst(args);
    if (typeof fn !== 'function') throw new TypeError('lead() needs a function to run as its last argument.');
    const checkedKey = this.#toKey(key);
    const resolved = toLeadOptions(options, this.internals.defaults);
    const onEnd = this.internals.onLead?.(checkedKey);
    try {
      await this.internals.leaders.lead(checkedKey, resolved, fn);
    } finally {
      onEnd?.();
    }
  }

  /**
   * Runs one tick of a job on just one of the replicas that call this method. Use it instead of `@OnOneReplica()` with
   * other schedulers. Exceptions from `fn` pass through.
   *
   * The call may wait for Redis or for the previous run for as long as `catchUp`. With `'repeat'`, it also waits for
   * another replica's run to end.
   *
   * @example
   * ```ts
   * // Your scheduler calls this on every replica, with the same scheduled time.
   * async onTick(due: Date) {
   *   await this.locks.runOnce('export', { due }, () => this.orders.exportDay(due));
   * }
   * ```
   *
   * @param name - the name of the job, and the key of its lock, as for `acquire()`.
   * @returns the result of `fn`, or why this replica did not run it. A tick that did not run anywhere is also logged.
   * @throws the reason of `options.signal` when it aborts before `fn` has begun.
   */
  async runOnce<T>(name: string, options: RunOnceOptionsInput, fn: JobBody<T>): Promise<RunOnceResult<T>> {
    RedisLockService.#assertBound(this, 'runOnce');
    if (typeof fn !== 'function') {
      throw new TypeError('runOnce() takes a name, the options, and then a function to run.');
    }
    return this.internals.jobs.runOnce(this.#toKey(name), options, fn);
  }

  /**
   * Runs one of this app's jobs manually, on this replica: a method under `@OnOneReplica()`, or a job from `addJob()`.
   * The run needs the job's lock like any other, and does not use up a tick. Exceptions from the job pass through.
   *
   * @example
   * ```ts
   * async exportAgain(due: Date) {
   *   const outcome = await this.locks.runNow('export', { due });
   *   if (!outcome.ran) throw new ConflictException(`Skipped: ${outcome.reason}`);
   * }
   * ```
   *
   * @param options - `due` runs a tick again, such as one that has failed.
   * @returns the result of the job, or why it did not run. The reason is `overlap` if the job is running.
   * @throws {RedisLockOptionsError} when this app has no job with this name.
   */
  async runNow(name: string, options: RunNowOptions = {}): Promise<RunOnceResult<unknown>> {
    RedisLockService.#assertBound(this, 'runNow');
    const key = toStoredKey(typeof name === 'string' ? shortenLongKey(name) : name);
    return this.internals.jobs.runNow(key, options);
  }

  /**
   * Creates a job at run time, with all the features of `@OnOneReplica()`. Call it on each replica. It starts
   * `cronJob`, and stops it when the app shuts down.
   *
   * @example
   * ```ts
   * scheduleReport(tenant: string, cronTime: string) {
   *   const cronJob = CronJob.from({ cronTime, timeZone: 'UTC', onTick: () => {} });
   *   this.locks.addJob(lockKey`report:${tenant}`, cronJob, { catchUp: '6h' }, async () => {
   *     await this.orders.sendReport(tenant);
   *   });
   * }
   * ```
   *
   * @param name - the name of the job, and the key of its lock, as for `acquire()`.
   * @param cronJob - the job's schedule. Its own callback is called on every replica, so leave that empty. A date that
   *   passed more than 90 s ago needs the `catchUp` option.
   * @param fn - as for `runOnce()`. If it throws during a tick, the error is logged.
   * @throws {RedisLockOptionsError} when this app already has a job with this name.
   * @throws {LockClosedError} when the app is shutting down.
   */
  addJob(name: string, cronJob: AddableCronJob, options: AddJobOptions, fn: JobBody<unknown>): void {
    RedisLockService.#assertBound(this, 'addJob');
    if (typeof fn !== 'function') {
      throw new TypeError('addJob() takes a name, a CronJob, the options, and then a function to run.');
    }
    this.internals.jobs.addJob(this.#toKey(name), cronJob, options, fn);
  }

  /**
   * Stops a job from `addJob()` on this replica, and deletes its record. Call it on each replica, because one that
   * still has the job writes a new record. A run that already holds its lock continues. Do not call it at shutdown:
   * jobs stop automatically, and the next replica needs the record.
   *
   * A tick that has begun does not begin again, even if the job is added again. Only `'repeat'` still repeats an
   * interrupted run. To change the pattern or the options of a job, remove it with `keepRecord`, and add it again.
   *
   * @example
   * ```ts
   * async cancelReport(tenant: string) {
   *   await this.locks.removeJob(lockKey`report:${tenant}`);
   * }
   * ```
   *
   * @throws {RedisLockOptionsError} when the job is a method under `@OnOneReplica()`.
   * @throws {LockBackendError} when Redis fails. The job is stopped anyway.
   */
  async removeJob(name: string, options: RemoveJobOptions = {}): Promise<void> {
    RedisLockService.#assertBound(this, 'removeJob');
    await this.internals.jobs.removeJob(toStoredKey(name), options);
  }

  /**
   * The job run that the calling code is part of, or `undefined` outside a run. Does not contact Redis.
   *
   * @example
   * ```ts
   * async exportOrders() {
   *   const day = this.locks.currentRun()?.due ?? new Date();
   *   await this.orders.exportDay(day);
   * }
   * ```
   */
  currentRun(): RunningJob | undefined {
    RedisLockService.#assertBound(this, 'currentRun');
    return this.internals.jobs.runner.currentRun;
  }

  /**
   * The last run of a job on any replica, or `null` if Redis has no record of one. Within a run, it is that run.
   *
   * @example
   * ```ts
   * async checkExport() {
   *   const run = await this.locks.lastRun('export');
   *   if (run?.state === 'failed') this.logger.warn(`Export failed: ${run.error}`);
   * }
   * ```
   *
   * @param name - as passed to `@OnOneReplica()`, `addJob()` or `runOnce()`.
   * @throws {LockBackendError} when Redis fails.
   */
  async lastRun(name: string): Promise<JobRun | null> {
    RedisLockService.#assertBound(this, 'lastRun');
    const job = await this.internals.jobs.records.describe(toStoredKey(name));
    return job?.lastRun ?? null;
  }

  /**
   * The lock on `key` that the calling code holds through `withLock()` or `@WithLock()`. Default: the innermost one. A
   * lost lock is returned until it is released; check its `isHeld`.
   *
   * @example
   * ```ts
   * // Called by a locked method. The download stops if the lock is lost.
   * async download(url: string) {
   *   const lock = this.locks.current();
   *   return fetch(url, { signal: lock?.signal ?? null });
   * }
   * ```
   */
  current(key?: string): Lock | undefined {
    RedisLockService.#assertBound(this, 'current');
    return this.#current(key);
  }

  /**
   * Throws unless the calling code holds the lock on `key`. Default: any lock.
   *
   * @example
   * ```ts
   * async charge(id: number) {
   *   this.locks.assertLocked(lockKey`order:${id}`); // the caller must hold it
   *   await this.orders.charge(id);
   * }
   * ```
   *
   * @throws {LockNotHeldError} when the lock is not held in this async context.
   * @throws {LockLostError} when the lock was lost.
   */
  assertLocked(key?: string): void {
    RedisLockService.#assertBound(this, 'assertLocked');
    const lock = this.#current(key);
    if (lock === undefined && !this.internals.isPassThrough) throw new LockNotHeldError(key);
    if (lock?.loss !== undefined) throw lock.loss;
  }

  /**
   * Shows who holds a lock, for operators: `null` if it is free.
   *
   * @example
   * ```ts
   * async logHolder(id: number) {
   *   const info = await this.locks.inspect(lockKey`order:${id}`);
   *   this.logger.log(info === null ? 'Free' : `Held by ${info.owner}`);
   * }
   * ```
   *
   * @throws {LockBackendError} when Redis fails, or the key contains data of another type.
   */
  async inspect(key: string): Promise<LockInfo | null> {
    RedisLockService.#assertBound(this, 'inspect');
    for (const each of this.#spellingsOf(key)) {
      const info = await this.#engine.inspect(each);
      if (info !== null) return info;
    }

    // A key that is held may come from `list()`, and belong to any program.
    this.internals.keyChecker?.check(key);
    return null;
  }

  /**
   * Lists the held locks in no particular order, for operators. Locks that are acquired or released meanwhile may be
   * missing.
   *
   * Scans the whole database, so the Redis user needs `+scan`. With `keyPrefix: ''`, every string in it counts as a
   * lock.
   *
   * @example
   * ```ts
   * async logOrderLocks() {
   *   for await (const { key, owner } of this.locks.list({ prefix: 'order:' })) {
   *     this.logger.log(`${key} is held by ${owner}`);
   *   }
   * }
   * ```
   *
   * @returns an iterable that scans anew for each loop. It throws `LockBackendError` when a server fails.
   */
  list(options: ListOptionsInput = {}): AsyncIterable<LockInfo> {
    RedisLockService.#assertBound(this, 'list');
    return this.#engine.list(toListQuery(options));
  }

  /**
   * Force-releases a lock, for operators, and logs it. The holder's `signal` aborts, which takes until the next renewal
   * if the notification is lost. A job run that is stopped this way is not repeated.
   *
   * @example
   * ```ts
   * async unlockStuckOrder(id: number) {
   *   const wasHeld = await this.locks.forceRelease(lockKey`order:${id}`);
   *   if (!wasHeld) this.logger.log(`Order ${id} was not locked`);
   * }
   * ```
   *
   * @returns whether the lock was held.
   * @throws {LockBackendError} when Redis fails, or the key contains data of another type.
   */
  async forceRelease(key: string): Promise<boolean> {
    RedisLockService.#assertBound(this, 'forceRelease');
    const spellings = this.#spellingsOf(key);

    for (const each of spellings) await this.internals.jobs.records.stopRun(each);
    // Release all spellings of the key concurrently. If they were released one by one, a waiter could acquire the lock
    // after the first release, and then lose it to the second.
    const wasHeld = (await Promise.all(spellings.map((each) => this.#engine.forceRelease(each)))).includes(true);
    if (!wasHeld) this.internals.keyChecker?.check(key);
    return wasHeld;
  }

  /** @internal */
  onModuleInit(): void {
    this.internals.store.open();
    this.internals.onInit?.();
  }

  /** As `toKeys()`, and warns about a key that is valid but probably a mistake. */
  #toKeys(key: unknown): readonly [string, ...string[]] {
    const keys = toKeys(key);
    for (const each of keys) this.internals.keyChecker?.check(each);
    return keys;
  }

  /** The key as it was written, and its other spellings. */
  #spellingsOf(key: unknown): readonly [string, ...string[]] {
    const written = toStoredKey(key);
    return [written, ...this.#engine.calls.otherSpellingsOf(written)];
  }

  #toKey(key: unknown): string {
    const validKey = toKey(key);
    this.internals.keyChecker?.check(validKey);
    return validKey;
  }

  #current(key: string | undefined): LockHandle | undefined {
    const lock = this.#engine.current(key === undefined ? undefined : this.#toKey(key));
    return lock === undefined && this.internals.isPassThrough ? this.#engine.current() : lock;
  }

  #resolve(method: string, options: LockOptionsInput | undefined, cancellation?: CancellationToken): AcquireOptions {
    if (options === undefined) return this.internals.defaults;
    return mergeOptions(this.internals.defaults, checkLockOptions(options, method), cancellation ?? options.signal);
  }

  /**
   * Also records the call site, for the warning about a lock that is never released. A lock with `renew: false` or
   * `maxHold` ends by itself, so it needs none.
   */
  #resolveForManualRelease(method: 'acquire' | 'tryAcquire', options: LockOptionsInput = {}): AcquireOptions {
    // The default `{}` makes `#resolve()` return a copy, which this call may change.
    const resolved = this.#resolve(method, options);
    const lastsUntilReleased = resolved.renew && resolved.maxHold === undefined;
    if (lastsUntilReleased) resolved.origin = CallSite.sample(this[method]);
    return resolved;
  }

  /** @throws {RedisLockOptionsError} if the method was called without its service. */
  static #assertBound(self: object | undefined, method: string): void {
    if (self === undefined || !(#engine in self)) throw unboundMethodError('RedisLockService', method);
  }
}

/** Only the options of a decorator name a `target`, which is its method. */
function isFromDecorator(options: LockOptionsInput | undefined): options is LockOptions & { readonly target: string } {
  return (options as Partial<AcquireOptions> | undefined)?.target !== undefined;
}

function optionsFirst<Options, T>([first, second]: OptionsAndBody<Options, T>): [Options | undefined, LockBody<T>] {
  return (typeof first === 'function' ? [second, first] : [first, second]) as [Options | undefined, LockBody<T>];
}
