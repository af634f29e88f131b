import { beforeAll, describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { startCluster, type TestCluster } from '../../chaos/harness/servers/redis-cluster.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { leaveJobRecord } from '../../support/job-records.js';
import { grant, LEAST_ACL, urlFor } from '../../support/least-acl.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { run, runJson, startLocks } from './run-command.js';

/** No renewal is due during a test, so a holder only learns of a forced release if the CLI notifies it. */
const LONG = { ttl: 3_600_000 };

/** These keys are spread over all three masters. */
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
const ALL_LOCKS = { code: 0, locks: KEYS.map((key) => ({ key })) };

const holdAll = (locks: RedisLockService): Promise<unknown> => Promise.all(KEYS.map((key) => locks.acquire(key, LONG)));
const failure = (text: string): object => ({ code: 3, error: expect.stringContaining(text) });

async function checkRoles(...args: string[]): Promise<object> {
  const { code, findings } = await runJson(['check', ...args]);
  const roles = (findings as { check: string; level: string }[]).filter(({ check }) => check === 'role');
  return { code, warnings: roles.filter(({ level }) => level === 'warning').length };
}

describe('the CLI with one node of a Cluster, and without --cluster', () => {
  let cluster: TestCluster;
  let locks: RedisLockService;

  const otherMaster = async (stored: string): Promise<RedisServer> => {
    const owner = await cluster.ownerOf(stored);
    return (await cluster.masters()).find((node) => node !== owner) as RedisServer;
  };

  beforeAll(async () => {
    cluster = await startCluster({ replicas: 1 });
    for (const node of cluster.nodes) await grant(node, [...LEAST_ACL.server, '+scan']);
    locks = await startLocks({ connection: cluster.connection });
    await holdAll(locks);
    await leaveJobRecord(locks, 'export', { next: Date.now() + LONG.ttl, state: 'failed' });
  });

  it('lists all locks and jobs, from each master and from a replica', async () => {
    for (const { host, port, url } of cluster.nodes) {
      expect(await runJson(['list'], { REDIS_HOST: host, REDIS_PORT: `${port}` })).toMatchObject(ALL_LOCKS);
      expect(await runJson(['jobs', '--exit-code', '--url', url])).toMatchObject({
        code: 1,
        jobs: [{ name: 'export' }],
      });
    }
  });

  it('checks each master', async () => {
    const { code, findings } = await runJson(['check', '--url', cluster.nodes[3]?.url ?? '']);

    expect(code).toBe(0);
    expect((findings as { check: string }[]).filter(({ check }) => check === 'locking')).toHaveLength(3);
  });

  it('warns if an app could not use the node as a single server', async () => {
    const [{ url }, other] = [await cluster.ownerOf('{one}'), await otherMaster('{one}')];

    expect(await checkRoles('--url', url)).toEqual({ code: 0, warnings: 1 });
    expect(await checkRoles('--url', other.url, '--prefix', '{one}:')).toEqual({ code: 0, warnings: 1 });
    expect(await checkRoles('--url', url, '--prefix', '{one}:')).toEqual({ code: 0, warnings: 0 });
    expect(await checkRoles('--url', url, '--cluster')).toEqual({ code: 0, warnings: 0 });
  });

  it('finds a job on another node, and forgets it', async () => {
    await leaveJobRecord(locks, 'old', { next: Date.now() + LONG.ttl });
    const env = { REDIS_URL: (await otherMaster('lock:old')).url };

    expect(await runJson(['jobs', 'old'], env)).toMatchObject({ code: 0, jobs: [{ name: 'old' }] });
    expect(await runJson(['forget', 'old'], env)).toEqual({ code: 0, outcome: 'forgotten' });
  });

  it.each(['this', 'another'])('inspects and releases a lock on %s node, and notifies its holder', async (which) => {
    const lock = await locks.acquire('x', LONG);
    const env = { REDIS_URL: (await (which === 'this' ? cluster.ownerOf('lock:x') : otherMaster('lock:x'))).url };

    expect(await runJson(['inspect', 'x'], env)).toMatchObject({ code: 0, lock: { key: 'x' } });
    expect(await runJson(['release', 'x', '--yes'], env)).toMatchObject({ code: 0, outcome: 'released' });
    await eventually(() => lock.signal.aborted);
  });

  it('names the permission that it lacks to find the other nodes, and needs none for a key on this node', async () => {
    const env = { REDIS_URL: urlFor(await cluster.ownerOf('lock:a')) };

    expect(await runJson(['list'], env)).toEqual(failure('cluster'));
    expect(await runJson(['inspect', 'a'], env)).toMatchObject({ code: 0 });
  });

  it('lists the locks of one slot if a balancer leads each connection to another node', async () => {
    await holdAll(await startLocks({ connection: cluster.connection, keyPrefix: '{one}:' }));
    const ports = [(await cluster.ownerOf('{one}')).port];
    const { port } = await otherMaster('{one}');
    const { url } = await startFaultProxy(() => ports.pop() ?? port);

    expect(await runJson(['list', '--prefix', '{one}:', '--url', url])).toMatchObject(ALL_LOCKS);
  });

  it.each(['{a}', '{b}', '{c}'])('lists the keys with the hash tag %s on their node alone', async (tag) => {
    const node = await cluster.ownerOf(tag);
    const single = await startLocks({ connection: node.url });
    const lock = await single.acquire(`${tag}x`, LONG);

    const listed = [];
    for await (const { key } of single.list()) listed.push(key);
    const report = await runJson(['list', tag, '--url', urlFor(node)]);
    await lock.release();

    expect(listed).toContain(lock.key);
    expect(report).toMatchObject({ code: 0, locks: [{ key: lock.key }] });
  });
});

it('the CLI fails for a dead master, and for slots without one, with and without --cluster', async () => {
  const cluster = await startCluster({ replicas: 0 });
  const { nodes } = cluster;
  const [first, second, dead] = nodes as [RedisServer, RedisServer, RedisServer];
  const env = { REDIS_URL: first.url };
  const id = String(await dead.command('CLUSTER', 'MYID'));
  for (const key of KEYS) await (await cluster.ownerOf(`lock:${key}`)).command('SET', `lock:${key}`, 'holder');
  for (const node of nodes) await node.command('CONFIG', 'SET', 'cluster-require-full-coverage', 'no');

  // The two live masters have enough locks for `--limit 1`, but `list` still has to fail for the dead one.
  await dead.kill();
  expect(await runJson(['list', '--limit', '1', '--cluster'], env)).toEqual(failure(`:${dead.port}`));
  expect(await runJson(['jobs'], env)).toEqual(failure(`:${dead.port}`));

  for (const node of [first, second]) await node.command('CLUSTER', 'FORGET', id);
  expect(await runJson(['list'], env)).toEqual(failure('slots'));
  expect(await runJson(['jobs', '--cluster'], env)).toEqual(failure('slots'));
  expect(await runJson(['check', '--cluster'], env)).toMatchObject({ code: 1, ok: false });
});

describe('the CLI through a tunnel to one node of a Cluster', () => {
  let url: string;
  let address: string;

  beforeAll(async () => {
    const cluster = await startCluster({ replicas: 0 });
    const owner = await cluster.ownerOf('lock:a');
    const entry = cluster.nodes.find((node) => node !== owner) as RedisServer;
    const port = await freePort();
    await owner.command('CONFIG', 'SET', 'cluster-announce-port', port);

    url = entry.url;
    address = `${owner.host}:${port}`;
    await eventually(async () => String(await entry.command('CLUSTER', 'NODES')).includes(`${address}@`));
  });

  it.each(['inspect a', 'release a --yes', 'forget a', 'jobs a', 'jobs', 'list', 'check'])(
    '%s names the node that is out of reach, and the tunnel',
    async (line) => {
      const { code, stdout, stderr } = await run([...line.split(' '), '--url', url]);

      expect(code).toBe(line === 'check' ? 1 : 3);
      expect(stdout + stderr).toContain(address);
      expect(stdout + stderr).toContain('tunnel');
    },
  );
});

describe('the CLI on a Cluster of one shard that announces an address where nothing listens', () => {
  let server: RedisServer;
  let locks: RedisLockService;

  beforeAll(async () => {
    server = await startBareCluster(['--cluster-announce-port', `${await freePort()}`]);
    await grant(server, [...LEAST_ACL.server, '+scan']);
    locks = await startLocks({ connection: server.url });
    await holdAll(locks);
  });

  it('lists the locks, also without the permission for CLUSTER', async () => {
    for (const url of [server.url, urlFor(server)]) {
      expect(await runJson(['list', '--url', url])).toMatchObject(ALL_LOCKS);
    }
  });

  it('does not list the locks of database 0 for another database', async () => {
    expect(await runJson(['list', '--url', `${server.url}/3`])).toMatchObject({ code: 3 });
  });

  it('does not warn about the Cluster', async () => {
    expect(await checkRoles('--url', server.url)).toEqual({ code: 0, warnings: 0 });
  });

  it('notifies a holder that uses the node as a single server', async () => {
    const lock = await locks.acquire('x', LONG);

    expect(await run(['release', 'x', '--yes', '--url', server.url])).toMatchObject({ code: 0 });
    await eventually(() => lock.signal.aborted);
  });
});

it('the CLI lists the locks behind a proxy that refuses keys of two slots in one script', async () => {
  const server = await startRedis();
  await holdAll(await startLocks({ connection: server.url }));
  const proxy = await startFaultProxy(server.port);
  proxy.refuse("CROSSSLOT Keys in request don't hash to the same slot", 'return 1\r\n$1\r\n2');

  expect(await runJson(['list', '--url', proxy.url])).toMatchObject(ALL_LOCKS);
});
