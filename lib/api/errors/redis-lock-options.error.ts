import { RedisLockError, type RedisLockErrorInit } from './redis-lock.error.js';

/** An option with a wrong value. `value` describes it without secrets, and `remedy` says what to do instead. */
type WrongOption = { readonly value: string; readonly remedy: string; readonly message?: undefined };

/** Any other mistake in the setup, with the whole message: what is wrong, and what to do. */
type OtherMistake = { readonly message: string; readonly value?: undefined; readonly remedy?: undefined };

/** The fields of a `RedisLockOptionsError`. */
export type RedisLockOptionsInit = RedisLockErrorInit & {
  /** What is wrong: an option such as `defaults.ttl`, a decorator or a class. */
  readonly option: string;
} & (WrongOption | OtherMistake);

/** @internal The parts of the message about an invalid value. The CLI builds its own message from them. */
export const invalidValues = new WeakMap<Error, { readonly value: string; readonly remedy: string }>();

/**
 * A module, decorator or call option is invalid, or your app is misconfigured in another way.
 *
 * @publicApi
 */
export class RedisLockOptionsError extends RedisLockError {
  static override readonly code = 'LOCK_OPTIONS';

  readonly code = RedisLockOptionsError.code;

  /** What is wrong: an option such as `defaults.ttl`, a decorator or a class. */
  readonly option: string;

  /** For tests. */
  constructor({ option, value, remedy, ...init }: RedisLockOptionsInit) {
    const message = init.message ?? `Option "${option}" is ${value}: ${remedy}.`;
    super('RedisLockOptionsError', RedisLockOptionsError.code, message, init);
    this.option = option;
  }
}

/** Runs `check`. If it finds a wrong option, the error also says where that was passed, such as `withLock()`. */
export function withCallContext<Args extends unknown[], Result>(
  callSite: string,
  check: (...args: Args) => Result,
  ...args: Args
): Result {
  try {
    return check(...args);
  } catch (error) {
    if (!(error instanceof RedisLockOptionsError)) throw error;

    const { option, message } = error;
    const withCallSite = new RedisLockOptionsError({ option, message: `${message} It was passed to ${callSite}.` });
    const invalid = invalidValues.get(error);
    if (invalid !== undefined) invalidValues.set(withCallSite, invalid);
    throw withCallSite;
  }
}
