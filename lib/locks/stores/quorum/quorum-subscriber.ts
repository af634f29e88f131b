import type { Clock, Timer } from '../../../util/time/clock.js';
import type { WakeListener } from '../../engine/store/lock-store.interface.js';
import { majorityOf } from './broadcast.js';
import type { QuorumNode } from './quorum-node.js';

/**
 * A release reaches the servers at slightly different times, and each of them sends a wake-up. An attempt right after
 * the first wake-up would find the key taken on the other servers, so the wake-up is delayed by this long.
 */
const WAKE_UP_DELAY_MS = 5;

/** The states of a subscription, from the best to the worst. */
const STATES = [
  'open',
  'opening',
  // Subscribing has failed several times. The store keeps trying.
  'failing',
  // The Redis user lacks the ACL permission to subscribe or publish.
  'refused',
] as const;
type State = (typeof STATES)[number];

/**
 * Subscribes on all servers, and presents them to the listener as one subscription. That subscription is open while a
 * majority is open, and wakes the process once for each release.
 */
export class QuorumSubscriber {
  /** The timers of the delayed wake-ups, by key. */
  readonly #delayedWakeUps = new Map<string, Timer>();
  readonly #nodeStates = new Map<QuorumNode, State>();
  #state: State | 'closed' = 'opening';

  constructor(
    private readonly nodes: readonly QuorumNode[],
    private readonly clock: Clock,
    private readonly listener: WakeListener,
  ) {
    for (const node of nodes) {
      this.#nodeStates.set(node, 'opening');
      node.store.subscribe({
        onWake: (key) => this.#onWake(key),
        onForceReleased: (key, storedValue) => listener.onForceReleased?.(key, storedValue),
        onOpen: () => this.#onNodeState(node, 'open'),
        onClosed: (refusal) => this.#onNodeState(node, refusal === undefined ? 'opening' : 'refused', refusal),
        onTrouble: (error) => this.#onNodeState(node, 'failing', error),
      });
    }
  }

  close(): void {
    this.#state = 'closed';
    for (const timer of this.#delayedWakeUps.values()) this.clock.clearTimer(timer);
    this.#delayedWakeUps.clear();
  }

  #onNodeState(node: QuorumNode, nodeState: State, error?: Error): void {
    this.#nodeStates.set(node, nodeState);

    const previous = this.#state;
    const next = this.#stateOfMajority();
    if (previous === 'closed' || previous === next) return;
    this.#state = next;

    if (next === 'open') this.listener.onOpen();
    else if (next === 'refused') this.listener.onClosed(error);
    else if (previous === 'open') this.listener.onClosed(undefined);
    else if (next === 'failing' && error !== undefined) this.listener.onTrouble?.(error);
  }

  /** The best subscription state that a majority of the servers has reached, which is the median of their states. */
  #stateOfMajority(): State {
    const ranks = [...this.#nodeStates.values()].map((state) => STATES.indexOf(state)).sort();
    const median = ranks[majorityOf(this.nodes) - 1] ?? 0;
    return STATES[median] ?? 'open';
  }

  #onWake(key: string): void {
    if (this.#state === 'closed' || this.#delayedWakeUps.has(key)) return;

    const wake = (): void => {
      this.#delayedWakeUps.delete(key);
      this.listener.onWake(key);
    };
    this.#delayedWakeUps.set(key, this.clock.setTimer(WAKE_UP_DELAY_MS, wake, 'process'));
  }
}
