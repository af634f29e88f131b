import { nativeClock } from '../../../util/time/clock.js';
import { Stopwatch } from '../../../util/time/stopwatch.js';
import { formatAddress, parseAddress } from './address.js';
import type { ServerOptions } from './endpoint.js';
import { mostInformative } from './hedged-query.js';
import { mastersOf, reportsOf, sentinelsToAsk, type SentinelReport } from './sentinel-report.js';
import { Sentinel, type SentinelInit } from './sentinel.js';
import type { CreateClient } from './session.js';

/** How long a poll of the Sentinels waits for the first one to reply. */
const FIRST_REPORT_TIMEOUT_MS = 1_500;

/** How long a poll waits for more Sentinels after the first reply. A slow one may be alone in knowing of a failover. */
export const OTHER_REPORTS_TIMEOUT_MS = 400;

const DEFAULT_SENTINEL_PORT = 26_379;

/** The Sentinels that monitor one master. Whenever one replies or fails, `sentinelsToAsk()` picks which to keep. */
export class SentinelGroup {
  readonly #seeds: readonly string[];
  #sentinels: readonly Sentinel[];
  #isConnected = false;

  constructor(private readonly init: SentinelInit) {
    this.#seeds = seedsOf(init.options);
    this.#sentinels = this.#seeds.map((address) => this.#create(address));
  }

  get reports(): readonly SentinelReport[] {
    return reportsOf(this.#sentinels);
  }

  /** The master's address. There are several if the Sentinels' reports tie, and none if there is no report. */
  get masters(): readonly string[] {
    return mastersOf(this.#seeds, this.reports);
  }

  /** The most informative error among the Sentinels that are down. Undefined if none is down. */
  get error(): Error | undefined {
    return mostInformative(this.#sentinels.flatMap(({ error }) => error ?? []));
  }

  /** Enables polling. Reconnects to the configured Sentinels (seeds), whose addresses may now lead elsewhere. */
  connect(): void {
    this.#isConnected = true;
    for (const sentinel of this.#sentinels) {
      if (this.#seeds.includes(sentinel.address)) sentinel.reconnect();
    }
  }

  /** Closes the connections to all Sentinels, but keeps their last reports. */
  disconnect(): void {
    this.#isConnected = false;
    for (const sentinel of this.#sentinels) sentinel.disconnect();
  }

  /** Forgets what a new process would not know: the reports of silent Sentinels, and when each one switched masters. */
  forget(): void {
    for (const sentinel of this.#sentinels) sentinel.forget();
  }

  /** Queries each Sentinel once. Never rejects. A reply that arrives after the poll has ended is still recorded. */
  async poll(): Promise<void> {
    const startedAt = performance.now();
    const queries = new Map<Sentinel, Promise<void>>();

    this.#queryNewSentinels(queries);
    await waitAtMost(FIRST_REPORT_TIMEOUT_MS, Promise.any(queries.values()));
    await waitAtMost(OTHER_REPORTS_TIMEOUT_MS, this.#untilAllReplied(queries));

    // A poll that `disconnect()` has cut short says nothing about the Sentinels.
    if (!this.#isConnected) return;
    for (const sentinel of queries.keys()) sentinel.onPollEnded(startedAt);
  }

  /** Waits for all Sentinels, including newly reported ones. Skips those that are down: they would delay each poll. */
  async #untilAllReplied(queries: Map<Sentinel, Promise<void>>): Promise<void> {
    this.#queryNewSentinels(queries);
    const expected = [...queries].flatMap(([{ isDown }, query]) => (isDown ? [] : query));
    await Promise.allSettled(expected);

    const hasDiscoveredMore = this.#sentinels.some((sentinel) => !queries.has(sentinel));
    if (hasDiscoveredMore && this.#isConnected) await this.#untilAllReplied(queries);
  }

  #queryNewSentinels(queries: Map<Sentinel, Promise<void>>): void {
    if (!this.#isConnected) return;

    for (const sentinel of this.#sentinels) {
      if (queries.has(sentinel)) continue;

      const query = sentinel.query();
      // If the Sentinel is down, its query may never be awaited, and an unhandled rejection would end the process.
      query.catch(() => undefined);
      queries.set(sentinel, query);
    }
  }

  #onChange(): void {
    const before = this.#sentinels;
    this.#sentinels = sentinelsToAsk(this.#seeds, before).map(
      (address) => before.find((sentinel) => sentinel.address === address) ?? this.#create(address),
    );
    for (const sentinel of before) {
      if (!this.#sentinels.includes(sentinel)) sentinel.disconnect();
    }

    this.init.onChange();
  }

  #create(address: string): Sentinel {
    const createClient: CreateClient = (session) => this.init.createClient(session, parseAddress(address));
    return new Sentinel(address, { ...this.init, createClient, onChange: () => this.#onChange() });
  }
}

function seedsOf({ sentinels }: ServerOptions): readonly string[] {
  const addresses = (sentinels ?? []).map(({ host = '127.0.0.1', port = DEFAULT_SENTINEL_PORT }) =>
    formatAddress({ host, port }),
  );
  return [...new Set(addresses)];
}

/** Resolves when the promise settles, or when the time is up. */
function waitAtMost(ms: number, promise: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const stopwatch = new Stopwatch(nativeClock, ms, { onLimit: resolve });
    const end = (): void => {
      stopwatch.stop();
      resolve();
    };
    promise.then(end, end);
  });
}
