import { expect, it } from '@jest/globals';
import { startBareCluster } from '../../support/bare-cluster.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { runCompiled } from '../../support/run-compiled.js';

/** Each topology has its own servers, because other specs need the shared server to keep its scripts. */
const TOPOLOGIES = {
  'one server': async () => {
    const { url } = await startRedis();
    return { connection: url, urls: [url] };
  },
  'a Cluster': async () => {
    const { port } = await startBareCluster();
    return { connection: { cluster: [{ host: '127.0.0.1', port }] }, urls: [`redis://127.0.0.1:${port}`] };
  },
  'a quorum': async () => {
    const urls = (await Promise.all([startRedis(), startRedis(), startRedis()])).map(({ url }) => url);
    return { connection: urls, urls };
  },
};

it.each([
  ['held locks', 'one server', 'ioredis 6'],
  ['held locks', 'one server', 'ioredis 5'],
  ['held locks', 'a Cluster', 'ioredis 6'],
  ['held locks', 'a quorum', 'ioredis 6'],
  ['releases in flight', 'one server', 'ioredis 6'],
  ['releases in flight', 'one server', 'ioredis 5'],
  ['releases in flight', 'a Cluster', 'ioredis 6'],
  ['releases in flight', 'a quorum', 'ioredis 6'],
  ['releases in the backlog', 'one server', 'ioredis 6'],
] as const)(
  'a process that exits after Redis has lost its scripts leaves no lock and no queue behind: %s, on %s, with %s',
  async (STATE, where, LIBRARY) => {
    const { connection, urls } = await TOPOLOGIES[where]();
    const { locks } = await startContext({ lock: { connection, keyPrefix: 'lock:' } });
    const held = await locks.acquire('of the test');

    const env = { STATE, LIBRARY, CONNECTION: JSON.stringify(connection), SERVERS: JSON.stringify(urls) };
    const { exited, output } = await runCompiled('app/service/programs/exit-after-script-flush.ts', env);
    await exited;
    expect(output()).toBe('');

    const left: string[] = [];
    for await (const { key } of locks.list()) left.push(key);
    expect(left).toEqual(['of the test']);
    expect((await locks.inspect('of the test'))?.waitingProcesses).toBe(0);
    await held.release();
  },
);
