import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import type { Connection } from 'nestjs-redis-lock';
import { keyOf } from '../../../lib/locks/stores/redis/redis-keys.js';
import { Workers } from '../../chaos/harness/workers/workers.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { eventually } from '../../support/eventually.js';
import { grant, grants, LEAST_ACL, PASSWORD, urlFor } from '../../support/least-acl.js';
import { liveThrough } from '../../support/life-of-locks.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { rejection, watch } from '../../support/watch.js';

/** The permissions for wake-ups. Without them, waiting processes poll. */
const OF_WAKING = ['&lock:inbox:*', '+publish', '+subscribe'];
const LONG_WAIT = { ttl: 30_000, wait: 60_000 };

/** Runs two processes with this user. Returns what went wrong, and all warnings. */
async function live(
  server: RedisServer,
  { name, connection }: { name: string; connection: Connection },
): Promise<{ failures: string[]; log: string[] }> {
  const lock = { connection, keyPrefix: 'lock:', shutdownGrace: 0, quantum: { handOvers: 1 } };
  const processes: [NestContext, NestContext] = [await startContext({ lock }), await startContext({ lock })];
  const failures = await liveThrough({ processes, server, name, lockOptions: LONG_WAIT });
  await Promise.all(processes.map(({ app }) => app.close()));
  // Two apps in one process share the logger of the second one.
  const log = processes.flatMap(({ log }) => log.at('warn', 'error'));
  return { failures, log: log.filter((line) => !line.includes(`"${name}-forceRelease" was lost`)) };
}

// ioredis warns on the console if its user may not run INFO.
beforeAll(() => {
  jest.spyOn(console, 'warn').mockImplementation(() => undefined);
});
afterAll(() => {
  jest.restoreAllMocks();
});

describe('the ACL permissions of a Redis user', () => {
  const rules = LEAST_ACL.server;
  let server: RedisServer;

  /** Runs `live()` without one permission. `stores/redis-missing-permissions.spec.ts` covers those not tried here. */
  const liveWithout = async (missing = '') => {
    const name = `user-${rules.indexOf(missing)}`;
    await grant(
      server,
      rules.filter((rule) => rule !== missing),
      name,
    );
    const connection = { host: '127.0.0.1', port: server.port, username: name, password: PASSWORD };
    return live(server, { name, connection });
  };

  beforeAll(async () => {
    server = await startRedis();
  });

  it('that the documentation names are enough for everything, and cause no warning', async () => {
    expect(await liveWithout()).toEqual({ failures: [], log: [] });
  });

  it.each(OF_WAKING)('without %s, waiting processes poll, and each logs one warning', async (right) => {
    const { failures, log } = await liveWithout(right);
    expect(failures).toEqual([]);
    expect(log).toHaveLength(2);
    for (const line of log)
      expect(line).toMatch(/Redis refuses SUBSCRIBE or PUBLISH.*(?:publish|subscribe|channel).*\bpoll\b/iu);
  });

  it('a writer that died in the queue does not keep readers out', async () => {
    await grant(server, rules);
    const lock = { connection: urlFor(server), keyPrefix: 'lock:', shutdownGrace: 0 };
    const [{ locks: one }, { locks: two }] = [await startContext({ lock }), await startContext({ lock })];
    const reader = await one.acquire('a', { shared: true });
    const workers = new Workers();
    await workers.start(server.url);
    // Wait until the writer is queued, and can be woken.
    await eventually(async () => {
      const queue = keyOf({ clientPrefix: '', prefix: 'lock:' }, 'a', 'queue');
      const [place = ''] = (await server.command('ZRANGE', queue, 0, 0)) as string[];
      return place !== '' && !place.startsWith('poll ');
    }, HANG_TIMEOUT_MS);
    await workers.kill();
    const next = watch(two.acquire('a', { shared: true, wait: Infinity }));
    await eventually(() => next.value?.isHeld);
    for (const held of [reader, next.value]) await held?.release();
  });
});

describe('the ACL permissions of a Redis Cluster user', () => {
  const rules = LEAST_ACL.cluster;
  const ofCluster = grants(rules).filter((right) => !LEAST_ACL.server.includes(right));
  let server: RedisServer;

  const connectionOf = (username: string): Connection => ({
    cluster: [{ host: '127.0.0.1', port: server.port }],
    options: { redisOptions: { username, password: PASSWORD } },
  });

  beforeAll(async () => {
    server = await startBareCluster();
  });

  it('that the documentation names are enough for everything, and cause no warning', async () => {
    await grant(server, rules);
    expect(await live(server, { name: 'all', connection: connectionOf('locks') })).toEqual({ failures: [], log: [] });
  });

  it.each(ofCluster)('without %s, the error names it', async (right) => {
    await grant(
      server,
      rules.filter((rule) => rule !== right),
      'some',
    );
    const lock = { connection: connectionOf('some'), shutdownGrace: 0 };
    const { locks } = await startContext({ lock });
    const error = await rejection(locks.acquire('a', { backendWait: 1_000 }));
    // Redis 6.2 does not name the subcommand.
    const words = new RegExp(`${right.slice(1).replace('|', '\\|')}|'cluster' command or its subcommand`, 'u');
    expect(error).toMatchObject({ code: 'LOCK_BACKEND', message: expect.stringMatching(words) });
  });
});
