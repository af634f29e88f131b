import type { Redis } from 'ioredis';
import { withKind } from '../../../api/errors/failure-kind.js';
import { nativeClock } from '../../../util/time/clock.js';
import { parseAddress } from './address.js';
import type { ServerOptions } from './endpoint.js';
import { OTHER_REPORTS_TIMEOUT_MS, SentinelGroup } from './sentinel-group.js';
import { isRecent, type SentinelReport } from './sentinel-report.js';
import type { ClientOverrides, CreateClient, Session } from './session.js';

/** The master's reply is only trusted after a Sentinel poll that began at most this long before the reply was read. */
const MAX_POLL_AGE_MS = 1_000;

/** How often a busy process polls the Sentinels. Polls start early, so a slow Sentinel does not delay lock replies. */
const POLL_INTERVAL_MS = MAX_POLL_AGE_MS - OTHER_REPORTS_TIMEOUT_MS;

/**
 * How long the Sentinel connections are kept after a dial that found no master, so that slow ones can finish opening.
 * The next dial starts within this time, and reuses them.
 */
const LINGER_MS = 2_000;

interface Poll {
  readonly startedAt: number;
  /** Resolves when this poll and all earlier ones have ended. Undefined once they have ended. */
  pending: Promise<void> | undefined;
}

/**
 * Keeps the sessions of a store on the master that the Sentinels name. There are two rules, and neither depends on a
 * message that could be missed:
 *
 * 1. `mastersOf()` derives the master from each Sentinel's last report. Sessions to other servers are closed.
 * 2. A reply that could give a caller a lock waits for a poll of the Sentinels that began at most a second before it
 *    was read.
 *
 * Polls are triggered by the master's replies, so an idle process rarely polls. A failover announcement only starts a
 * poll early. If no Sentinel replies, the sessions stay open, because the master may still work.
 */
export class SentinelResolver {
  readonly #sentinels: SentinelGroup;
  /** The master's `host:port` for each open or opening session. Undefined until the session's master is chosen. */
  readonly #masterBySession = new Map<Session, string | undefined>();
  /** The polls of the last second, the oldest first. */
  readonly #recentPolls: Poll[] = [];
  #lastPoll: Poll = { startedAt: -Infinity, pending: undefined };
  /** The master that was dialed last, unless a dial to it has failed since. */
  #master: string | undefined;
  #failedDials = 0;

  constructor(
    options: ServerOptions,
    createSentinelClient: CreateClient,
    private readonly createMasterClient: CreateClient,
  ) {
    this.#sentinels = new SentinelGroup({
      options,
      createClient: createSentinelClient,
      onChange: () => this.#leaveFormerMasters(),
      onHint: () => void this.#poll(),
    });
  }

  get reports(): readonly SentinelReport[] {
    return this.#sentinels.reports;
  }

  /** Creates a client for the current master. */
  async createClient(session: Session, overrides?: ClientOverrides): Promise<Redis> {
    session.closedSignal.throwIfAborted();
    this.#track(session);

    const polledAt = performance.now();
    await this.#poll();
    session.closedSignal.throwIfAborted();

    const master = this.#masterToDial(polledAt);
    this.#masterBySession.set(session, master);
    this.#watchDial(session, master);
    return this.createMasterClient(session, { ...overrides, ...parseAddress(master) });
  }

  /** Registers a session. The connections to the Sentinels stay open until the last session has closed. */
  #track(session: Session): void {
    this.#masterBySession.set(session, undefined);
    this.#sentinels.connect();
    session.beforeEachReply(() => this.#untilRecentPollEnded());

    const forget = (): void => {
      this.#masterBySession.delete(session);
      if (this.#masterBySession.size === 0) this.#sentinels.disconnect();
    };
    session.closedSignal.addEventListener('abort', () => {
      if (this.#masterBySession.get(session) === undefined) nativeClock.setTimer(LINGER_MS, forget, 'background');
      else forget();
    });
  }

  // Rule 1: the Sentinels' reports decide which server is the master

  /**
   * Returns the master's address. If the Sentinels' reports tie between several, the process keeps its current one. If
   * dialing that one fails, later dials try each candidate in turn.
   */
  #masterToDial(polledAt: number): string {
    const { masters, reports, error } = this.#sentinels;
    this.#master = masters.find((master) => master === this.#master) ?? masters[this.#failedDials % masters.length];

    // A report that arrived since `polledAt` is accepted even if an event-loop stall has made it old. That is safe,
    // because the master's next reply then waits for a new poll.
    const hasRecentReport = reports.some(
      (report) => report.receivedAt >= polledAt || isRecent(report, performance.now()),
    );
    if (this.#master !== undefined && hasRecentReport) return this.#master;
    throw withKind('sentinel', new Error(`no Sentinel has named the master: ${error?.message ?? 'no answer'}`));
  }

  /**
   * If the session closes before its master has replied, forgets the Sentinels' stale reports and switch times. They
   * only serve to keep the process on a working master, so the next dial chooses a master as a new process would.
   */
  #watchDial(session: Session, master: string): void {
    const dialedAt = performance.now();

    session.closedSignal.addEventListener('abort', () => {
      const sessions = [session, ...this.#masterBySession.keys()];
      const hasReplied = sessions.some(({ lastReceivedAt }) => lastReceivedAt >= dialedAt);
      if (hasReplied || !this.#sentinels.masters.includes(master)) return;

      this.#sentinels.forget();
      this.#master = undefined;
      this.#failedDials += 1;
    });
  }

  #leaveFormerMasters(): void {
    const { masters } = this.#sentinels;
    if (masters.length === 0) return;

    for (const [session, address] of this.#masterBySession) {
      const isFormerMaster = address !== undefined && !masters.includes(address);
      if (isFormerMaster) session.fail(withKind('sentinel', new Error('the Sentinels name another master')));
    }
  }

  // Rule 2: the master's replies wait for a recent poll

  /**
   * Returns the Sentinel poll that a reply from the master must wait for, or `undefined` if that poll has ended. This
   * picks the oldest poll that is recent enough. If replies always waited for the newest poll, a busy process might
   * never get a lock.
   */
  #untilRecentPollEnded(): Promise<void> | undefined {
    const now = performance.now();
    if (now - this.#lastPoll.startedAt > POLL_INTERVAL_MS) void this.#poll();

    this.#forgetOldPolls(now);
    return this.#recentPolls[0]?.pending;
  }

  /**
   * Polls the Sentinels. Polls resolve in start order, so the master's replies that wait for them stay in order too.
   */
  #poll(): Promise<void> {
    const startedAt = performance.now();
    const pending = Promise.all([this.#lastPoll.pending, this.#sentinels.poll()]).then(() => {
      poll.pending = undefined;
    });
    const poll: Poll = { startedAt, pending };

    this.#forgetOldPolls(startedAt);
    this.#recentPolls.push(poll);
    this.#lastPoll = poll;
    return pending;
  }

  #forgetOldPolls(now: number): void {
    while (now - (this.#recentPolls[0]?.startedAt ?? now) > MAX_POLL_AGE_MS) this.#recentPolls.shift();
  }
}
