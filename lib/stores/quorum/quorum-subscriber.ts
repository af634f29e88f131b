import type { WakeListener } from '../../engine/store/lock-store.interface.js';
import type { Clock, Timer } from '../../engine/time/clock.js';
import { majorityOf } from './broadcast.js';
import type { QuorumNode } from './quorum-node.js';

/**
 * How long the first wake-up for a key waits, until the other servers have released the key as well. A process that asks
 * earlier would find it taken.
 */
const WAKE_UP_DELAY_MS = 5;

/**
 * From the best to the worst. `troubled`: subscribing has failed several times. `refused`: the Redis user lacks the right
 * to subscribe or publish.
 */
const STATES = ['open', 'opening', 'troubled', 'refused'] as const;
type State = (typeof STATES)[number];

/** Combines the inboxes on all servers. Its state is the worst of the best majority. */
export class QuorumSubscriber {
  /** The keys for which a wake-up has arrived. */
  readonly #woken = new Map<string, Timer>();
  readonly #states = new Map<QuorumNode, State>();
  #state: State | 'closed' = 'opening';

  constructor(
    private readonly nodes: readonly QuorumNode[],
    private readonly clock: Clock,
    private readonly listener: WakeListener,
  ) {
    for (const node of nodes) {
      this.#states.set(node, 'opening');
      node.store.subscribe({
        onWake: (key) => this.#onWake(key),
        onForceReleased: (key, stored) => listener.onForceReleased?.(key, stored),
        onOpen: () => this.#change(node, 'open'),
        onClosed: (refusal) => this.#change(node, refusal === undefined ? 'opening' : 'refused', refusal),
        onTrouble: (error) => this.#change(node, 'troubled', error),
      });
    }
  }

  close(): void {
    this.#state = 'closed';
    for (const timer of this.#woken.values()) this.clock.clearTimer(timer);
    this.#woken.clear();
  }

  #change(node: QuorumNode, state: State, error?: Error): void {
    this.#states.set(node, state);
    const before = this.#state;
    const states = [...this.#states.values()].map((each) => STATES.indexOf(each)).sort();
    const next = STATES[states[majorityOf(this.nodes) - 1] ?? 0] ?? 'open';
    if (before === 'closed' || before === next) return;
    this.#state = next;
    if (next === 'open') this.listener.onOpen();
    else if (next === 'refused' || before === 'open') this.listener.onClosed(next === 'refused' ? error : undefined);
    else if (next === 'troubled' && error !== undefined) this.listener.onTrouble?.(error);
  }

  #onWake(key: string): void {
    if (this.#state === 'closed' || this.#woken.has(key)) return;
    const wake = (): void => {
      this.#woken.delete(key);
      this.listener.onWake(key);
    };
    this.#woken.set(key, this.clock.setTimer(WAKE_UP_DELAY_MS, wake, 'process'));
  }
}
