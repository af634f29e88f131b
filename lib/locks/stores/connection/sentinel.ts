import type { Redis } from 'ioredis';
import { COMMAND_TIMEOUT_MS } from '../../../api/constants.js';
import { mapAddress } from './address.js';
import { Connection } from './connection.js';
import type { ServerOptions } from './endpoint.js';
import { isReply, notSentFailure } from './redis-failure.js';
import { runCommand } from './script-command.js';
import { isRecent, lagsBehind, type SentinelReport, type SentinelState } from './sentinel-report.js';
import type { CreateClient } from './session.js';

/** The channel on which a Sentinel announces a new master. */
const FAILOVER_CHANNEL = '+switch-master';

/** The longest delay between two attempts to subscribe to a Sentinel that is down. */
const MAX_BACKOFF_MS = 10_000;

/**
 * How long a process remembers the report of a Sentinel that is down, and a master switch that it has seen. A new
 * process knows neither, so without this limit, old and new processes could use different masters forever.
 */
const MEMORY_MS = 30_000;

export interface SentinelInit {
  readonly options: ServerOptions;
  readonly createClient: CreateClient;
  /** Called when the Sentinel's `report` or `isDown` may have changed. */
  readonly onChange: () => void;
  /** Called when the reports may be outdated. This only starts the next poll early, so a missed call is harmless. */
  readonly onHint: () => void;
}

/** Each Sentinel needs two connections, because a subscribed connection cannot send queries. */
interface Connections {
  readonly queries: Connection;
  readonly hints: Connection;
}

/** Owns the connections to one Sentinel, and that Sentinel's last report. The report is kept after a disconnect. */
export class Sentinel implements SentinelState {
  #report: SentinelReport | undefined;
  /** The reply from which the report has its master and epoch, and the ioredis client over which it arrived. */
  #source: { readonly reply: SentinelReport; readonly client: Redis } | undefined;
  #error: Error | undefined;
  #connections: Connections | undefined;

  constructor(
    readonly address: string,
    private readonly init: SentinelInit,
  ) {}

  get report(): SentinelReport | undefined {
    const report = this.#report;
    const forgottenUntil = performance.now() - MEMORY_MS;
    if (report === undefined || (this.isDown && report.receivedAt < forgottenUntil)) return undefined;

    return report.switchedAt < forgottenUntil ? { ...report, switchedAt: 0 } : report;
  }

  get isDown(): boolean {
    return this.#error !== undefined;
  }

  /** Why this Sentinel counts as down. Undefined while it is up. */
  get error(): Error | undefined {
    return this.#error;
  }

  /** Updates the report, and connects if necessary. Rejects at once if the connection is down. */
  async query(): Promise<void> {
    this.#connections ??= this.#connect();
    const connections = this.#connections;

    try {
      await runCommand(connections.queries, (client) => this.#fetchReport(client));
    } catch (failure) {
      // A query that `disconnect()` has cut short says nothing about the Sentinel.
      if (connections === this.#connections) {
        this.#error = ((failure as Error).cause ?? failure) as Error;
        this.init.onChange();
      }
      throw failure;
    }
  }

  /** Marks this Sentinel as down if it has not replied since the poll started. Its next reply clears that. */
  onPollEnded(startedAt: number): void {
    const hasReplied = this.#report !== undefined && this.#report.receivedAt >= startedAt;
    if (hasReplied || this.isDown) return;

    this.#error = new Error('no answer');
    this.init.onChange();
  }

  /** Forgets when this Sentinel switched masters. If it is down and its report is stale, drops the whole report. */
  forget(): void {
    const report = this.#report;
    if (report === undefined) return;

    const isSilent = this.isDown && !isRecent(report, performance.now());
    this.#report = isSilent ? undefined : { ...report, switchedAt: 0 };
  }

  /** Dials again, because the address may lead to another Sentinel by now. */
  reconnect(): void {
    this.#connections?.queries.reconnect();
  }

  /** Closes both connections. The next query opens them again. */
  disconnect(): void {
    this.#connections?.queries.closeNow();
    this.#connections?.hints.closeNow();
    this.#connections = undefined;
  }

  #connect(): Connections {
    const { options, createClient, onHint } = this.init;

    const queries = new Connection({
      createClient,
      handshake: (client) => this.#fetchReport(client),
      // Locks wait for these queries, so the timeout is fixed. If stalls raised it, later stalls would block longer.
      commandTimeout: COMMAND_TIMEOUT_MS,
      isBackground: true,
    });
    const hints = new Connection({
      createClient,
      handshake: (client) => client.subscribe(FAILOVER_CHANNEL),
      isBackground: true,
      maxBackoffMs: MAX_BACKOFF_MS,
      // A failover message begins with the master's name. Messages about other masters are ignored.
      onMessage: (message) => (message.startsWith(`${options.name} `) ? onHint() : undefined),
      onOpen: onHint,
      // An unreachable Sentinel may have been replaced. Polling the others finds its successor.
      onConnectFailure: onHint,
    });

    hints.open();
    return { queries, hints };
  }

  /**
   * Updates the report. The address in `SENTINEL MASTER` is ignored: the Sentinel that leads a failover shows the old
   * address there with the new epoch (seen in Redis 7.0). The epoch is read first, so is never newer than the address.
   */
  async #fetchReport(client: Redis): Promise<void> {
    const { name, natMap, updateSentinels } = this.init.options;
    const ask = (question: string): Promise<unknown> => client.call('sentinel', question, String(name));

    const [details, hostAndPort, peers] = (await Promise.all([
      ask('master').catch(emptyIfRefused),
      ask('get-master-addr-by-name'),
      updateSentinels === false ? [] : ask('sentinels').catch(emptyIfRefused),
    ])) as readonly [Fields, readonly string[] | null, readonly Fields[]];

    // The Sentinel does not know this master, for example after `SENTINEL REMOVE`. Discard its earlier report.
    if (!hostAndPort) {
      this.#report = undefined;
      this.#source = undefined;
      throw notSentFailure(`the Sentinel does not know a master named "${name}"`);
    }

    const master = mapAddress(hostAndPort.join(':'), natMap);
    const epoch = valueOf(details, 'config-epoch');

    const reply: SentinelReport = {
      sentinel: this.address,
      master,
      epoch: epoch === undefined ? undefined : Number(epoch),
      switchedAt: this.#switchedAt(master, client),
      receivedAt: performance.now(),
      peers: peers.flatMap((fields) => decodePeer(fields, natMap)),
    };
    this.#record(reply, client);
    this.#error = undefined;
    this.init.onChange();
  }

  /**
   * Behind a load balancer, a new socket may lead to a Sentinel that lags behind the previous one. Its reply must not
   * send the process back to the former master. Its peers are still used, because they include the previous Sentinel.
   */
  #record(reply: SentinelReport, client: Redis): void {
    const source = this.#source;

    if (source !== undefined && source.client !== client && lagsBehind(reply, source.reply)) {
      this.#report = { ...reply, master: source.reply.master, epoch: source.reply.epoch };
    } else {
      this.#report = reply;
      this.#source = { reply, client };
    }
  }

  /**
   * When this Sentinel switched to `master`, or 0 if unknown. The old and the new report must come over one socket. On
   * a new socket, the Sentinel may have restarted with fresh settings, or a load balancer may have picked another one.
   */
  #switchedAt(master: string, client: Redis): number {
    const previous = this.#report;
    if (previous === undefined) return 0;
    if (previous.master === master) return previous.switchedAt;
    return client === this.#source?.client ? performance.now() : 0;
  }
}

/** A Sentinel reply in the form `[name, value, name, value, ...]`. */
type Fields = readonly string[];

function valueOf(fields: Fields, name: string): string | undefined {
  return fields.find((_, index) => index % 2 === 1 && fields[index - 1] === name);
}

function decodePeer(fields: Fields, natMap: ServerOptions['natMap']): SentinelReport['peers'] {
  const [host, port, flags = ''] = ['ip', 'port', 'flags'].map((name) => valueOf(fields, name));
  if (!host || !port) return [];

  return [{ address: mapAddress(`${host}:${port}`, natMap), isUp: !/\b(?:disconnected|s_down)\b/u.test(flags) }];
}

/** Treats a refused query as an empty reply. The Redis user only needs permission to ask for the master's address. */
function emptyIfRefused(error: unknown): readonly never[] {
  if (isReply(error)) return [];
  throw error;
}
