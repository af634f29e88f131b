import { printable } from './print-value.js';

/** Marks the errors of all copies of the package. Each copy has its own classes. */
const CODE = Symbol.for('nestjs-redis-lock:code');

/**
 * The `code` of a `RedisLockError`.
 *
 * @publicApi
 */
export type RedisLockErrorCode =
  | 'LOCK_NOT_ACQUIRED'
  | 'LOCK_LOST'
  | 'LOCK_BACKEND'
  | 'LOCK_REENTRY'
  | 'LOCK_KEY'
  | 'LOCK_QUEUE_FULL'
  | 'LOCK_CLOSED'
  | 'LOCK_NOT_HELD'
  | 'LOCK_OPTIONS';

/** The fields that every `RedisLockError` may have. */
export interface RedisLockErrorInit {
  /** The lock key, without the module's prefix. */
  readonly key?: string | undefined;
  /** The error behind this one. */
  readonly cause?: unknown;
}

/**
 * The base of this package's error classes.
 *
 * `instanceof` and `@Catch()` compare codes, not prototypes. So they also recognise errors from another copy of the
 * package (ESM next to CommonJS), and the HTTP exceptions that represent lock errors.
 *
 * `key` and `cause` are not enumerable, so they do not reach clients when an error is serialised. The message is for
 * logs, and may contain the key.
 *
 * @publicApi
 */
export abstract class RedisLockError extends Error {
  /** This class's error code; `undefined` on the base class, which matches every code. */
  static readonly code: RedisLockErrorCode | undefined = undefined;

  /** Identifies the kind of error. It is stable, while messages may change. */
  abstract readonly code: RedisLockErrorCode;

  /** The lock key, without the module's prefix; `undefined` if the error is not about a key. */
  declare readonly key: string | undefined;

  /** Only for the classes of this package. */
  protected constructor(name: string, code: RedisLockErrorCode, message: string, init: RedisLockErrorInit = {}) {
    super(printable(message), init.cause === undefined ? undefined : { cause: init.cause });

    // The name is passed as a literal, because minifiers rename classes.
    hide(this, { name, key: init.key });
    markAs(this, code);
  }

  /**
   * Whether `value` has the code of this class, or any of the codes if this is `RedisLockError`. For classes that users
   * derive, `instanceof` has its usual meaning. Only the classes of this package extend the base class itself.
   */
  static override [Symbol.hasInstance](
    this: { readonly code?: unknown; readonly prototype: object },
    value: unknown,
  ): boolean {
    const isClassOfPackage = this === RedisLockError || Object.getPrototypeOf(this) === RedisLockError;
    if (!isClassOfPackage) return isObject(value) && Object.prototype.isPrototypeOf.call(this.prototype, value);

    const code = codeOf(value);
    if (code === undefined) return false;
    return this.code === undefined || this.code === code;
  }
}

/** Makes `instanceof` recognise `error` as an instance of the class with this code. */
export function markAs(error: object, code: RedisLockErrorCode): void {
  Object.defineProperty(error, CODE, { value: code });
}

/** Sets properties that are not enumerable, like those of built-in errors. */
export function hide(error: object, properties: Readonly<Record<string | symbol, unknown>>): void {
  for (const property of Reflect.ownKeys(properties)) {
    Object.defineProperty(error, property, {
      value: properties[property],
      enumerable: false,
      configurable: true,
      writable: true,
    });
  }
}

function codeOf(value: unknown): unknown {
  return isObject(value) ? (value as { [CODE]?: unknown })[CODE] : undefined;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
