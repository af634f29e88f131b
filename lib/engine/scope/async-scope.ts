import { AsyncLocalStorage } from 'node:async_hooks';
import type { Lock } from '../../interfaces/lock.interface.js';
import type { LockHandle } from '../lock/lock-handle.js';

/** Data that other layers attach to a call. */
export interface ScopeMarker {
  /** The call is over, and the mark no longer counts. */
  readonly isOver: boolean;
  /** The lock of the call, once it has one. */
  readonly lock: Lock | undefined;
  /** Set by `runMarked()`, for `runAgain()`. */
  scope: Scope | undefined;
}

/** What the running code holds: a lock or a mark. */
export interface Scope {
  readonly lock: LockHandle | undefined;
  readonly mark: ScopeMarker | undefined;
  readonly outer: Scope | undefined;
}

/**
 * One storage for all engines and purposes, because each storage costs time with every promise of the process. A lock
 * knows its engine by its `realm`.
 */
const scopes = new AsyncLocalStorage<Scope | undefined>();

/** Runs `body` in an async context that holds `lock`. */
export function runHolding<T>(lock: Lock, body: (lock: Lock) => T): T {
  return scopes.run(scopeOf(lock), body, lock);
}

/**
 * As `runHolding()`. If `body` returns a lazy object, such as a query that starts when it is awaited, it is awaited in
 * that context too.
 */
export function awaitHolding<T>(lock: Lock, body: (lock: Lock) => T | PromiseLike<T>): T | PromiseLike<T> {
  return scopes.run(scopeOf(lock), callEagerly<T>, lock, body);
}

function callEagerly<T>(lock: Lock, body: (lock: Lock) => T | PromiseLike<T>): T | PromiseLike<T> {
  const result = body(lock);
  return mayBeLazy(result) ? (async () => await result)() : result;
}

function scopeOf(lock: Lock): Scope {
  return { lock: lock as LockHandle, mark: undefined, outer: enclosingScope() };
}

/** Plain promises are not lazy. Awaiting them once more would cost a tenth of a hand-over. */
function mayBeLazy(result: unknown): boolean {
  const isObject = (typeof result === 'object' && result !== null) || typeof result === 'function';
  return isObject && result.constructor !== Promise;
}

/** Runs `body` in an async context with `mark`, which also holds the lock of the mark as soon as there is one. */
export function runWithMarker<T>(mark: ScopeMarker, body: () => T): T {
  mark.scope = { lock: undefined, mark, outer: enclosingScope() };
  return scopes.run(mark.scope, body);
}

/** Runs `body` in the scope where `mark` was set. Other async storages keep their values. */
export function runAgain<T>({ scope }: ScopeMarker, body: () => T): T {
  return scopes.run(scope, body);
}

/**
 * The surrounding scope, without inner ones that are over. Work that restarts itself would otherwise keep all scopes it
 * ever had.
 */
function enclosingScope(): Scope | undefined {
  let scope = scopes.getStore();
  while (scope !== undefined && (lockOf(scope)?.isReleased ?? true) && (scope.mark?.isOver ?? true)) {
    scope = scope.outer;
  }
  return scope;
}

/** The innermost mark of this async context that `fits`. */
export function findMarker<T extends ScopeMarker>(fits: (mark: ScopeMarker) => mark is T): T | undefined {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    if (scope.mark !== undefined && fits(scope.mark)) return scope.mark;
  }
  return undefined;
}

/** The innermost lock of `realm` that has all `keys` and is not released. */
export function lockInScope(realm: object, keys: readonly string[] = []): LockHandle | undefined {
  return findLock(realm, keys, covers);
}

/** The innermost lock of `realm` that has any of `keys` and is still held. */
export function overlapInScope(realm: object, keys: readonly string[]): LockHandle | undefined {
  return findLock(realm, keys, overlaps);
}

type Fits = (lock: LockHandle, keys: readonly string[]) => boolean;

const covers: Fits = (lock, keys) => keys.every((key) => lock.keys.includes(key));
const overlaps: Fits = (lock, keys) => lock.isHeld && keys.some((key) => lock.keys.includes(key));

function findLock(realm: object, keys: readonly string[], fits: Fits): LockHandle | undefined {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    const lock = lockOf(scope);
    if (lock?.engineId === realm && !lock.isReleased && fits(lock, keys)) return lock;
  }
  return undefined;
}

function lockOf({ lock, mark }: Scope): LockHandle | undefined {
  return lock ?? (mark?.lock as LockHandle | undefined);
}
