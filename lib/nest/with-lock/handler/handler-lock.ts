import type { ExecutionContext } from '@nestjs/common';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import type { LockHandle } from '../../../locks/engine/holder/lock-handle.js';
import { runWithMarker } from '../../../locks/engine/scope/async-scope.js';
import { currentRequest, RequestMarker } from '../../../locks/engine/scope/client-request.js';
import type { CancellationToken } from '../../../util/cancellation-token.js';
import { deliveryOf } from '../../framework/patches/install-deliveries.js';
import { replayMissedClose } from '../../framework/transports/missed-close.js';
import { hasWaitingClient, toTransportError } from '../../framework/transports/transports.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { acquireForCall, type Respelling } from '../call/acquire-for-call.js';
import { optionsOf, transactionOptionsOf } from '../call/call-options.js';
import type { CallDecision, SkipDecision } from '../call/call-policy.js';
import { requireRealLock } from '../call/real-service.js';
import { missingArguments, NoArgumentsYet, POSTPONED, type Postponed } from '../call/without-arguments.js';
import { handlerContext } from '../key/key-context.js';
import type { Key } from '../key/key-template.js';
import type { LockedMethod } from '../method/locked-method.js';
import type { Chain } from './chain.js';
import { convertedKeysOf } from './converted-keys.js';
import { ProvisionalKey, trySkipFallback } from './provisional-key.js';

/**
 * The point in the request at which the lock is acquired. `provisional` is also before the pipes, but the key may be
 * wrong: the key function failed to read the arguments, and returned a key anyway. That key must be checked against the
 * real arguments after the pipes (provisional-key.ts).
 */
type Stage = 'before pipes' | 'provisional' | 'after pipes';

/**
 * The state of a request's lock. `decided` means that the attempt to acquire it has finished, with or without a lock.
 * There is no lock if `onBusy` or `onBackendError` chose to skip the method or to run it unlocked.
 */
type State =
  | { readonly status: 'none'; readonly lock: undefined }
  | { readonly status: 'decided'; readonly lock: LockHandle | undefined; readonly stage: Stage }
  | {
      readonly status: 'released';
      readonly lock: LockHandle | undefined;
      readonly release: PromiseLike<void> | undefined;
    };

const NO_LOCK: State = { status: 'none', lock: undefined };

/**
 * Acquires and releases the lock of a `HandlerCall`. It adds what a request needs beyond `acquireForCall()`: a wait for
 * a holder stops when the client leaves, and a lock error becomes an exception of the transport, such as a 409.
 */
export class HandlerLock {
  /** Set if the latest acquisition failed, and `onBusy` or `onBackendError` chose to skip the method. */
  skip: SkipDecision | undefined;

  #state = NO_LOCK;
  #provisionalKey: ProvisionalKey | undefined;

  constructor(
    private readonly method: LockedMethod,
    private readonly service: RedisLockService,
  ) {}

  /** The lock from the latest acquisition. It stays set after the release, which may reveal that the lock was lost. */
  get latest(): LockHandle | undefined {
    return this.#state.lock;
  }

  /**
   * Acquires the lock before the pipes run. Resolves with `POSTPONED` if that has to wait until after the pipes,
   * because one of the app's callbacks, such as the key function, needs the method's arguments.
   */
  acquireOrPostpone(chain: Chain): Promise<CallDecision | Postponed> {
    return this.#acquire(chain, missingArguments(), 'before pipes').catch((error: unknown) => {
      if (error instanceof NoArgumentsYet) return this.#acquireProvisional(chain, error.provisionalKey);
      throw error;
    });
  }

  #acquireProvisional(chain: Chain, key: Key | undefined): Postponed | Promise<CallDecision | Postponed> {
    if (key === undefined || trySkipFallback(this.method, chain.execution, key)) return POSTPONED;

    this.#provisionalKey = new ProvisionalKey(this.method, this.service, key);
    return this.#acquire(chain, missingArguments(), 'provisional').catch((error: unknown) => {
      if (error instanceof NoArgumentsYet) return POSTPONED;
      throw error;
    });
  }

  acquireAfterPipes(chain: Chain, args: readonly unknown[]): Promise<CallDecision> {
    // The request may hold a lock on the wrong key, so release that first. This happens if the key was computed without
    // the arguments, or if the method is being retried with different arguments.
    if (this.#state.status === 'decided') void this.release();
    return this.#acquire(chain, args, 'after pipes');
  }

  /**
   * Also locks the keys that the templates give for the values from the pipes. Returns `undefined` if the request holds
   * them all.
   *
   * If one of those keys is taken, its holder may be waiting for a key of this request. So the request then gives up
   * its lock and the locks of the decorators below this one, and waits for all spellings together.
   */
  addConvertedKeys(
    chain: Chain,
    args: readonly unknown[],
    releaseInner: () => void,
  ): Promise<CallDecision> | undefined {
    const state = this.#state;
    if (state.status !== 'decided' || state.lock === undefined) return undefined;
    if (this.service.internals.isPassThrough) return undefined;

    const { lock } = state;
    const convertedKeys = convertedKeysOf(this.method, chain.execution, args);
    const missing = convertedKeys.filter((key) => !lock.has(key));
    if (missing.length === 0) return undefined;

    const options = optionsOf(this.method, handlerContext(this.method.target, chain.execution, args), { wait: 0 });
    return this.service.acquire(missing, options, undefined).then(
      (added) => {
        const joined = this.service.internals.engine.calls.addSpellings(lock, requireRealLock(this.method, added));
        this.#state = { ...state, lock: joined };
        return { action: 'run', lock: joined };
      },
      () => {
        releaseInner();
        this.releaseUnused();
        return this.#acquire(chain, args, 'after pipes', { keys: lock.keys, convertedKeys });
      },
    );
  }

  /** Releases a lock under which the method has not run, so that its `minHold` does not apply. */
  releaseUnused(): void {
    if (this.#state.status !== 'decided') return;

    this.#state.lock?.cancelMinHold();
    void this.release();
  }

  /**
   * Ties the lock to the transactions that the method may use. A lock that was acquired before the pipes ran does not
   * know those transactions yet: they may be among the arguments, or have been opened since.
   */
  keepForTransactions({ execution }: Chain, args: readonly unknown[]): void {
    const { lock } = this.#state;
    if (lock === undefined) return;

    const given = transactionOptionsOf(this.method, args, () => handlerContext(this.method.target, execution, args));
    this.service.internals.engine.calls.keepForTransactions(lock, given);
  }

  async #acquire(chain: Chain, args: readonly unknown[], stage: Stage, respelling?: Respelling): Promise<CallDecision> {
    const { execution, hangUp } = chain.attempt;
    const cancellation = chain.newCancellation();
    // A `Delivery` tracks a microservice message from its arrival to its outcome. Other transports have none.
    const delivery = deliveryOf(execution);
    const endWait = delivery?.beginWait();

    try {
      const context = handlerContext(this.method.target, execution, args);
      const decision = await asClientRequest(execution, () =>
        respelling === undefined
          ? this.#decide(stage, context, cancellation)
          : acquireForCall(this.method, this.service, context, { cancellation, respelling }),
      );
      this.#state = { status: 'decided', lock: decision.action === 'run' ? decision.lock : undefined, stage };
      this.skip = decision.action === 'skip' ? decision : undefined;
      delivery?.onDecided();
      if (hangUp.aborted) replayMissedClose(execution);
      if (!cancellation.aborted) return decision;

      // The request has ended just as the lock was acquired, for example by a timeout.
      await this.release();
      throw cancellation.reason;
    } catch (error) {
      if (!(error instanceof NoArgumentsYet)) delivery?.onRefused(error);
      throw await toTransportError(execution, error);
    } finally {
      hangUp.stopWatching();
      endWait?.();
    }
  }

  #decide(
    stage: Stage,
    context: LockKeyContext,
    cancellation: CancellationToken,
  ): CallDecision | Promise<CallDecision> {
    const provisional = this.#provisionalKey;
    if (provisional !== undefined && stage === 'provisional') return provisional.acquire(context, cancellation);

    return provisional?.tryRefuse(context) ?? acquireForCall(this.method, this.service, context, { cancellation });
  }

  /** Releases the lock, if there is one. Never rejects. A repeated call returns the result of the first. */
  release(): PromiseLike<void> | undefined {
    const state = this.#state;
    if (state.status === 'none') return undefined;
    if (state.status === 'released') return state.release;

    // A `provisional` key was computed without the arguments, so it may be just a default such as `'unknown'`. The
    // method has not run under that key, so free it at once, regardless of `minHold`.
    if (state.stage === 'provisional') state.lock?.cancelMinHold();

    const release = state.lock?.releaseAfterCall();
    this.#state = { status: 'released', lock: state.lock, release };
    return release;
  }

  /**
   * True if the request's earlier acquisition also covers a call with `args`, so that no new one is needed. If the key
   * was provisional and `args` produce the same key, this also marks it as confirmed.
   */
  tryKeepFor({ execution }: Chain, args: readonly unknown[]): boolean {
    const state = this.#state;
    if (state.status !== 'decided') return false;
    if (state.stage === 'before pipes') return true;

    const context = handlerContext(this.method.target, execution, args);
    // If the lock was already decided after the pipes, this call is a retry. Its arguments may need different keys.
    if (state.stage === 'after pipes') return state.lock !== undefined && this.#hasKeysFor(state.lock, context);

    // The key was computed before the pipes ran, when the method's arguments did not exist yet. Call the key function
    // again with the real arguments, and check that the key is the same.
    const isConfirmed = this.#provisionalKey?.tryConfirm(context) === true;
    if (isConfirmed) this.#state = { ...state, stage: 'after pipes' };
    return isConfirmed;
  }

  #hasKeysFor(lock: Lock, context: LockKeyContext): boolean {
    try {
      const needed = [this.method.keys.keysOf(context)].flat();
      return needed.every((key) => lock.keys.includes(key));
    } catch {
      // No key can be built from these arguments. The acquisition that follows will throw the same error.
      return false;
    }
  }
}

/**
 * Runs `acquire` in an async context that is marked as a client request, if a client awaits the response. Shutdown
 * needs to know which lock waiters keep a client waiting. HTTP requests are already marked by
 * ../../framework/patches/http-server-hooks.ts, so this covers the other transports.
 */
function asClientRequest<T>(execution: ExecutionContext, acquire: () => T): T {
  const isUnmarked = currentRequest() === undefined && hasWaitingClient(execution);
  if (!isUnmarked) return acquire();

  // During a shutdown, Nest may close a microservice's transport before the module begins to wait for running calls. A
  // response after that would be lost. So tell the shutdown to end the wait of an RPC request early.
  const connection = execution.getType() === 'rpc' ? 'is cut off soon' : 'stays connected';
  return runWithMarker(new RequestMarker(connection), acquire);
}
