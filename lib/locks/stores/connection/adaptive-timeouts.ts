import { COMMAND_TIMEOUT_MS } from '../../../api/constants.js';

/** A command's timeout allows one round trip for the command, and two more for earlier commands and congestion. */
const ROUND_TRIPS_PER_COMMAND = 3;

/** The weight of the latest round trip in a moving average. TCP uses the same (RFC 6298). */
const SMOOTHING = 1 / 8;

/** Caps each measured round trip. Otherwise piled-up commands could raise the timeout endlessly, and hang callers. */
const MAX_ROUND_TRIP_MS = 3_000;

/** Opening a connection may take this many command timeouts, within the two limits below. */
const COMMAND_TIMEOUTS_PER_OPENING = 3;
const MIN_OPENING_MS = 2_000;
const MAX_OPENING_MS = 10_000;

/** Derives the timeouts for one server from its measured round trip. All times are in ms. */
export class AdaptiveTimeouts {
  /** The moving average of the round trips. It is 0 until the first reply. */
  #averageRoundTrip = 0;
  #measuredAt = -Infinity;
  /** A second round-trip estimate, for bursts of commands. Slow replies raise it, and a fast one lowers it at once. */
  #recentRoundTrip = 0;

  constructor(private readonly configuredTimeout: number | undefined) {}

  /** Updates the estimates with a reply that took `ms`, and arrived at `receivedAt` on the monotonic clock. */
  recordRoundTrip(ms: number, receivedAt: number): void {
    const roundTrip = Math.min(ms, MAX_ROUND_TRIP_MS);
    this.#recentRoundTrip = Math.min(roundTrip, smoothed(this.#recentRoundTrip, roundTrip));

    // One server pause delays all commands in flight. Averaging them all would keep the timeout high long after the
    // pause. So the average takes one measurement per round trip, as in TCP (RFC 6298).
    const wasSentBeforeLastMeasurement = receivedAt - ms < this.#measuredAt;
    if (wasSentBeforeLastMeasurement) return;

    this.#averageRoundTrip = this.#averageRoundTrip === 0 ? roundTrip : smoothed(this.#averageRoundTrip, roundTrip);
    this.#measuredAt = receivedAt;
  }

  /** How long the server may take for one command. A timeout that the user has configured does not adapt. */
  get commandTimeout(): number {
    if (this.configuredTimeout !== undefined) return this.configuredTimeout;

    const roundTrip = Math.max(this.#averageRoundTrip, this.#recentRoundTrip);
    return Math.max(COMMAND_TIMEOUT_MS, Math.ceil(ROUND_TRIPS_PER_COMMAND * roundTrip));
  }

  /** The timeout for connecting and completing the handshake. */
  get openingTimeout(): number {
    return Math.min(Math.max(COMMAND_TIMEOUTS_PER_OPENING * this.commandTimeout, MIN_OPENING_MS), MAX_OPENING_MS);
  }
}

function smoothed(average: number, latest: number): number {
  return average + (latest - average) * SMOOTHING;
}
