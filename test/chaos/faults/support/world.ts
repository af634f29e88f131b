import type { Redis } from 'ioredis';
import type { RedisLockModuleOptions, RedisLockService } from 'nestjs-redis-lock';
import type { Fault } from '../../harness/faults/fault.js';
import { addUser, FIRST_USER } from '../../harness/faults/of-the-server.js';
import type { Site } from '../../harness/faults/strike.js';
import { startUnder, type Conditions, type Setup } from '../../harness/servers/conditions.js';
import type { TopologyName } from '../../harness/servers/start-topology.js';
import type { Topology } from '../../harness/servers/topology.js';
import { startFaultProxy, type FaultProxy } from '../../../support/fault-proxy.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { warmUp } from '../../../support/warm-up.js';
import { blockEventLoop } from '../../../support/block-event-loop.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { KINDS, type Kind } from './kinds.js';

const PREFIX = 'lock:';
/** The apps' `commandTimeout`. */
export const COMMAND_TIMEOUT = 1_000;
const CLOSE_GRACE = 0;
/** The grace period of apps that shut down. */
export const LEAVE_GRACE = 200;

/** How long a master has to be silent before a replica takes over. */
export const DOWN_AFTER_MS = 800;

/** If a fault breaks no connection, only the apps' check every 25 s detects it. This interval replaces the 25 s. */
const CHECK_INTERVAL_MS = 300;

/** An app with one kind of connection. */
export interface App {
  readonly kind: Kind;
  readonly locks: RedisLockService;
  /** A second app with the same connection. The "shutting down" stage closes it during the fault. */
  readonly leaving: NestContext;
  /** An app that uses the same keys without the proxy. */
  readonly outside: RedisLockService;
}

/** The apps and their servers. */
export interface World extends Site {
  readonly apps: readonly App[];
  /** How long the fault has blocked this process on purpose. No call can settle meanwhile. */
  blockedMs(): number;
  /** The value of the key on a majority of the servers that store it. */
  valueOf(app: App, key: string): Promise<string | null>;
  /** How often the log says that a lock on this key was lost. */
  loggedLosses(key: string): number;
}

/** Starts the apps and proxies that this fault needs. */
export type Opener = (fault: Fault) => Promise<World>;

/** What all faults of a spec share: the servers, and for each kind of client an app that bypasses the proxies. */
interface SharedSetup extends Setup {
  readonly outside: readonly NestContext[];
}

/** Starts the servers once for a whole spec. They can be reused, because they recover after each fault. */
export async function startOpener(name: TopologyName, conditions: Conditions): Promise<Opener> {
  const setup = await startUnder(name, conditions, DOWN_AFTER_MS);
  const { topology } = setup;
  const { port, password } = topology.nodes[0] as RedisServer;
  const connectionOf = ({ keyPrefix }: Kind): Topology['connection'] =>
    keyPrefix === undefined ? topology.connection : { port, password, keyPrefix };
  const startOutside = (kind: Kind) =>
    startContext({ lock: { connection: connectionOf(kind), keyPrefix: PREFIX, shutdownGrace: CLOSE_GRACE } });
  const outside = await Promise.all(KINDS[name].map(startOutside));
  return async ({ needs, isSilent = false }) => {
    if (needs === 'login') await addUser(topology.nodes[0] as RedisServer, FIRST_USER);
    const needsProxies = needs === 'proxy' || needs === 'names';
    const proxies = needsProxies ? await startProxies(topology) : new Map<RedisServer, FaultProxy>();
    const { setInterval } = globalThis;
    if (isSilent)
      globalThis.setInterval = ((work: () => void) => setInterval(work, CHECK_INTERVAL_MS)) as typeof setInterval;
    const user = needs === 'login' ? FIRST_USER : undefined;
    return openWorld(name, { ...setup, outside, proxies, user }).finally(() => (globalThis.setInterval = setInterval));
  };
}

async function openWorld(
  name: TopologyName,
  shared: SharedSetup & Pick<Required<Site>, 'proxies'> & { user: string | undefined },
): Promise<World> {
  const { topology, optionsFor, outside, proxies, user } = shared;
  const contexts: NestContext[] = [];
  const appClients: Redis[] = [];
  const logIn = (username: string): void =>
    appClients.forEach(({ options }) => Object.assign(options, { username, password: 'any' }));
  const open = async (options: RedisLockModuleOptions, shutdownGrace: number): Promise<NestContext> => {
    const context = await startContext({
      lock: { ...options, keyPrefix: PREFIX, shutdownGrace, commandTimeout: COMMAND_TIMEOUT },
    });
    contexts.push(context);
    await warmUp(context.locks, `warm ${contexts.length}`);
    return context;
  };
  const openApp = async (kind: Kind, index: number): Promise<App> => {
    const plain = { connection: throughProxies(topology.connection, proxies) };
    const given = index === 0 ? await optionsFor(plain.connection) : plain;
    const options = { ...given, connection: kind.open(given.connection) };
    appClients.push(options.connection as Redis);
    if (user !== undefined) logIn(user);
    const [{ locks }, leaving] = [await open(options, CLOSE_GRACE), await open(options, LEAVE_GRACE)];
    return { kind, locks, leaving, outside: (outside[index] as NestContext).locks };
  };
  const apps = await Promise.all(KINDS[name].map(openApp));
  let blockedMs = 0;
  return {
    name,
    topology,
    proxies,
    apps,
    block: (ms) => {
      blockedMs += ms;
      blockEventLoop(ms);
    },
    blockedMs: () => blockedMs,
    logIn,
    scaled: (ms) => ms,
    valueOf: ({ kind }, key) => valueAt(topology, `${kind.keyPrefix ?? ''}${PREFIX}${key}`),
    // All apps of a process share the logger of Nest.
    loggedLosses: (key) =>
      contexts.flatMap(({ log }) => log.at('warn')).filter((text) => text.includes(`"${key}" was lost`)).length,
  };
}

/** Starts a proxy in front of each server. */
export async function startProxies({ nodes }: Topology): Promise<Map<RedisServer, FaultProxy>> {
  const start = async (node: RedisServer) => [node, await startFaultProxy(node.port)] as const;
  return new Map(await Promise.all(nodes.map(start)));
}

/** Returns the same connection, with each server's address replaced by the address of its proxy. */
export function throughProxies(connection: any, proxies: ReadonlyMap<RedisServer, FaultProxy>): any {
  if (proxies.size === 0) return connection;
  // Uses a host name instead of an IP address, so that the "slow names" fault can delay its lookup.
  const host = 'localhost';
  const natMap = Object.fromEntries(
    [...proxies].map(([node, { url }]) => [`${node.host}:${node.port}`, { host, port: Number(new URL(url).port) }]),
  );
  const urls = [...proxies].map(([node, { url }]) =>
    node.url.replace(`${node.host}:${node.port}`, `${host}:${new URL(url).port}`),
  );
  if (typeof connection === 'string') return urls[0];
  if (Array.isArray(connection)) return urls;
  return 'sentinels' in connection
    ? { ...connection, natMap }
    : { cluster: Object.values(natMap), options: { ...connection.options, natMap } };
}

async function valueAt(topology: Topology, stored: string): Promise<string | null> {
  const owners = await topology.ownersOf(stored);
  const values = (await Promise.all(owners.map((node) => node.command('GET', stored)))) as (string | null)[];
  return values.find((value) => values.filter((other) => other === value).length * 2 > values.length) ?? null;
}
