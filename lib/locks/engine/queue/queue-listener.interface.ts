import type { WaitRequest } from './wait-request.js';

/** Is notified of waits that go badly, for the alarms in ../stuck. It has no effect on the queues. */
export interface QueueListener {
  /** The caller's `wait` ran out, or its signal aborted, while the key was held. */
  onGaveUp(request: WaitRequest): void;

  /**
   * Called each second for a queue in which listeners wait, except during an outage.
   *
   * @param callers - how many callers the queue has.
   * @param now - by `steadyNow()`.
   */
  onStillWaiting(first: WaitRequest, callers: number, now: number): void;

  /**
   * A queue with listeners has not moved for as long as an ordinary caller would wait. While it does not move, this is
   * called as often as such a caller would give up.
   *
   * @param stalledMs - how long the queue has stood still for the `oldest` of these listeners.
   */
  onStalled(oldest: WaitRequest, listeners: number, stalledMs: number): void;
}
