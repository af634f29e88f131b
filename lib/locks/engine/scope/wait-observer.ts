import { findMarker, type Scope, type ScopeMarker } from './async-scope.js';

/** An object that is notified when code in its async context waits for a lock, for example to send Kafka heartbeats. */
export abstract class WaitObserver implements ScopeMarker {
  abstract readonly isOver: boolean;
  readonly lock = undefined;
  scope: Scope | undefined;

  /** Returns a function to call when the wait has ended. */
  abstract beginWait(): () => void;
}

/** Reports an acquisition to the observer of this async context, if there is one. */
export function observeWait<T>(acquisition: Promise<T>): Promise<T> {
  const observer = findMarker(isOpenObserver);
  if (observer === undefined) return acquisition;

  const endWait = observer.beginWait();
  return acquisition.finally(endWait);
}

function isOpenObserver(marker: ScopeMarker): marker is WaitObserver {
  return marker instanceof WaitObserver && !marker.isOver;
}
