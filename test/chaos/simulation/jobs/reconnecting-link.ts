import { SimulatedLink } from '../process/simulated-link.js';

/** A link that notifies its listeners of each new connection, as the real store does. */
export class ReconnectingLink extends SimulatedLink {
  readonly #listeners: (() => void)[] = [];
  #connectedAt = -Infinity;

  override onReconnect(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Call this after each process event. In job simulations, `healthySince` only changes with a new connection. */
  notifyIfReconnected(): void {
    const { healthySince } = this;
    if (healthySince === Infinity || healthySince === this.#connectedAt) return;

    this.#connectedAt = healthySince;
    for (const listener of this.#listeners) listener();
  }
}
