import type { Redis } from 'ioredis';
import { formatAddress, mapAddress, parseAddress } from './address.js';
import { Connection } from './connection.js';
import type { ServerOptions } from './endpoint.js';
import { hedgedQuery } from './hedged-query.js';
import { notSentFailure } from './redis-failure.js';
import type { ClientOverrides, CreateClient, Session } from './session.js';
import { startStallTolerantTimer } from './stall-tolerant-timer.js';

/** The channel on which a Sentinel announces a new master. */
const FAILOVER_CHANNEL = '+switch-master';

/** For how long some Sentinels may still report the old master. The news takes two seconds; the rest is a margin. */
const FAILOVER_GOSSIP_MS = 5_000;

/** How often this process checks whether it has stalled. No Sentinel replaces a master after a shorter absence. */
const STALL_CHECK_INTERVAL_MS = 500;

/** After a stall, new locks wait this long at most for a Sentinel. That is enough to get past several frozen ones. */
const MASTER_CHECK_TIMEOUT_MS = 1_500;

/** How many Sentinels this process subscribes to. */
const MAX_SUBSCRIBERS = 10;

/** The longest delay between two dials to a Sentinel that is down. */
const MAX_BACKOFF_MS = 10_000;

const DEFAULT_SENTINEL_PORT = 26_379;

/**
 * Finds the master through Sentinels, and closes the sessions to it as soon as one Sentinel reports another master.
 * While any such session exists, it subscribes to the Sentinels' announcements. All addresses are `host:port`.
 *
 * A process that has stalled may have missed a failover, and the old master may still reply. So it queries the
 * Sentinels again, and holds back the replies that could give it a lock. Its sessions stay open, and renewals go on.
 */
export class SentinelResolver {
  /** The Sentinels in the options. The others are discovered through them. */
  readonly #seeds: readonly string[];
  /** All known Sentinels, in the order in which they are queried. */
  #sentinels: readonly string[];
  readonly #subscriberBySentinel = new Map<string, Connection>();
  readonly #masterBySentinel = new Map<string, string>();
  /** Includes sessions that are still opening, because a frozen master may reply after it has been replaced. */
  readonly #masterBySession = new Map<Session, string>();
  /** The latest report of any Sentinel. It may have arrived too late for the dial that requested it. */
  #lastReported = { master: '', at: -Infinity };
  #lastReplaced = { master: '', at: 0 };
  #stallTimer: NodeJS.Timeout | undefined;
  #lastStallCheckAt = 0;
  /** Resolves when the master has been checked after each stall so far. Undefined if no check is pending. */
  #pendingMasterCheck: Promise<void> | undefined;

  constructor(
    private readonly options: ServerOptions,
    private readonly createSentinelClient: CreateClient,
    private readonly createMasterClient: CreateClient,
  ) {
    const seeds = options.sentinels ?? [];
    this.#seeds = seeds.map(({ host = '127.0.0.1', port = DEFAULT_SENTINEL_PORT }) => formatAddress({ host, port }));
    this.#sentinels = this.#seeds;
  }

  /** Creates a client for the current master. */
  async createClient(session: Session, overrides?: ClientOverrides): Promise<Redis> {
    // The first Sentinel may be dead or wrong, so the next dial begins with another one.
    const sentinels = this.#sentinels;
    this.#sentinels = [...sentinels.slice(1), ...sentinels.slice(0, 1)];

    const master = await this.#findMaster(sentinels).catch((error: unknown) => {
      if (performance.now() - this.#lastReported.at < FAILOVER_GOSSIP_MS) return this.#lastReported.master;
      throw new Error(`no Sentinel has named the master: ${(error as Error).message}`);
    });

    session.closedSignal.throwIfAborted();
    this.#track(session, master);
    return this.createMasterClient(session, { ...overrides, ...parseAddress(master) });
  }

  #track(session: Session, master: string): void {
    this.#masterBySession.set(session, master);

    // After a stall, a reply may be read before the stall timer fires.
    session.beforeEachReply(() => {
      this.#checkForStall();
      return this.#pendingMasterCheck;
    });
    session.closedSignal.addEventListener('abort', () => {
      this.#masterBySession.delete(session);
      this.#reconcile();
    });

    this.#reconcile();
  }

  /** Runs the stall timer and the subscribers for as long as there is a session to a master. */
  #reconcile(): void {
    if (this.#masterBySession.size === 0) {
      this.#stopStallTimer();
      this.#subscribeOnlyTo([]);
    } else {
      this.#startStallTimer();
      this.#subscribeOnlyTo(this.#sentinels.slice(0, MAX_SUBSCRIBERS));
    }
  }

  // Queries

  /** Resolves with the master that the fastest of these Sentinels reports. */
  #findMaster(sentinels: readonly string[]): Promise<string> {
    return hedgedQuery(
      sentinels.map((sentinel) => this.#createClientAt(sentinel)),
      (client, index) => this.#query(client, sentinels[index] ?? ''),
    );
  }

  async #query(client: Redis, sentinel: string): Promise<string> {
    const name = String(this.options.name);
    const [hostAndPort, peers] = await Promise.all([
      client.call('sentinel', 'get-master-addr-by-name', name) as Promise<readonly string[] | null>,
      // The user may lack the permission to list the other Sentinels.
      this.options.updateSentinels === false ? [] : client.call('sentinel', 'sentinels', name).catch(() => []),
    ]);
    if (!hostAndPort) throw notSentFailure(`the Sentinel knows no master by the name "${name}"`);

    // Sentinels may have been replaced since the last query. Those that remain keep their order.
    const current = new Set([
      sentinel,
      ...decodeSentinels(peers).map((peer) => this.#mapAddress(peer)),
      ...this.#seeds,
    ]);
    this.#sentinels = [...new Set([...this.#sentinels.filter((known) => current.has(known)), ...current])];
    this.#reconcile();

    const master = this.#mapAddress(hostAndPort.join(':'));
    const report = this.#onMasterReported(sentinel, master, this.#masterBySentinel.get(sentinel) ?? master);
    if (report === 'outdated') throw notSentFailure('the Sentinel does not know of the failover yet');

    return master;
  }

  /**
   * A Sentinel that reports another master than before has seen a failover, so all sessions to other servers are
   * closed. The report is outdated if the Sentinel still names the master that has just been replaced.
   */
  #onMasterReported(sentinel: string, master: string, previousMaster: string): 'accepted' | 'outdated' {
    this.#masterBySentinel.set(sentinel, master);
    const now = performance.now();

    if (previousMaster !== master) {
      this.#lastReplaced = { master: previousMaster, at: now };
      failSessionsNotAt(master, [...this.#masterBySession]);
    } else if (master === this.#lastReplaced.master && now - this.#lastReplaced.at < FAILOVER_GOSSIP_MS) {
      return 'outdated';
    }

    this.#lastReported = { master, at: now };
    return 'accepted';
  }

  #mapAddress(announced: string): string {
    return mapAddress(announced, this.options.natMap);
  }

  #createClientAt(sentinel: string): CreateClient {
    return (session) => this.createSentinelClient(session, parseAddress(sentinel));
  }

  // Announcements of failovers

  #subscribeOnlyTo(sentinels: readonly string[]): void {
    for (const [sentinel, subscriber] of this.#subscriberBySentinel) {
      if (sentinels.includes(sentinel)) continue;

      this.#subscriberBySentinel.delete(sentinel);
      void subscriber.close();
    }

    for (const sentinel of sentinels) {
      if (!this.#subscriberBySentinel.has(sentinel)) this.#subscribeTo(sentinel);
    }
  }

  #subscribeTo(sentinel: string): void {
    const subscriber = new Connection({
      createClient: this.#createClientAt(sentinel),
      handshake: (client) => client.subscribe(FAILOVER_CHANNEL),
      onMessage: (message) => this.#onFailover(sentinel, message),
      isBackground: true,
      maxBackoffMs: MAX_BACKOFF_MS,
      // A Sentinel that is gone may have been replaced. A query discovers its successor.
      onConnectFailure: () => void this.#findMaster(this.#sentinels).catch(() => undefined),
    });

    this.#subscriberBySentinel.set(sentinel, subscriber);
    subscriber.open();
  }

  /** The message is `<master name> <old host> <old port> <new host> <new port>`. */
  #onFailover(sentinel: string, message: string): void {
    const [name, oldHost = '', oldPort = '', ...newHostAndPort] = message.split(' ');
    if (name !== this.options.name) return;

    const master = this.#mapAddress(newHostAndPort.join(':'));
    this.#onMasterReported(sentinel, master, this.#mapAddress(`${oldHost}:${oldPort}`));
  }

  // Stalls of this process

  #startStallTimer(): void {
    if (this.#stallTimer !== undefined) return;

    this.#lastStallCheckAt = performance.now();
    this.#stallTimer = setInterval(() => this.#checkForStall(), STALL_CHECK_INTERVAL_MS).unref();
  }

  #stopStallTimer(): void {
    clearInterval(this.#stallTimer);
    this.#stallTimer = undefined;
  }

  /** Starts a check of the master if this process has stalled. */
  #checkForStall(): void {
    const hasStalled = performance.now() - this.#lastStallCheckAt > 2 * STALL_CHECK_INTERVAL_MS;
    this.#lastStallCheckAt = performance.now();
    if (!hasStalled) return;

    // A reply only waits for the stalls before it. Otherwise, a process that is always busy would never get a lock.
    const check: Promise<void> = Promise.all([this.#pendingMasterCheck, this.#checkMaster()]).then(() => {
      if (this.#pendingMasterCheck === check) this.#pendingMasterCheck = undefined;
    });
    this.#pendingMasterCheck = check;
  }

  /** Closes the sessions to a former master. If no Sentinel replies, they stay, because the master may still work. */
  #checkMaster(): Promise<void> {
    // Sessions that are dialed from now on may know a newer master than this query finds.
    const sessions = [...this.#masterBySession];

    return new Promise((resolve) => {
      const cancelTimer = startStallTolerantTimer(MASTER_CHECK_TIMEOUT_MS, resolve, { keepsAlive: false });
      void this.#findMaster(this.#sentinels)
        .then((master) => failSessionsNotAt(master, sessions))
        .catch(() => undefined)
        .finally(() => {
          cancelTimer();
          resolve();
        });
    });
  }
}

function failSessionsNotAt(master: string, sessions: readonly (readonly [Session, address: string])[]): void {
  for (const [session, address] of sessions) {
    if (address !== master) session.fail(new Error('the Sentinels name another master'));
  }
}

/** Returns the connected Sentinels in a reply to `SENTINEL SENTINELS`. Each is a flat list of fields and values. */
function decodeSentinels(reply: unknown): readonly string[] {
  return (reply as readonly (readonly string[])[]).flatMap((fields) => {
    const valueOf = (name: string): string => fields[fields.indexOf(name) + 1] ?? '';
    const host = valueOf('ip');
    const port = valueOf('port');

    const hasAddress = host !== '' && port !== '';
    return hasAddress && !valueOf('flags').includes('disconnected') ? [`${host}:${port}`] : [];
  });
}
