import { RedisLockError } from './redis-lock.error.js';

/** What the message of a `LockReentryError` says about the two calls. */
export interface ReentryMethods {
  /** Class and method, such as `OrderController.pay`. */
  readonly holder?: string | undefined;
  readonly caller?: string | undefined;
  /** The inner call has `reentry: 'share'`, but needs more than the outer one holds. */
  readonly cannotShare?: boolean;
}

/**
 * The key is already held in this async context. If the holder awaits this call, waiting for the key would never end.
 *
 * A queue or pool may run other callers' jobs in the holder's async context. They get this error too.
 *
 * @publicApi
 */
export class LockReentryError extends RedisLockError {
  static override readonly code = 'LOCK_REENTRY';

  readonly code = LockReentryError.code;

  /**
   * For tests and other lock implementations.
   *
   * @param key - the key, without the module's prefix.
   * @param methods - the methods under `@WithLock()` that hold the key and that try to acquire it, if any.
   */
  constructor(key: string, methods: ReentryMethods = {}) {
    const { holder = 'its caller', caller = 'A call', cannotShare = false } = methods;
    const remedy = cannotShare
      ? 'It cannot share that lock, because it needs more keys or more exclusive access. ' +
        'Acquire those in the outer call.'
      : "If the outer call awaits the inner one, pass reentry: 'share' to the inner one. " +
        "If the outer call does not await the inner one, pass reentry: 'wait'.";

    // A queue may run the job of another caller in the holder's async context. That job usually calls the same method.
    const poolHint =
      methods.holder === methods.caller
        ? " In a queue or pool, wrap each job with AsyncResource.bind(). Without that, 'share' lets in other callers."
        : '';

    const message = `${caller} would deadlock: ${holder} already holds lock "${key}". ${remedy}${poolHint}`;
    super('LockReentryError', LockReentryError.code, message, { key });
  }
}
