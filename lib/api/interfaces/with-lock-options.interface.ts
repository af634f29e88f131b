import type { ExecutionContext } from '@nestjs/common';
import type { LockNotAcquiredError } from '../errors/lock-not-acquired.error.js';
import type { InputOf } from './duration.interface.js';
import type { LockOptions } from './lock-options.interface.js';

/**
 * Describes the method call to a key function or an `onBusy` function.
 *
 * @publicApi
 */
export interface LockKeyContext<Args extends readonly unknown[] = readonly any[]> {
  /** How the method was called: by a Nest transport, or like any other method (`'call'`). */
  readonly transport: 'http' | 'rpc' | 'ws' | 'graphql' | 'call';
  /**
   * The method's arguments. In a handler, these are the values after the pipes. So a function that reads them there
   * runs twice: its first run, before the pipes, ends at that read.
   */
  readonly args: Args;
  /** Class and method, such as `OrderController.pay`. */
  readonly target: string;
  /** The handler's execution context; `undefined` in a direct call. */
  readonly execution: ExecutionContext | undefined;
  /** The HTTP request as the client sent it, before the pipes; `undefined` elsewhere. */
  readonly request: any;
  /** Path parameters of the HTTP request; `undefined` elsewhere. */
  readonly params: any;
  /** Query of the HTTP request; `undefined` elsewhere. */
  readonly query: any;
  /** Body of the HTTP request; `undefined` elsewhere. */
  readonly body: any;
  /** Headers of the HTTP request, names in lower case; `undefined` elsewhere. */
  readonly headers: any;
  /** The `user` that a guard put on the HTTP request; `undefined` elsewhere. */
  readonly user: any;
  /** Address of the HTTP client; `undefined` elsewhere. */
  readonly ip: string | undefined;
  /**
   * The message of a microservice or WebSocket handler; the arguments of a GraphQL query, mutation or field;
   * `undefined` elsewhere.
   */
  readonly data: any;
}

/**
 * What an `onBusy` function gets: the call, and why it did not get the lock.
 *
 * @publicApi
 */
export interface LockBusyContext<Args extends readonly unknown[] = readonly any[]> extends LockKeyContext<Args> {
  /** The error that `onBusy: 'throw'` would throw. */
  readonly error: LockNotAcquiredError;
}

/**
 * The key of a `@WithLock()`: a template such as `'order:{0}'`, up to a hundred of them, or a function that receives
 * the call.
 *
 * @publicApi
 */
export type LockKey<Args extends readonly unknown[] = readonly any[]> =
  | string
  | readonly string[]
  | ((ctx: LockKeyContext<Args>) => string | readonly string[]);

/**
 * Options of `@WithLock()`. Use `WithLockOptionsInput` instead if a value is a string, as in `ttl: '30s'`.
 *
 * @publicApi
 */
export interface WithLockOptions<Args extends readonly unknown[] = readonly any[]> extends Omit<
  LockOptions,
  'metadata' | 'ticket' | 'transaction'
> {
  /**
   * The `metadata` of the lock, or a function that returns it. If that function reads `args` in a handler, the lock is
   * acquired after the pipes.
   *
   * @default none
   */
  metadata?: string | ((ctx: LockKeyContext<Args>) => string | undefined);

  /**
   * The `ticket` of the lock, or a function that returns it. `undefined` means no ticket.
   *
   * @default none
   */
  ticket?: string | ((ctx: LockKeyContext<Args>) => string | undefined);

  /**
   * The `transaction` of the lock, or a function that returns it. A handler calls that function again just before its
   * method runs, so it may return a transaction that an inner interceptor opens.
   *
   * @default the transactions around the call, and among the method's arguments
   */
  transaction?: object | false | ((ctx: LockKeyContext<Args>) => object | false | null | undefined);

  /**
   * Which lock service to use, if the app has several.
   *
   * @default the unnamed service
   */
  name?: string;

  /**
   * What happens if the lock is still held after `wait`. The method does not run.
   *
   * - `'throw'`: throw a `LockNotAcquiredError`. HTTP clients get a 409.
   * - `'skip'`: return `undefined`. This also replaces the `LockClosedError` during a shutdown.
   * - a function: return its result.
   *
   * If the handler has `@Res()` without `passthrough`, `'skip'` sends an empty response, and a function has to respond.
   *
   * @default 'throw'
   */
  onBusy?: 'throw' | 'skip' | ((ctx: LockBusyContext<Args>) => unknown);

  /**
   * What happens if Redis is down or rejects commands for `backendWait`:
   *
   * - `'throw'`: throw a `LockBackendError`. HTTP clients get a 503.
   * - `'skip'`: return `undefined` without running the method. A warning is logged once per outage.
   * - `'run'`: run the method **without the lock**. A warning is logged.
   *
   * @default 'throw'
   */
  onBackendError?: 'throw' | 'skip' | 'run';

  /**
   * What happens if the lock was lost while the method ran. With both values, its transactions roll back.
   *
   * - `'continue'`: return the result anyway. `lock.signal` aborts, and a warning is logged.
   * - `'reject'`: throw a `LockLostError` instead of the result. HTTP clients get a 424. The method's own errors pass
   *   through unchanged. A stream that it has already returned fails.
   *
   * @default 'continue'
   */
  onLost?: 'continue' | 'reject';

  /**
   * How long the method holds its lock:
   *
   * - `'complete'`: until a stream that it returned has closed. A handler also holds it until its Observable has ended,
   *   and a response that it writes with `@Res()` is sent.
   * - `'return'`: until the method has returned, or its promise has resolved.
   *
   * In a direct call, an Observable or an `async *` method is locked until its end with either value.
   *
   * @default 'complete'
   */
  until?: 'complete' | 'return';

  /**
   * Confirms that each replica should run this `@Cron()`, `@Interval()` or `@Timeout()` method, one after the other.
   *
   * Without it, the app does not start if a scheduled method's lock would let each replica run it. Keep `wait` above
   * the time that the other replicas need. The option is rejected on any other method.
   *
   * @default false
   */
  onEveryReplica?: boolean;
}

/**
 * `WithLockOptions` as `@WithLock()` takes them: times may be durations such as `'30s'`, and counts and booleans may be
 * strings.
 *
 * @publicApi
 */
export type WithLockOptionsInput<Args extends readonly unknown[] = readonly any[]> = InputOf<WithLockOptions<Args>>;
