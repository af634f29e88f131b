import { hostname } from 'node:os';
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { STARTS, TOPOLOGIES } from '../../chaos/harness/servers/start-topology.js';
import type { Topology } from '../../chaos/harness/servers/topology.js';
import { eventually } from '../../support/eventually.js';
import { leaveJobRecord } from '../../support/job-records.js';
import { grant, LEAST_ACL, PASSWORD } from '../../support/least-acl.js';
import { run, runJson, startLocks, untilAsked } from './run-command.js';

/** No renewal is due during a test, so a holder only learns of a forced release if the CLI notifies it. */
const LONG = { ttl: 3_600_000 };

const urlOf = ({ port }: { readonly port?: number }): string => `redis://locks:${PASSWORD}@127.0.0.1:${port ?? 0}`;

describe.each(TOPOLOGIES)('the CLI on the topology %s, with the least ACL and +scan', (name) => {
  let topology: Topology;
  let locks: RedisLockService;
  let flags: string[];
  let env: object;

  const allKeys = (): Promise<unknown[]> =>
    Promise.all(topology.nodes.map(async (node) => ((await node.command('KEYS', '*')) as string[]).sort()));

  beforeAll(async () => {
    topology = await STARTS[name](60_000);
    const rules = name === 'cluster' ? LEAST_ACL.cluster : LEAST_ACL.server;
    for (const node of topology.nodes) await grant(node, [...rules, '+scan']);
    locks = await startLocks({ connection: topology.connection });

    const sentinel = topology.connection as { sentinels?: { port: number }[]; name: string; sentinelPassword?: string };
    flags = { single: [], sentinel: ['--sentinel', sentinel.name], cluster: ['--cluster'], quorum: ['--quorum'] }[name];
    env = {
      REDIS_URL: (sentinel.sentinels ?? topology.nodes).map(urlOf).join(' '),
      REDIS_SENTINEL_PASSWORD: sentinel.sentinelPassword,
    };
  });

  it('check passes on each master, and neither it nor list leaves a key', async () => {
    const { code, findings } = await runJson(['check', ...flags], env);
    const passed = (check: string): unknown[] =>
      (findings as { check: string; level: string }[]).filter((each) => each.check === check && each.level === 'ok');

    expect(findings).not.toContainEqual(expect.objectContaining({ level: 'problem' }));
    expect(code).toBe(0);
    expect(passed('locking')).toHaveLength((await topology.masters()).length);
    expect(passed('wake-ups')).toHaveLength((await topology.masters()).length);
    expect(await runJson(['list', ...flags], env)).toEqual({ code: 0, locks: [], isCut: false });
    await eventually(async () => (await allKeys()).flat().length === 0);
  });

  it('shows locks and jobs, and releases a lock so that its holder is notified', async () => {
    const lock = await locks.acquire('order:1', { ...LONG, metadata: 'invoice 7' });
    await locks.acquire('order:2', LONG);
    await leaveJobRecord(locks, 'report', { next: Date.now() - 60_000, state: 'failed' });
    const holder = { host: hostname(), pid: process.pid, metadata: 'invoice 7' };

    expect(await runJson(['list', ...flags], env)).toMatchObject({
      code: 0,
      locks: [{ key: 'order:1', state: 'held', holders: [holder] }, { key: 'order:2' }],
    });
    expect((await run(['inspect', 'order:1', ...flags], env)).stdout).toContain(`pid ${process.pid}`);
    expect((await run(['jobs', ...flags], env)).stdout).toMatch(/report +failed .*worker-1 pid 7 .*overdue by/u);

    expect(await runJson(['release', 'order:1', '--yes', ...flags], env)).toMatchObject({
      code: 0,
      outcome: 'released',
    });
    await eventually(() => lock.signal.aborted);
    expect(lock.signal.reason).toMatchObject({ reason: 'forced' });
    expect(await runJson(['inspect', 'order:1', ...flags], env)).toEqual({ code: 1, lock: null, job: null });
  });

  it('does not release a holder that acquired the lock during the confirmation prompt', async () => {
    const first = await locks.acquire('order:3', LONG);
    const answer = await untilAsked(['release', 'order:3', ...flags], env);
    await first.release();
    await locks.acquire('order:3', LONG);

    expect(await answer('y\n')).toMatchObject({ code: 4, stdout: expect.stringContaining('new holder') });
    expect(await locks.inspect('order:3')).not.toBeNull();
  });
});

it('the CLI lists and releases on a quorum of which one server hangs', async () => {
  const { connection, nodes } = await STARTS.quorum();
  const lock = await (await startLocks({ connection })).acquire('a', LONG);
  const env = { REDIS_URL: connection.join(' ') };
  await eventually(async () => (await Promise.all(nodes.map((node) => node.command('GET', 'lock:a')))).every(Boolean));
  nodes[0]?.freeze();

  expect(await runJson(['list', '--quorum'], env)).toMatchObject({ code: 0, locks: [{ key: 'a' }] });
  expect(await runJson(['release', 'a', '--yes', '--quorum'], env)).toMatchObject({ code: 0 });
  await eventually(() => lock.signal.aborted);
  nodes[0]?.resume();
});

it('the CLI does not call a lock free whose majority includes a server that is down', async () => {
  const { connection, nodes } = await STARTS.quorum();
  await (await startLocks({ connection })).acquire('a', LONG);
  const env = { REDIS_URL: connection.join(' ') };
  await eventually(async () => (await Promise.all(nodes.map((node) => node.command('GET', 'lock:a')))).every(Boolean));
  await nodes[0]?.command('DEL', 'lock:a');
  await nodes[1]?.kill();

  expect(await runJson(['list', '--quorum'], env)).toMatchObject({ code: 0, locks: [{ key: 'a' }] });
  expect(await runJson(['inspect', 'a', '--quorum'], env)).toMatchObject({ code: 0 });
  expect(await runJson(['inspect', 'b', '--quorum'], env)).toMatchObject({ code: 1 });
});

it('the CLI writes nothing to the servers of a quorum that no app has used with its prefix', async () => {
  const { connection, nodes } = await STARTS.quorum();
  const env = { REDIS_URL: connection.join(' ') };

  for (const command of [['list'], ['inspect', 'a'], ['jobs'], ['release', 'a', '--yes']]) {
    await run([...command, '--quorum', '--prefix', 'typo:'], env);

    const keys = await Promise.all(nodes.map((node) => node.command('KEYS', '*')));
    expect({ command, keys }).toEqual({ command, keys: [[], [], []] });
  }
  expect(await runJson(['inspect', 'a', '--quorum', '--prefix', 'typo:'], env)).toEqual({
    code: 1,
    lock: null,
    job: null,
  });
});
