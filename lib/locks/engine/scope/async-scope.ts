import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import type { Lock } from '../../../api/interfaces/lock.interface.js';
import type { LockHandle } from '../holder/lock-handle.js';

/** Data that other layers attach to a call's async context, such as the client request that it serves. */
export interface ScopeMarker {
  /** True once the call has ended. The marker then no longer applies. */
  readonly isOver: boolean;
  /** The lock of the call, once it has one. */
  readonly lock: Lock | undefined;
  /** The scope that `runWithMarker()` created for this marker. `runAgain()` re-enters it. */
  scope: Scope | undefined;
}

/** One level of the async context. It holds a lock or a marker, and links to the level around it. */
export interface Scope {
  readonly lock: LockHandle | undefined;
  readonly marker: ScopeMarker | undefined;
  readonly outer: Scope | undefined;
  /** Orders the scopes by creation: a newer scope has a greater number. */
  readonly serial: number;
}

/**
 * Performance: entering an `AsyncLocalStorage` copies the values of all others. So there is one for all
 * engines and purposes, and locks are told apart by their `engineId`.
 */
const scopes = new AsyncLocalStorage<Scope | undefined>();

let lastSerial = 0;

/** Runs `body` in an async context that holds `lock`. */
export function runHolding<T>(lock: Lock, body: (lock: Lock) => T): T {
  return scopes.run(scopeOf(lock), body, lock);
}

/**
 * Like `runHolding()`. If `body` returns a lazy object, such as a query that starts when it is awaited, it is awaited
 * in that context too.
 */
export function awaitHolding<T>(lock: Lock, body: (lock: Lock) => T | PromiseLike<T>): T | PromiseLike<T> {
  return scopes.run(scopeOf(lock), callEagerly<T>, lock, body);
}

function callEagerly<T>(lock: Lock, body: (lock: Lock) => T | PromiseLike<T>): T | PromiseLike<T> {
  const result = body(lock);
  return mayBeLazy(result) ? (async () => await result)() : result;
}

function scopeOf(lock: Lock): Scope {
  return { lock: lock as LockHandle, marker: undefined, outer: enclosingScope(), serial: ++lastSerial };
}

/** True if `result` may be a lazy thenable. Performance: re-awaiting a native promise would slow hand-overs by 10 %. */
function mayBeLazy(result: unknown): boolean {
  const isObject = (typeof result === 'object' && result !== null) || typeof result === 'function';
  return isObject && result.constructor !== Promise;
}

/** Runs `body` in an async context that carries `marker`. Once `marker.lock` is set, the context holds that lock. */
export function runWithMarker<T>(marker: ScopeMarker, body: () => T): T {
  marker.scope = { lock: undefined, marker, outer: enclosingScope(), serial: ++lastSerial };
  return scopes.run(marker.scope, body);
}

/**
 * Runs `body` in the scope that was created for `marker`, even if the running code has the async context of another
 * call. Other `AsyncLocalStorage` instances keep their current values.
 *
 * Code that ran since the marker was set may hold locks of its own, which `body` has to see. So scopes that were
 * created after the marker's scope are kept, except those with a marker for which `isStale` returns true.
 */
export function runAgain<T>({ scope }: ScopeMarker, isStale: (marker: ScopeMarker) => boolean, body: () => T): T {
  const moveOntoMarker = (level: Scope | undefined): Scope | undefined => {
    if (level === undefined || level.serial <= (scope as Scope).serial) return scope;

    const outer = moveOntoMarker(level.outer);
    return level.marker !== undefined && isStale(level.marker) ? outer : { ...level, outer };
  };
  return scopes.run(moveOntoMarker(scopes.getStore()), body);
}

export function currentScope(): Scope | undefined {
  return scopes.getStore();
}

/** Runs `body` in `scope` instead of the current scope. With `undefined`, `body` holds no locks. */
export function runInScope<T>(scope: Scope | undefined, body: () => T): T {
  return scopes.run(scope, body);
}

/**
 * Binds `callback` to the current async context, including the app's own `AsyncLocalStorage` instances.
 *
 * Performance: `AsyncResource.bind()` does the same, but defines properties on each function that it returns.
 */
export function bindToContext<T>(callback: (value: T) => void): (value: T) => void {
  const context = new AsyncResource('nestjs-redis-lock:callback');
  return (value) => context.runInAsyncScope(callback, undefined, value);
}

/**
 * Returns the innermost scope that has not ended, as the parent for a new scope. If ended scopes were linked too, work
 * that keeps restarting itself would keep all its earlier scopes in memory.
 */
function enclosingScope(): Scope | undefined {
  let scope = scopes.getStore();
  while (scope !== undefined && hasEnded(scope)) scope = scope.outer;
  return scope;
}

function hasEnded(scope: Scope): boolean {
  const holdsNoLock = lockOf(scope)?.isReleased ?? true;
  return holdsNoLock && (scope.marker?.isOver ?? true);
}

/** Returns the innermost marker in the current async context for which `matches` is true. */
export function findMarker<T extends ScopeMarker>(matches: (marker: ScopeMarker) => marker is T): T | undefined {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    if (scope.marker !== undefined && matches(scope.marker)) return scope.marker;
  }
  return undefined;
}

/** The innermost lock of the engine that is not released, on `key` or on any key. */
export function lockInScope(engineId: object, key?: string): LockHandle | undefined {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    const lock = lockOf(scope);
    const isCandidate = lock?.engineId === engineId && !lock.isReleased;
    if (isCandidate && (key === undefined || lock.has(key))) return lock;
  }
  return undefined;
}

const NO_LOCKS: readonly LockHandle[] = [];

/**
 * The locks that the running code holds, the innermost first. Default: those of all engines.
 *
 * @param keys - Performance: the search stops at the first lock that has all these keys. Otherwise each level of a
 *   recursive locked method would walk all outer levels, which takes quadratic time.
 */
export function locksInScope(engineId?: object, keys?: readonly string[]): readonly LockHandle[] {
  let locks: LockHandle[] | undefined;
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    const lock = lockOf(scope);
    if (lock?.hasKeys !== true || (engineId !== undefined && lock.engineId !== engineId)) continue;

    (locks ??= []).push(lock);
    // Only stop at `scope.lock`, not at a lock in a marker. Markers carry the locks of stacked decorators, which are
    // not always acquired from the outermost to the innermost.
    if (scope.lock !== undefined && keys?.every((key) => lock.keys.includes(key)) === true) break;
  }
  return locks ?? NO_LOCKS;
}

/** The locks of all engines under which the running code works, even if they are lost. */
export function unreleasedLocksInScope(): readonly LockHandle[] {
  let locks: LockHandle[] | undefined;
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    const lock = lockOf(scope);
    if (lock?.isReleased === false) (locks ??= []).push(lock);
  }
  return locks ?? NO_LOCKS;
}

function lockOf({ lock, marker }: Scope): LockHandle | undefined {
  return lock ?? (marker?.lock as LockHandle | undefined);
}
