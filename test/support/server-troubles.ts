import { mkdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { eventually } from './eventually.js';
import type { RedisServer } from './redis-server.js';
import { sendCommand } from './send-command.js';

/** A fault that keeps a running Redis server from granting locks. */
export interface Trouble {
  /** Causes the fault. Resolves with a function that repairs the server. */
  readonly begin: (server: RedisServer) => Promise<() => unknown>;
  /** Matches the part of an error or log message that names the cause. */
  readonly cause: RegExp;
  /** Matches the part of an error or log message that suggests the remedy. */
  readonly remedy: RegExp;
  /** Whether the server still replies to a read of a lock. */
  readonly allowsReads: boolean;
}

async function configure(server: RedisServer, name: string, value: string | number): Promise<() => unknown> {
  const [, before = ''] = (await server.command('CONFIG', 'GET', name)) as string[];
  await server.command('CONFIG', 'SET', name, value);
  return () => server.command('CONFIG', 'SET', name, before);
}

async function save(server: RedisServer, outcome: 'ok' | 'err'): Promise<void> {
  await eventually(() => server.command('BGSAVE'));
  await eventually(async () => String(await server.command('INFO')).includes(`rdb_last_bgsave_status:${outcome}`));
}

/** Makes snapshots fail, as on a full disk, by putting a folder where the snapshot file belongs. */
async function breakDisk(server: RedisServer): Promise<() => unknown> {
  const [, folder = ''] = (await server.command('CONFIG', 'GET', 'dir')) as string[];
  const snapshot = join(folder, 'dump.rdb');
  await rm(snapshot, { force: true });
  await mkdir(snapshot);
  await server.command('CONFIG', 'SET', 'save', '3600 1');
  await save(server, 'err');

  return async () => {
    await rmdir(snapshot);
    await save(server, 'ok');
  };
}

export const TROUBLES = {
  'full memory': {
    begin: (server) => configure(server, 'maxmemory', 1),
    cause: /OOM/u,
    remedy: /raise maxmemory/u,
    allowsReads: true,
  },
  'too few replicas': {
    begin: (server) => configure(server, 'min-replicas-to-write', 5),
    cause: /NOREPLICAS/u,
    remedy: /min-replicas-to-write/u,
    allowsReads: true,
  },
  'a missing right': {
    begin: async (server) => {
      await server.command('ACL', 'SETUSER', 'default', '-set');
      return () => server.command('ACL', 'SETUSER', 'default', '+set');
    },
    cause: /NOPERM/u,
    remedy: /\+set\b/u,
    allowsReads: true,
  },
  'a failed disk': { begin: breakDisk, cause: /MISCONF/u, remedy: /Repair the disk/u, allowsReads: true },
  'a read-only server': {
    begin: async (server) => {
      await server.command('REPLICAOF', '127.0.0.1', 1);
      return () => server.command('REPLICAOF', 'NO', 'ONE');
    },
    cause: /READONLY|replica/u,
    remedy: /failover/u,
    allowsReads: false,
  },
  'an unreachable server': {
    begin: async (server) => {
      server.freeze();
      return () => server.resume();
    },
    cause: /no reply|timed out|does not reply|connection/u,
    remedy: /server is running/u,
    allowsReads: false,
  },
} satisfies Record<string, Trouble>;

const isRedis6 = String(await sendCommand(process.env.TEST_REDIS_URL ?? '', 'INFO')).includes('redis_version:6.');

/** True if the fault blocks locks on the Redis under test. Redis 6.2 ignores `min-replicas-to-write` in scripts. */
export const stopsLocks = (trouble: Trouble): boolean => !isRedis6 || trouble !== TROUBLES['too few replicas'];
