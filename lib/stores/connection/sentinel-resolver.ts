import type { Redis } from 'ioredis';
import { addressOf, nameOf, reachable } from './address.js';
import { hedgedQuery } from './hedged-query.js';
import { Connection } from './connection.js';
import type { ServerOptions } from './endpoint.js';
import { notSentFailure } from './redis-failure.js';
import type { ServerRoute } from './server-route.js';
import type { CreateClient, Session } from './session.js';
import { startStallTolerantTimer } from './stall-tolerant-timer.js';

/** The channel on which a Sentinel names a new master. */
const SWITCHES = '+switch-master';

/** Sentinels tell each other of a new master within two seconds. Until then, some still name the old one. */
const HEARSAY_MS = 5_000;

/** How often this process makes sure that it runs. No Sentinel replaces a master that is away for a shorter time. */
const BEAT_MS = 500;

/** After a pause, new locks wait this long at most for a Sentinel. That is enough to get past several frozen ones. */
const CHECK_TIMEOUT_MS = 1_500;

/** How many Sentinels this process listens to. */
const MOST_LISTENERS = 10;

/** Pause between attempts to listen to a Sentinel that is down. */
const LONGEST_PAUSE_MS = 10_000;

const SENTINEL_PORT = 26_379;

/**
 * Finds the master through Sentinels, and leaves it as soon as one of them names another.
 *
 * A process that was paused may have missed a failover, and the old master may still answer. So it asks the Sentinels
 * again, and holds back the replies that could give it a lock. Its connections stay open, and renewals go on.
 */
export class SentinelResolver {
  /** The Sentinels in the options, as `host:port`. They name the others. */
  readonly #first: readonly string[];
  /** All known Sentinels. The first is asked first. */
  #names: readonly string[];
  /**
   * The connections to a master, also those that are not open yet: a master that is frozen may answer when another one
   * has taken its place.
   */
  readonly #sessions = new Map<Session, string>();
  #beats: NodeJS.Timeout | undefined;
  #lastBeat = 0;
  /** Resolves when the master has been checked after each pause so far. `undefined` if it has been. */
  #check: Promise<void> | undefined;
  /** By the name of the Sentinel. */
  readonly #listeners = new Map<string, Connection>();
  /** The master that each Sentinel has named last. */
  readonly #masters = new Map<string, string>();
  /** The master that a Sentinel has named last, and when. Its answer may have come too late for the last attempt. */
  #named = { master: '', at: -Infinity };
  /** The master that was replaced last, and when. */
  #replaced = { master: '', at: 0 };

  /** `options`: the name of the master, and the addresses of some Sentinels. */
  constructor(
    private readonly options: ServerOptions,
    private readonly toSentinel: ServerRoute,
    private readonly toServer: ServerRoute,
  ) {
    const { sentinels } = options;
    this.#first = (sentinels ?? []).map(({ host = '127.0.0.1', port = SENTINEL_PORT }) => nameOf({ host, port }));
    this.#names = this.#first;
  }

  /** Makes connections to the master. */
  readonly route: ServerRoute = async (session, settings) => {
    const asked = this.#names;
    // The first may be dead or wrong, so the next question begins with another one.
    this.#names = [...asked.slice(1), ...asked.slice(0, 1)];
    const master = await this.#ask(asked).catch((reason: unknown) => {
      if (performance.now() - this.#named.at < HEARSAY_MS) return this.#named.master;
      throw new Error(`no Sentinel has named the master: ${(reason as Error).message}`);
    });
    session.closedSignal.throwIfAborted();
    this.#sessions.set(session, master);
    // After a pause, a reply may be read before the next beat.
    session.beforeEachReply(() => {
      this.#beat();
      return this.#check;
    });
    session.closedSignal.addEventListener('abort', () => {
      this.#sessions.delete(session);
      this.#listen();
    });
    this.#listen();
    return this.toServer(session, { ...settings, ...addressOf(master) });
  };

  /** The address of the master, by the first of these Sentinels that answers. */
  #ask(asked: readonly string[]): Promise<string> {
    const { name, updateSentinels } = this.options;
    const ask = async (client: Redis, index: number): Promise<string> => {
      const [master, others] = await Promise.all([
        client.call('sentinel', 'get-master-addr-by-name', String(name)) as Promise<readonly string[] | null>,
        // The user may lack the right.
        updateSentinels === false ? [] : client.call('sentinel', 'sentinels', String(name)).catch(() => []),
      ]);
      if (!master) throw notSentFailure(`the Sentinel knows no master by the name "${String(name)}"`);
      const sentinel = asked[index] ?? '';
      // All others may have been replaced since the last question.
      const present = new Set([sentinel, ...sentinelsIn(others).map((each) => this.#reachable(each)), ...this.#first]);
      this.#names = [...new Set([...this.#names.filter((each) => present.has(each)), ...present])];
      this.#listen();
      const address = this.#reachable(master.join(':'));
      this.#hear(sentinel, address);
      return address;
    };
    const routes = asked.map((sentinel) => this.#to(sentinel));
    return hedgedQuery(routes, ask);
  }

  #reachable(address: string): string {
    return reachable(address, this.options.natMap);
  }

  #to(sentinel: string): CreateClient {
    return (session) => this.toSentinel(session, addressOf(sentinel));
  }

  /**
   * A Sentinel names the master. If it named another one `before`, all connections to others end. Otherwise, it may not
   * know of the last failover yet: then this throws.
   */
  #hear(sentinel: string, master: string, before = this.#masters.get(sentinel) ?? master): void {
    this.#masters.set(sentinel, master);
    const now = performance.now();
    if (before !== master) {
      this.#replaced = { master: before, at: now };
      endUnlessAt(master, [...this.#sessions]);
    } else if (master === this.#replaced.master && now - this.#replaced.at < HEARSAY_MS) {
      throw notSentFailure('the Sentinel does not know of the failover yet');
    }
    this.#named = { master, at: now };
  }

  /** Watches for pauses of this process for as long as there is a connection to a master. */
  #watchPauses(): void {
    if (this.#sessions.size === 0) {
      clearInterval(this.#beats);
      this.#beats = undefined;
    } else if (this.#beats === undefined) {
      this.#lastBeat = performance.now();
      this.#beats = setInterval(() => this.#beat(), BEAT_MS).unref();
    }
  }

  /** Starts a check of the master if this process was paused. */
  #beat(): void {
    const hasPaused = performance.now() - this.#lastBeat > 2 * BEAT_MS;
    this.#lastBeat = performance.now();
    if (!hasPaused) return;

    // A reply only waits for the pauses before it. Otherwise, a process that is always busy would never get a lock.
    const check: Promise<void> = Promise.all([this.#check, this.#checkMaster()]).then(() => this.#onChecked(check));
    this.#check = check;
  }

  #onChecked(check: Promise<void>): void {
    if (this.#check === check) this.#check = undefined;
  }

  /** Ends the connections to a former master. If no Sentinel answers, they stay: the master may work without them. */
  #checkMaster(): Promise<void> {
    // Connections that are made later may know a newer master than this reply.
    const sessions = [...this.#sessions];

    return new Promise((resolve) => {
      const cancelTimer = startStallTolerantTimer(CHECK_TIMEOUT_MS, resolve, false);
      void this.#ask(this.#names)
        .then((master) => endUnlessAt(master, sessions))
        .catch(() => undefined)
        .finally(() => {
          cancelTimer();
          resolve();
        });
    });
  }

  /** Listens to the Sentinels for as long as there is a connection to a master. */
  #listen(): void {
    this.#watchPauses();
    const names = this.#sessions.size === 0 ? [] : this.#names.slice(0, MOST_LISTENERS);
    for (const [sentinel, listener] of this.#listeners) {
      if (names.includes(sentinel)) continue;
      this.#listeners.delete(sentinel);
      void listener.close();
    }
    for (const sentinel of names) {
      if (this.#listeners.has(sentinel)) continue;
      const listener = new Connection({
        route: this.#to(sentinel),
        handshake: (client) => client.subscribe(SWITCHES),
        onMessage: (message) => this.#onSwitch(sentinel, message),
        isBackground: true,
        longestPause: LONGEST_PAUSE_MS,
        // A Sentinel that is gone may have been replaced. The others know by which one.
        onConnectFailure: () => void this.#ask(this.#names).catch(() => undefined),
      });
      this.#listeners.set(sentinel, listener);
      listener.open();
    }
  }

  /** `message`: the name of the master, its old host and port, and the new ones. */
  #onSwitch(sentinel: string, message: string): void {
    const [name, host = '', port = '', ...master] = message.split(' ');
    if (name !== this.options.name) return;
    this.#hear(sentinel, this.#reachable(master.join(':')), this.#reachable(`${host}:${port}`));
  }
}

function endUnlessAt(master: string, sessions: readonly (readonly [Session, address: string])[]): void {
  for (const [session, address] of sessions) {
    if (address !== master) session.fail(new Error('the Sentinels name another master'));
  }
}

/** Reads the reply to `SENTINEL SENTINELS`: names and values of each in one list. */
function sentinelsIn(reply: unknown): readonly string[] {
  return (reply as readonly (readonly string[])[]).flatMap((fields) => {
    const valueOf = (name: string): string => fields[fields.indexOf(name) + 1] ?? '';
    const [host, port] = [valueOf('ip'), valueOf('port')];
    return host === '' || port === '' || valueOf('flags').includes('disconnected') ? [] : [`${host}:${port}`];
  });
}
