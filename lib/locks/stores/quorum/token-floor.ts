import type { Clock } from '../../../util/time/clock.js';

/** How far the token floor is set ahead of the servers' clocks. With NTP, those clocks differ by less than this. */
const MARGIN_US = 2_000;

/**
 * How long an estimate is used. The clock of this process may run faster than those of the servers, and tokens should
 * not drift far ahead of them.
 */
const MAX_AGE_MS = 60_000;

/**
 * Estimates a fencing token that is slightly ahead of the clocks of all servers.
 *
 * A token is the time of a server in microseconds. The clocks differ, so each server would mint a different token, and
 * each acquisition would need a second round to raise the smaller ones. With a floor ahead of all clocks, all servers
 * mint the floor itself. A wrong estimate only costs that second round.
 */
export class TokenFloor {
  /** The floor minus the clock of this process, in microseconds. `undefined` while there is no estimate. */
  #offsetUs: number | undefined;
  #expiresAt = 0;

  constructor(private readonly clock: Clock) {}

  /** The minimum fencing token for a command sent now. 0 without an estimate, so the servers use their own clocks. */
  next(): number {
    const now = this.clock.now();
    if (now >= this.#expiresAt) this.#offsetUs = undefined;

    return this.#offsetUs === undefined ? 0 : Math.ceil(now * 1_000 + this.#offsetUs);
  }

  /** Raises the estimate if a server has minted a token above the floor. */
  observe(token: number): void {
    if (token <= this.next()) return;

    const now = this.clock.now();
    if (this.#offsetUs === undefined) this.#expiresAt = now + MAX_AGE_MS;
    this.#offsetUs = token + MARGIN_US - now * 1_000;
  }
}
