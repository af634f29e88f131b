import { LockNotHeldError } from '../../../api/errors/lock-not-held.error.js';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import { currentScope, type Scope, type ScopeMarker } from '../../../locks/engine/scope/async-scope.js';
import { startIfLazy } from '../../framework/reflection/thenable.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import type { CallDecision, SkipDecision } from '../call/call-policy.js';
import { failOnLoss, streamOf } from '../call/result-stream.js';
import type { Postponed } from '../call/without-arguments.js';
import { isDeferredWork } from '../compat/deferred-work.js';
import type { LockedMethod, RunOriginal } from '../method/locked-method.js';
import type { Chain } from './chain.js';
import { HandlerLock } from './handler-lock.js';
import { MethodRuns } from './method-runs.js';

/** One call of the method by Nest. An inner interceptor or decorator that retries makes several. */
interface Run {
  readonly chain: Chain;
  readonly args: readonly unknown[];
  readonly runOriginal: RunOriginal;
}

/**
 * Takes one request through one `@WithLock()`. Our interceptor calls `handle()`, which lasts for the whole request.
 * When Nest reaches the decorated method, the proxy around that method calls `runMethod()`.
 *
 * This object is stored in the request's async context. That is how `locks.current()` finds the lock.
 */
export class HandlerCall implements ScopeMarker {
  /** Set by `runWithMarker()`. */
  scope: Scope | undefined;
  readonly runs = new MethodRuns();

  readonly #lock: HandlerLock;
  /**
   * The rest of the request, while it runs. It is cleared afterwards, because background work may keep this object
   * alive, and the whole request would stay in memory with it.
   */
  #chain: Chain | undefined;

  constructor(
    readonly method: LockedMethod,
    service: RedisLockService,
  ) {
    this.#lock = new HandlerLock(method, service);
  }

  get lock(): Lock | undefined {
    return this.#lock.latest;
  }

  get skip(): SkipDecision | undefined {
    return this.#lock.skip;
  }

  /** True once the request has a result or was abandoned. Also true at first, but nothing reads it that early. */
  get isOver(): boolean {
    return this.#chain?.isOpen !== true;
  }

  /** Acquires the lock, runs the rest of the request, releases the lock and responds. */
  async handle(chain: Chain): Promise<void> {
    // 1. Acquire, if that is possible without the method's arguments, which only exist after the pipes. Otherwise
    // `runMethod()` acquires the lock later, as for the key template `{0}` or a key function that reads `args`.
    if (!this.method.keys.namesArguments) {
      let decision: CallDecision | Postponed;
      try {
        decision = await this.#lock.acquireOrPostpone(chain);
      } catch (error) {
        chain.refuse(error);
        return;
      }
      if (decision.action === 'skip') return chain.respondWithFallback(decision.fallback);
    }

    // 2. Run the inner interceptors, the pipes and the method.
    this.#chain = chain;
    await chain.run();
    this.#chain = undefined;

    // The lock is still needed if the response is streaming, or if the method or an emitted promise is still running,
    // as after a timeout.
    const isWorkLeft = chain.streamEnd !== undefined || this.runs.isActive || chain.isKeptByPromises;
    if (isWorkLeft) return this.#respondThenRelease(chain);

    // 3. Release first, so that the client's next request finds the lock free.
    await this.#lock.release();

    // 4. Respond.
    chain.respond(this.lock);
  }

  /**
   * Runs the original method under the lock. This is not `async`: if the lock is already held, a synchronous method
   * still returns synchronously.
   */
  runMethod(args: readonly unknown[], runOriginal: RunOriginal): unknown {
    const chain = this.#chain;
    // The request ended before it reached the method, for example by a timeout. Its lock may be released already.
    if (chain?.isOpen !== true) throw LockNotHeldError.afterAnswer(this.method.target);

    // The method starts at once, unless this is a retry and the previous run is still in progress.
    const run = { chain, args, runOriginal };
    const result = this.runs.latest?.then(() => this.#runUnderLock(run)) ?? this.#runUnderLock(run);
    this.runs.add(result, (value) => this.#onReturned(chain, value));
    return result;
  }

  #runUnderLock(run: Run): unknown {
    const { chain, args } = run;
    if (this.#lock.tryKeepFor(chain, args)) {
      this.#lock.keepForTransactions(chain, args);
      return this.#runUnderConvertedKeys(run);
    }

    // No lock is held for these arguments yet, usually because the key needs them, as `{0}` does. Acquire it now.
    return this.#lock
      .acquireAfterPipes(chain, args)
      .then((decision) => (decision.action === 'run' ? this.#runUnderConvertedKeys(run) : decision.fallback));
  }

  #runUnderConvertedKeys(run: Run): unknown {
    const decided = this.method.keys.namesRequest
      ? this.#lock.addConvertedKeys(run.chain, run.args, () => this.#releaseInner())
      : undefined;
    return decided?.then((each) => (each.action === 'run' ? this.#start(run) : each.fallback)) ?? this.#start(run);
  }

  #start({ chain, args, runOriginal }: Run): unknown {
    chain.hasWorkBegun = true;
    // Both Nest and `this.runs` await the result. A lazy thenable, such as an ORM query, would run once for each
    // `await`, so it is converted to a promise.
    return startIfLazy(runOriginal(args, this.lock));
  }

  // Special cases

  /** Releases the locks of the decorators below this one. Each acquires its lock again when the method reaches it. */
  #releaseInner(): void {
    for (let scope = currentScope(); scope !== undefined && scope.marker !== this; scope = scope.outer) {
      const { marker } = scope;
      if (marker instanceof HandlerCall && marker.method.site === this.method.site) marker.#lock.releaseUnused();
    }
  }

  /**
   * Called when the method has succeeded. Releases the lock if `until` is `'return'`. A failed method gets no such
   * early release, because an inner interceptor may retry it under the same lock.
   */
  #onReturned(chain: Chain, value: unknown): void {
    chain.stopIfUnsubscribed();
    if (this.method.policy.until === 'return') void this.#lock.release();
    else if (isDeferredWork(value)) chain.endWithResponseIfServerless();

    const lock = this.#lock.latest;
    const stream = streamOf(this.method, value);
    if (lock !== undefined && stream !== undefined) failOnLoss(this.method, lock, stream);
  }

  /**
   * Responds first, and releases the lock once the remaining work has ended. The usual order does not work here: a
   * stream cannot end before Nest receives it, and a timeout response must not wait for the slow method.
   */
  async #respondThenRelease(chain: Chain): Promise<void> {
    if (chain.streamEnd === undefined) chain.respondOutsideLock(this.lock);
    else chain.respond(this.lock);

    await Promise.all([chain.streamEnd, this.runs.wait(), chain.attempt.emittedPromises?.wait()]);
    await this.#lock.release();
  }
}
