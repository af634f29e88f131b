import { findMarker, runWithMarker, type Scope, type ScopeMarker } from '../engine/scope/async-scope.js';

type ServiceMethod = 'runNow' | 'forceRelease';

/**
 * A call of the lock service that the dashboard makes for an operator, and logs itself. The app may have wrapped the
 * method, for an audit or a veto, so the call travels in the async context.
 */
export class OperatorCall implements ScopeMarker {
  readonly lock = undefined;
  scope: Scope | undefined;
  isOver = false;
  /** Set by `runNow()` if an error has kept the job from running. Its result has only a reason. */
  cause: Error | undefined;

  /** @param key - the stored key of the lock, or the name of the job. */
  constructor(
    readonly method: ServiceMethod,
    readonly key: string,
  ) {}

  /** Only the first call that matches gets the marker. Any other comes from the app's code, such as from the job. */
  static tryTake(method: ServiceMethod, key: string): OperatorCall | undefined {
    const isOpen = (marker: ScopeMarker): marker is OperatorCall => marker instanceof OperatorCall && !marker.isOver;
    const call = findMarker(isOpen);
    if (call?.method !== method || call.key !== key) return undefined;

    call.isOver = true;
    return call;
  }

  async make<T>(callService: () => Promise<T>): Promise<T> {
    try {
      return await runWithMarker(this, callService);
    } finally {
      this.isOver = true;
    }
  }
}
