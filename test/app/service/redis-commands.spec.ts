import { beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { RedisLockHealthIndicator } from 'nestjs-redis-lock/terminus';
import { shaOf } from '../../support/sha-of.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { cleanUp } from '../../support/clean-up.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { liveThrough } from '../../support/life-of-locks.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { readLuaScripts } from '../../package/surface/lua-scripts.js';

/** A command that the server has run, for a client or as a part of a script. */
interface Seen {
  readonly name: string;
  readonly args: readonly string[];
  /** If the command is part of a script: the keys that the script declares. */
  readonly declared: readonly string[] | undefined;
}

/** Only one server refuses CONFIG. The others allow it, so MONITOR would reveal a CONFIG whose failure is ignored. */
const WITHOUT_CONFIG = ['--rename-command', 'CONFIG', ''];

/** Checks every command that the servers get while locks are used in all ways: one server, a Cluster and a quorum. */
describe('using locks in every way', () => {
  const seen: Seen[] = [];
  let positions: Map<string, readonly [first: number, last: number, step: number]>;

  beforeAll(async () => {
    const [single, spare, node, ...members] = await Promise.all([
      startRedis(),
      startRedis(),
      startBareCluster(WITHOUT_CONFIG),
      startRedis(),
      startRedis(),
      startRedis(),
    ]);
    await Promise.all([single, spare, node, ...members].map(({ url }) => watchCommands(url, seen)));
    const onCluster = live({ cluster: [{ host: '127.0.0.1', port: node.port }] }, node);
    const onQuorum = live(
      members.map(({ url }) => url),
      members[0],
    );
    await Promise.all([live(single.url, single), onCluster, onQuorum, liveThroughMove(spare)]);
    positions = await keyPositions(single, [...new Set(seen.map(({ name }) => name))]);
  });

  it('runs every script', async () => {
    const calls = seen.filter(({ name }) => name === 'eval' || name === 'evalsha');
    const ran = new Set(calls.map(({ args: [script = ''] }) => unescaped(script)));
    const missing = (await readLuaScripts()).filter(({ lua }) => !ran.has(lua) && !ran.has(shaOf({ lua })));
    expect(missing.map(({ name }) => name)).toEqual([]);
  });

  it('uses scripts for all locks, so every server does the same', () => {
    // Leaves out the `trial-` keys, which a process writes to check that its address still leads to the same server.
    const ofLocks = seen.filter(({ declared, args: [key = ''] }) => declared === undefined && !key.includes('trial-'));
    const asked = new Set(ofLocks.map(({ name }) => name));
    expect([...asked]).toEqual(expect.arrayContaining(['eval', 'evalsha', 'subscribe']));
    // ZADD and EXISTS come from `liveThrough()`.
    for (const name of ['set', 'get', 'del', 'delex', 'pexpire', 'pttl', 'zrem', 'publish'])
      expect(asked).not.toContain(name);
  });

  it('needs no CONFIG and no keyspace notifications', () => {
    const names = seen.map(({ name }) => name);
    expect(names).not.toContain('config');
    expect(names).not.toContain('psubscribe');
    const channels = seen.flatMap(({ name, args }) => (name === 'subscribe' ? args : []));
    expect(channels.length).toBeGreaterThan(0);
    for (const channel of channels) expect(channel).toMatch(/^lock:inbox:/);
  });

  it('uses no key that its script does not declare, and no script without keys', () => {
    const calls = seen.filter(({ name }) => name === 'eval' || name === 'evalsha');
    for (const { args } of calls) expect(Number(args[1])).toBeGreaterThan(0);
    let touched = 0;
    for (const { name, args, declared } of seen) {
      if (declared === undefined) continue;
      for (const key of keysOf(args, positions.get(name))) {
        touched += 1;
        // COMMAND counts a sharded channel as a key. The channel is in the slot of the lock.
        if (name === 'spublish') expect(declared.map(hashTag)).toContain(hashTag(key));
        else expect(declared).toContain(key);
      }
    }
    expect(touched).toBeGreaterThan(calls.length);
  });
});

/** Uses locks in all ways that send a command. */
async function live(connection: RedisLockModuleOptions['connection'] & {}, server: RedisServer): Promise<void> {
  const lock = { connection, keyPrefix: 'lock:', quantum: { handOvers: 2, ms: 20 } } as RedisLockModuleOptions;
  const processes = [await startContext({ lock }), await startContext({ lock })] as const;
  const [{ locks: one }, { locks: two }] = processes;
  await liveThrough({ processes, server, name: 'life', lockOptions: { ttl: 30_000, wait: 60_000 } });
  await one.withLock(['x', 'y', 'z'], () => undefined);
  // A quorum refuses hand-offs and permits, so their errors are ignored.
  const moved = await one.acquire('moved');
  const ticket = await moved.handOff().catch(() => moved.release());
  await (await two.acquire('moved', { ticket })).release();
  const pairs = Array.from({ length: 16 }, () => one.withLock('pairs', { permits: 2 }, (pair) => pair.extend()));
  await Promise.all(pairs.map((pair) => pair.catch(() => undefined)));
  // After Redis has refused a lock, the health check sends a trial script.
  await server.command('ACL', 'SETUSER', 'default', '-set');
  await one.withLock('refused', () => undefined).catch(() => undefined);
  await server.command('ACL', 'SETUSER', 'default', '+set');
  await new RedisLockHealthIndicator(one).check();
  await Promise.all(processes.map(({ app }) => app.close()));
}

/** Moves a holder from a server of its own to this one, which has none of its locks. */
async function liveThroughMove({ port }: RedisServer): Promise<void> {
  const proxy = await startFaultProxy((await startRedis()).port);
  const { app, locks } = await startContext({ lock: { connection: proxy.url, keyPrefix: 'lock:' } });
  const [kept] = [await locks.acquire('kept'), await locks.acquire('forced')];
  await locks.forceRelease('forced');

  // The process repeats the release of this lock in the grace period, and renews the other one after its reclaim.
  await locks.withLock('released', () => undefined);
  proxy.onCommand('Restores a lease', () => void kept.extend());
  proxy.leadTo(port);
  proxy.cut();
  await locks.withLock('late', () => undefined);
  await kept.release();
  await app.close();
}

const hashTag = (key: string): string => /\{.*?\}/u.exec(key)?.[0] ?? '';

/** Decodes a text of MONITOR, which escapes control characters and backslashes. */
function unescaped(text: string): string {
  const characters: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };
  return text.replaceAll(/\\(?:x([0-9a-f]{2})|(.))/gu, (_, code: string | undefined, letter = '') =>
    code === undefined ? (characters[letter] ?? letter) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/** Adds each command that the server runs from now on to `seen`. */
async function watchCommands(url: string, seen: Seen[]): Promise<void> {
  const client = new Redis(url, { protocol: 2 });
  const monitor = await client.monitor();
  client.disconnect();
  monitor.on('error', () => undefined);
  let declared: readonly string[] = [];
  monitor.on('monitor', (_time: string, [command = '', ...args]: string[], source: string) => {
    const name = command.toLowerCase();
    seen.push({ name, args, declared: source === 'lua' ? declared : undefined });
    if (name === 'eval' || name === 'evalsha') declared = args.slice(2, 2 + Number(args[1]));
  });
  cleanUp(() => monitor.disconnect());
}

async function keyPositions(server: RedisServer, names: readonly string[]) {
  const replies = (await server.command('COMMAND', 'INFO', ...names)) as (
    | readonly [string, number, string[], number, number, number]
    | null
  )[];
  return new Map(
    replies.flatMap((reply) => (reply === null ? [] : [[reply[0], [reply[3], reply[4], reply[5]] as const]])),
  );
}

/** Returns the keys in `args`. Position 0 is the command name, and a negative `last` counts from the end. */
function keysOf(args: readonly string[], position: readonly [number, number, number] = [0, 0, 0]): string[] {
  const [first, last, step] = position;
  if (first === 0) return [];
  const end = last < 0 ? args.length + last : last - 1;
  return args.filter((_, index) => index >= first - 1 && index <= end && (index - first + 1) % step === 0);
}
