import { createHash } from 'node:crypto';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { readLuaScripts } from './lua-scripts.js';

/** What other versions of the package, other programs and operators may rely on in Redis. */
export interface SurfaceInRedis {
  /** The type and value of each Redis key, for locks with a waiting process and for a lock with several holders. */
  readonly keys: Record<string, string>;
  readonly channels: readonly string[];
  /** SHA-1 of the code of each script, by name. */
  readonly scripts: Record<string, string>;
}

/** Reads a server on which two services compete for two locks, and share a third one. */
export async function readSurfaceInRedis(): Promise<SurfaceInRedis> {
  const server = await startRedis();
  const lock = { connection: server.url, keyPrefix: 'lock:', shutdownGrace: 0 };
  const [{ locks: holder }, { locks: waiter }] = [await startContext({ lock }), await startContext({ lock })];
  for (const key of ['plain', 'braces:{tag}']) {
    await holder.acquire(key, { metadata: 'metadata' });
    void waiter.acquire(key, { wait: Infinity }).catch(() => undefined);
    await eventually(async () => (await holder.inspect(key))?.waitingProcesses === 1);
  }
  for (const service of [holder, waiter]) await service.acquire('shared', { permits: 5, metadata: 'meta data' });
  const keys = await eventually(() => readKeysOfQueue(server));
  const channels = (await server.command('PUBSUB', 'CHANNELS')) as string[];
  const scripts = await readLuaScripts();
  return {
    keys,
    channels: [...new Set(channels.map(maskChance))].sort(),
    scripts: Object.fromEntries(scripts.map(({ name, lua }) => [name, hashOfCode(lua)])),
  };
}

/** Hashes a script without its comments, so they are free to change. This assumes that no Lua string contains `--`. */
function hashOfCode(lua: string): string {
  const code = lua.replaceAll(/\s*--.*/gu, '').trim();
  return createHash('sha1').update(code).digest('hex');
}

/** Reads all keys. Throws if a waiting process is still queued as polling, because it has not subscribed yet. */
async function readKeysOfQueue(server: RedisServer): Promise<Record<string, string>> {
  const keys = await readKeys(server);
  if (Object.values(keys).some((value) => value.startsWith('zset: poll '))) throw new Error('A process still polls.');
  return keys;
}

const READ: Readonly<Record<string, readonly [string, ...number[]]>> = {
  zset: ['ZRANGE', 0, -1],
  hash: ['HGETALL'],
  string: ['GET'],
};

async function readKeys(server: RedisServer): Promise<Record<string, string>> {
  const names = ((await server.command('KEYS', '*')) as string[]).sort();
  const values = names.map(async (name) => {
    const type = String(await server.command('TYPE', name));
    const [read, ...range] = READ[type] ?? ['TYPE'];
    return `${type}: ${maskChance(String(await server.command(read, name, ...range)))}`;
  });
  return Object.fromEntries((await Promise.all(values)).map((value, index) => [names[index], value]));
}

/** Replaces everything that differs from run to run. */
function maskChance(text: string): string {
  return text
    .replace(
      /(\.\d+\.)[\w.-]+:\d+:[a-z0-9]+#[a-z0-9]+(\S*) \d{13}/gu,
      '$1host:pid:instance#counter$2 <end of the lease>',
    )
    .replace(/(^|,\d+ )[\w.-]+:\d+:[a-z0-9]+#[a-z0-9]+/u, '$1host:pid:instance#counter')
    .replace(/(inbox:(?:.*:)?)[\w-]{12}(?=,|$)/u, '$1<12 characters>')
    .replace(/ \d+\.\d+\.\d+$/u, ' attempt.reconnects.breaks')
    .replace(/^\d{16}$/u, '<microseconds of the epoch>');
}
