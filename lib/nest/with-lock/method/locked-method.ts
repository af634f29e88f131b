import type { LockOptions } from '../../../api/interfaces/lock-options.interface.js';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import type { WithLockOptions } from '../../../api/interfaces/with-lock-options.interface.js';
import { getMetadataList } from '../../framework/reflection/nest-metadata.js';
import type { KeySource } from '../key/key-template.js';

/** Runs the original method, with the lock that was acquired for the call. */
export type MethodBody = (lock: Lock | undefined) => unknown;

/** Runs the original method with these arguments. */
export type RunOriginal = (args: readonly unknown[], lock: Lock | undefined) => unknown;

/**
 * A call that reaches a locked method directly: from other app code, a timer, an event emitter or a queue. Nest runs no
 * interceptors for such a call, because it is not calling the method as a request or message handler.
 */
export interface DirectCall {
  readonly method: LockedMethod;
  readonly self: unknown;
  readonly args: readonly unknown[];
  readonly body: MethodBody;
}

/** Describes one `@WithLock()` on one method. All instances of the class share it, across all apps of the process. */
export interface LockedMethod {
  /** Class and method, such as `OrderController.pay`. */
  readonly target: string;
  readonly propertyKey: string | symbol;
  /** An identity token for the method. Lock decorators that are stacked on one method share the same token. */
  readonly site: object;
  /** The function that this decorator wraps: the method, with any decorators below this one applied. */
  readonly original: object;
  /** How many parameters the method declares. */
  readonly parameterCount: number;
  /** The property into which Nest injects the lock service, on each instance of the class. */
  readonly serviceProperty: symbol;
  readonly keys: KeySource;
  /** Set if the decorator is `@OnOneReplica()`. */
  readonly isJob?: boolean;
  /** The options for `acquire()`. Three may be functions, which `optionsOf()` evaluates per call. */
  readonly lockOptions: Omit<LockOptions, 'metadata' | 'ticket' | 'transaction'> &
    Pick<WithLockOptions, 'metadata' | 'ticket' | 'transaction'> & { readonly target: string };
  /** What to do when the lock is already held, Redis fails, or the lock is lost. */
  readonly policy: Readonly<
    Required<Pick<WithLockOptions, 'onBusy' | 'onBackendError' | 'onLost' | 'until'>> &
      Pick<WithLockOptions, 'name' | 'onEveryReplica'>
  >;
}

/** The decorator that the user wrote, for messages. */
export function decoratorOf({ isJob }: LockedMethod): string {
  return isJob === true ? '@OnOneReplica()' : '@WithLock()';
}

/** The metadata key under which a method stores its `LockedMethod` list, one item per lock decorator. */
export const LOCKED_METHODS = Symbol('nestjs-redis-lock:locked-methods');

/** The metadata key under which a prototype stores the `LockedMethod` list for all its own methods. */
const LOCKED_METHODS_OF_CLASS = Symbol('nestjs-redis-lock:locked-methods-of-class');

/** Returns a `LockedMethod` for each lock decorator on the method, the topmost first. */
export function lockedMethodsOf(method: object): readonly LockedMethod[] {
  return getMetadataList(method, LOCKED_METHODS) as readonly LockedMethod[];
}

export function isLocked(method: object): boolean {
  return lockedMethodsOf(method).length > 0;
}

/** Returns a `LockedMethod` for each lock decorator on the prototype's own methods, without inherited ones. */
export function lockedMethodsOfClass(prototype: object): readonly LockedMethod[] {
  return (Reflect.getOwnMetadata(LOCKED_METHODS_OF_CLASS, prototype) as readonly LockedMethod[] | undefined) ?? [];
}

/**
 * Records a lock decorator in the metadata of its method and its class. Decorators run from the bottom up, so
 * prepending keeps a method's decorators in the order in which they are written.
 */
export function addLockedMethod(prototype: object, proxy: object, method: LockedMethod): void {
  Reflect.defineMetadata(LOCKED_METHODS, [method, ...lockedMethodsOf(proxy)], proxy);
  Reflect.defineMetadata(LOCKED_METHODS_OF_CLASS, [method, ...lockedMethodsOfClass(prototype)], prototype);
}
