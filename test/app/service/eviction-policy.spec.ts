import { beforeAll, describe, expect, it } from '@jest/globals';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { eventually } from '../../support/eventually.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';

type Connection = Exclude<RedisLockModuleOptions['connection'], undefined | readonly unknown[]>;

const EVICTING = ['allkeys-lru', 'volatile-ttl'];

/** Without a memory limit, Redis evicts nothing. */
const LIMITED = ['--maxmemory', '100mb'];

describe('a server that evicts keys', () => {
  let server: RedisServer;

  const setPolicy = (policy: string): Promise<unknown> => server.command('CONFIG', 'SET', 'maxmemory-policy', policy);
  const start = (connection: Connection): Promise<NestContext> => startContext({ lock: { connection } });
  /**
   * Takes two locks, and returns the warnings. The app queries the eviction policy before its first lock, so the reply
   * has arrived by the second.
   */
  const warnings = async ({ locks, log }: NestContext): Promise<string[]> => {
    await locks.withLock('a', () => undefined);
    await locks.withLock('b', () => undefined);
    return log.at('warn', 'error');
  };
  const options = () => ({ host: '127.0.0.1', port: server.port });

  beforeAll(async () => {
    server = await startRedis({ args: LIMITED });
  });

  it.each(EVICTING)('causes one warning, with its policy %s and the remedy', async (policy) => {
    await setPolicy(policy);
    const { locks, log } = await start(server.url);
    await eventually(() => log.at('warn').length > 0);
    await server.command('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
    await locks.withLock('a', () => undefined);
    const expected = expect.stringMatching(
      new RegExp(`maxmemory-policy ${policy}\\b.*Set maxmemory-policy noeviction`),
    );
    expect(log.at('warn').filter((text) => text.includes('maxmemory'))).toEqual([expected]);
  });

  it.each<[string, object, command: Parameters<RedisServer['command']>]>([
    ['its policy is noeviction', {}, ['CONFIG', 'SET', 'maxmemory-policy', 'noeviction']],
    ['its memory has no limit', {}, ['CONFIG', 'SET', 'maxmemory', 0]],
    [
      'it refuses INFO, and locks work',
      { username: 'quiet', password: 'secret' },
      ['ACL', 'SETUSER', 'quiet', 'on', '>secret', '~*', '&*', '+@all', '-info'],
    ],
  ])('causes no warning if %s', async (_, more, command) => {
    await setPolicy('allkeys-lru');
    await server.command(...command);
    expect(await warnings(await start({ ...options(), ...more }))).toEqual([]);
    await server.command('CONFIG', 'SET', 'maxmemory', '100mb');
  });

  it('causes a warning if the app has set enableReadyCheck: false, also on a Cluster', async () => {
    await setPolicy('allkeys-lru');
    const { port } = await startBareCluster([...LIMITED, '--maxmemory-policy', 'allkeys-lru']);
    const cluster = { cluster: [{ host: '127.0.0.1', port }], options: { redisOptions: { enableReadyCheck: false } } };

    for (const connection of [{ ...options(), enableReadyCheck: false }, cluster]) {
      const { log } = await start(connection);
      await eventually(() => log.at('warn').some((text) => text.includes('allkeys-lru')));
    }
  });

  it('is checked as soon as it is up, if it was down when the app started', async () => {
    const port = await freePort();
    const { log } = await start({ ...options(), port, retryStrategy: () => 20 });
    await startRedis({ port, args: [...LIMITED, '--maxmemory-policy', 'allkeys-lru'] });
    await eventually(() => log.at('warn').some((text) => text.includes('allkeys-lru')));
  });

  it('causes one warning if it belongs to a Cluster', async () => {
    const node = await startBareCluster([...LIMITED, '--maxmemory-policy', 'volatile-lru']);
    const started = await start({ cluster: [{ host: '127.0.0.1', port: node.port }] });
    await eventually(() => started.log.at('warn').length > 0);
    expect(await warnings(started)).toEqual([expect.stringContaining('volatile-lru')]);
  });
});
