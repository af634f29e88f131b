import { Injectable, type CallHandler, type ExecutionContext, type NestInterceptor } from '@nestjs/common';
import { ModuleRef, ModulesContainer } from '@nestjs/core';
import { Observable, type Subscriber } from 'rxjs';
// Before 7.2, rxjs exports its operators only from this path.
import { finalize, tap } from 'rxjs/operators';
import { LockClosedError } from '../../../api/errors/lock-closed.error.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { AppLifecycle } from '../../framework/patches/app-lifecycle.js';
import { toTransportError } from '../../framework/transports/transports.js';
import type { RedisLockService } from '../../service/redis-lock.service.js';
import { getRedisLockToken } from '../../service/redis-lock.tokens.js';
import { maySkip } from '../call/call-policy.js';
import { requireRealService } from '../call/real-service.js';
import { lockedMethodsOf, type LockedMethod } from '../method/locked-method.js';
import { HandlerCall } from './handler-call.js';
import { expectAgain, hasRunningCalls } from './other-interceptors.js';
import { RequestAttempt } from './request-attempt.js';
import { finishSkipped } from './skipped-request.js';

/** One `@WithLock()` on a handler, with the service of its lock module. */
interface LockOnHandler {
  readonly method: LockedMethod;
  readonly service: RedisLockService;
}

/**
 * Acquires the locks of a handler under `@WithLock()`. The decorator applies it for you, and it leaves other handlers
 * alone.
 *
 * Apply it yourself if a class-level or global interceptor has to run inside the lock, such as one that opens a
 * transaction. List it before that interceptor.
 *
 * @example
 * ```ts
 * import { WithLockInterceptor } from 'nestjs-redis-lock';
 * ```
 * > ```ts
 * >@Controller('accounts')
 * >@UseInterceptors(WithLockInterceptor, TransactionInterceptor)
 * > export class AccountController {
 * >   // Each locked handler gets its lock before its transaction begins.
 * > }
 * > ```
 *
 * @see `docs/transactions.md#class-level-and-global-interceptors`
 * @publicApi
 */
@Injectable()
export class WithLockInterceptor implements NestInterceptor {
  /** Tracks in-flight calls, so that shutdown can wait for them. */
  #app: AppLifecycle | undefined;
  /** Performance: without this cache, each request would search the handler's metadata and the app's providers. */
  readonly #locksByHandler = new WeakMap<object, readonly LockOnHandler[]>();

  /** Called by Nest. */
  constructor(private readonly modules: ModuleRef) {}

  /** Called by Nest. */
  intercept(execution: ExecutionContext, next: CallHandler): Observable<unknown> {
    // The app may have registered this interceptor a second time, for example globally. The outer one then handles the
    // locks, and this one must not acquire them again.
    if (hasRunningCalls(execution)) return expectAgain(execution, next);

    // On a class or a whole app, this interceptor also gets handlers without a lock.
    const handler = execution.getHandler();
    const locks = this.#locksByHandler.get(handler) ?? this.#findLocks(handler);
    if (locks.length === 0) return next.handle();

    // An outer interceptor retries the request by subscribing again.
    return new Observable((subscriber) => this.#begin(locks, execution, next, subscriber));
  }

  #begin(
    locks: readonly LockOnHandler[],
    execution: ExecutionContext,
    next: CallHandler,
    subscriber: Subscriber<unknown>,
  ): void {
    this.#app ??= AppLifecycle.of(this.modules.get(ModulesContainer, { strict: false }));
    const app = this.#app;
    if (app.isClosingSockets && execution.getType() === 'ws') {
      void toTransportError(execution, new LockClosedError()).then((error) => subscriber.error(error));
      return;
    }

    // Create one `HandlerCall` for each `@WithLock()` on the handler. Usually there is just one.
    const calls = locks.map(({ method, service }) => new HandlerCall(method, service));
    const attempt = new RequestAttempt(app, execution, next, calls);

    if (!locks.some(({ method }) => maySkip(method))) attempt.subscribe(subscriber);
    else afterSuccess(attempt.fromCall(0), () => this.#finishIfSkipped(calls, execution)).subscribe(subscriber);
  }

  #finishIfSkipped(calls: readonly HandlerCall[], execution: ExecutionContext): void {
    const call = calls.find(({ skip }) => skip !== undefined);
    if (call === undefined) return;

    finishSkipped(call, execution, this.modules).catch((error: unknown) =>
      lockLog.callbackFailed(call.method.target, error),
    );
  }

  #findLocks(handler: object): readonly LockOnHandler[] {
    const locks = lockedMethodsOf(handler).map((method) => {
      const service = this.modules.get<RedisLockService>(getRedisLockToken(method.policy.name), { strict: false });
      return { method, service: requireRealService(method, service) };
    });
    this.#locksByHandler.set(handler, locks);
    return locks;
  }
}

/**
 * Calls `callback` when the subscription to `source` ends without an error. That includes unsubscribing, because an
 * outer `take(1)` unsubscribes before `source` completes. Supports only one subscription.
 */
function afterSuccess(source: Observable<unknown>, callback: () => void): Observable<unknown> {
  let hasFailed = false;
  const onError = (): void => {
    hasFailed = true;
  };
  const onEnd = (): void => {
    if (!hasFailed) callback();
  };
  return source.pipe(tap({ error: onError }), finalize(onEnd));
}
