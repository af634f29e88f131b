import { readFile, writeFile } from 'node:fs/promises';
import { startRedis, type RedisServer } from '../../../support/redis-server.js';
import { tryReplicate } from '../../../support/until-followed.js';
import type { NatMap, Topology } from './topology.js';
import { untilServers } from './until-servers.js';

const MASTER_NAME = 'mymaster';
const SENTINELS = 3;
const QUORUM = 2;
const REPLICAS = 2;
/** How often Sentinels contact each other and query the servers' roles. `untilSettled()` uses the fast periods. */
const DEFAULT_PERIODS = { 'publish-period': 2_000, 'info-period': 10_000 };
const FAST_PERIODS = { 'publish-period': 100, 'info-period': 200 };

/**
 * Shortens the ping period from 1,000 ms. A Sentinel tries to connect to the master once per period, even if the master
 * has changed since the last try. With a `downAfterMs` of about a second, it would mark a healthy new master as down
 * before connecting to it, and replace it too (`sentinelReconnectInstance()`, seen with Redis 7.0).
 */
const PING_PERIOD = { 'ping-period': 400 };

const PASSWORD = 'of-the-servers';
const SENTINEL_PASSWORD = 'of-the-sentinels';

/** The ioredis options that find the master through the Sentinels. The module's `connection` accepts them too. */
export interface SentinelConnection {
  readonly sentinels: { host: string; port: number }[];
  readonly name: string;
  readonly password: string;
  readonly sentinelPassword: string;
  readonly natMap?: NatMap;
}

/** `downAfterMs`: how long a server has to be silent before a Sentinel considers it down. */
export async function startSentinels(downAfterMs = 1_000): Promise<Sentinels> {
  const topology = new Sentinels();
  const { nodes, sentinels } = topology;
  const ofServers = ['repl-diskless-sync yes', 'repl-diskless-sync-delay 0', `masterauth ${PASSWORD}`];
  const first = await startRedis({ settings: ofServers, password: PASSWORD });
  nodes.push(first);
  const asReplica = { settings: [...ofServers, `replicaof ${first.host} ${first.port}`], password: PASSWORD };
  nodes.push(...(await Promise.all(Array.from({ length: REPLICAS }, () => startRedis(asReplica)))));
  await untilServers(() => hasReplicas(first));
  const settings = [
    `sentinel monitor ${MASTER_NAME} ${first.host} ${first.port} ${QUORUM}`,
    `sentinel down-after-milliseconds ${MASTER_NAME} ${downAfterMs}`,
    `sentinel failover-timeout ${MASTER_NAME} ${Math.max(3_000, 3 * downAfterMs)}`,
    `sentinel auth-pass ${MASTER_NAME} ${PASSWORD}`,
    `sentinel sentinel-pass ${SENTINEL_PASSWORD}`,
  ];
  const start = () => startRedis({ settings, password: SENTINEL_PASSWORD, args: ['--sentinel'] });
  sentinels.push(...(await Promise.all(Array.from({ length: SENTINELS }, start))));
  await topology.untilSettled();
  return topology;
}

async function hasReplicas(master: RedisServer): Promise<boolean> {
  const info = String(await master.command('INFO', 'replication'));
  return [...info.matchAll(/^slave\d+:.*state=online/gmu)].length === REPLICAS;
}

/** One master, two replicas and three Sentinels. Each of them can be frozen, killed and restarted. */
export class Sentinels implements Topology {
  /** The Redis servers. `nodes[0]` is the initial master. */
  readonly nodes: RedisServer[] = [];
  readonly sentinels: RedisServer[] = [];

  get connection(): SentinelConnection {
    const sentinels = this.sentinels.map(({ host, port }) => ({ host, port }));
    return { sentinels, name: MASTER_NAME, password: PASSWORD, sentinelPassword: SENTINEL_PASSWORD };
  }

  /** The server that most of the running Sentinels consider the master. */
  async master(): Promise<RedisServer> {
    const ports = await this.#ask((sentinel) => masterPort(sentinel));
    const [port] = ports.filter((one) => ports.filter((other) => other === one).length * 2 > ports.length);
    const master = this.nodes.find((node) => node.port === port);
    if (master === undefined) throw new Error(`The sentinels do not agree: ${ports.join(', ')}`);
    return master;
  }

  async masters(): Promise<RedisServer[]> {
    return [await this.master()];
  }

  ownersOf(): Promise<RedisServer[]> {
    return this.masters();
  }

  /** Requests a planned failover, and returns when a Sentinel has begun it. */
  async replace(): Promise<void> {
    // Retries, because the Sentinel replies NOGOODSLAVE or INPROG while the last failover is still under way.
    await untilServers(() => this.#running()[0]?.command('SENTINEL', 'FAILOVER', MASTER_NAME));
  }

  /** Waits until the running Sentinels agree on a master other than `from`, and that server reports the master role. */
  async untilPromoted(from: RedisServer): Promise<RedisServer> {
    const promoted = await untilServers(async () => {
      const ports = new Set(await this.#ask((sentinel) => masterPort(sentinel)));
      const [port] = ports;
      if (ports.size !== 1 || port === from.port) return undefined;
      const master = this.nodes.find((node) => node.port === port);
      const [role] = ((await master?.command('ROLE')) ?? []) as string[];
      return role === 'master' ? master : undefined;
    });
    return promoted as RedisServer;
  }

  /**
   * Waits until the next failover is possible: all other servers follow the master, and the Sentinels know each other
   * and all servers. Meanwhile the Sentinels work faster than usual. So they demote an old master at once, instead of
   * after eight seconds or more.
   */
  async untilSettled(): Promise<void> {
    await this.#setPeriods({ ...PING_PERIOD, ...FAST_PERIODS });
    await untilServers(async () => {
      const rows = (await this.#ask((sentinel) =>
        sentinel.command('SENTINEL', 'REPLICAS', MASTER_NAME),
      )) as string[][][];
      const masters = (await this.#ask((sentinel) =>
        sentinel.command('SENTINEL', 'MASTER', MASTER_NAME),
      )) as string[][];
      const areAcquainted = masters.every(
        (row) => field(row, 'num-other-sentinels') === String(SENTINELS - 1) && field(row, 'flags') === 'master',
      );
      const areKnown = rows.every((row) => row.filter((replica) => isHealthyReplica(replica)).length === REPLICAS);
      if (!areAcquainted || !areKnown) return false;

      const master = await this.master();
      const replicas = this.nodes.filter((node) => node !== master);
      return (await hasReplicas(master)) && tryReplicate(master, replicas);
    });
    await this.#setPeriods(DEFAULT_PERIODS);
  }

  /**
   * Starts a fourth Sentinel that forever reports the given server as master. It lacks the servers' password, so it
   * finds no other Sentinel and hears of no failover, as if it were cut off from them.
   */
  startOutdatedSentinel({ host, port }: RedisServer): Promise<RedisServer> {
    const settings = [`sentinel monitor ${MASTER_NAME} ${host} ${port} ${QUORUM}`];
    return startRedis({ settings, password: SENTINEL_PASSWORD, args: ['--sentinel'] });
  }

  /**
   * Restarts a Sentinel at epoch 0, with an empty server as its master. The Sentinel keeps its ID and address, as in a
   * Helm chart. Resolves with a function that restores the Sentinel's former settings.
   */
  async restartAfresh(sentinel: RedisServer): Promise<() => Promise<void>> {
    const empty = await startRedis({ password: PASSWORD });
    const restartWith = async (settings: string): Promise<void> => {
      await sentinel.kill();
      await writeFile(sentinel.configFile, settings);
      await sentinel.restart();
    };

    const former = await readFile(sentinel.configFile, 'utf8');
    const fresh = former
      .replaceAll(/^sentinel (?:known-|\w+-epoch ).*\n/gmu, '')
      .replace(/^sentinel monitor .*/mu, `sentinel monitor ${MASTER_NAME} ${empty.host} ${empty.port} ${QUORUM}`);
    await restartWith(fresh);

    return async () => {
      await restartWith(former);
      await empty.stop();
      await this.untilSettled();
    };
  }

  /** Freezes a Sentinel. First cuts its passive time after resuming (TILT) from 30 s to 1 s, to not delay failovers. */
  async freezeSentinel(sentinel: RedisServer): Promise<void> {
    await this.#setPeriods({ 'tilt-period': 1_000 });
    sentinel.freeze();
  }

  #running(): RedisServer[] {
    return this.sentinels.filter(({ state }) => state === 'running');
  }

  /** Sets timer periods with `SENTINEL DEBUG`. Sentinels before 7.0 lack that command, and keep their defaults. */
  async #setPeriods(periods: Readonly<Record<string, number>>): Promise<void> {
    const pairs = Object.entries(periods).flat();
    await this.#ask((sentinel) => sentinel.command('SENTINEL', 'DEBUG', ...pairs).catch(() => undefined));
  }

  #ask<T>(question: (sentinel: RedisServer) => Promise<T>): Promise<T[]> {
    return Promise.all(this.#running().map(question));
  }
}

async function masterPort(sentinel: RedisServer): Promise<number> {
  const [, port] = (await sentinel.command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', MASTER_NAME)) as [string, string];
  return Number(port);
}

const isHealthyReplica = (row: string[]): boolean =>
  field(row, 'flags') === 'slave' && field(row, 'master-link-status') === 'ok';

/** Returns a value from an answer of a Sentinel, which is a flat list of names and values. */
function field(row: string[], name: string): string | undefined {
  const index = row.findIndex((item, position) => position % 2 === 0 && item === name);
  return index === -1 ? undefined : row[index + 1];
}
