import { expect, it } from '@jest/globals';
import type { Finding } from '../../../lib/ops/cli/check/finding.js';
import { STARTS } from '../../chaos/harness/servers/start-topology.js';
import { startBareCluster } from '../../support/bare-cluster.js';
import { startFakeSentinel } from '../../support/fake-sentinel.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startRedis } from '../../support/redis-server.js';
import { run, runJson } from './run-command.js';

const OOM = "OOM command not allowed when used memory > 'maxmemory'.";
const BUSY = 'BUSY Redis is busy running a script.';

/** The remedies of `check`. A busy machine may add one for the round trip, which is left out. */
async function remediesOf(...flags: string[]): Promise<string[]> {
  const { findings } = await runJson(['check', ...flags]);
  return (findings as Finding[]).flatMap(({ check, remedy }) => (check === 'round trip' ? [] : (remedy ?? [])));
}

it.each([
  ['subscribe', OOM, /memory/u],
  ['eval', OOM, /memory/u],
  ['scan', BUSY, /script/u],
])('check blames the state of a server that refuses %s with "%s"', async (command, error, remedy) => {
  const proxy = await startFaultProxy((await startRedis()).port);
  proxy.refuse(error, command);

  expect(await remediesOf('--url', proxy.url)).toEqual([expect.stringMatching(remedy)]);
});

it.each(['subscribe', 'info', 'scan'])('check blames no ACL or proxy for an outage at %s', async (word) => {
  const server = await startRedis();
  const proxy = await startFaultProxy(server.port);
  proxy.onCommand(`\r\n${word}\r\n`, () => proxy.set('black-hole'));

  expect(await remediesOf('--url', proxy.url)).toEqual([expect.stringContaining('running')]);
});

it('check does not advise Sentinels to a user of Sentinels who name a replica', async () => {
  const replica = await startRedis();
  await replica.command('REPLICAOF', '127.0.0.1', (await startRedis()).port);
  const { port } = await startFakeSentinel(replica.port);

  expect(await remediesOf('--sentinel', 'main', '--url', `redis://127.0.0.1:${port}`)).toEqual([
    expect.stringContaining('failover'),
  ]);
});

it('check blames no quarantine if most servers of a new quorum are down', async () => {
  const { connection, nodes } = await STARTS.quorum();
  const stopped = nodes.slice(1);
  for (const node of stopped) await node.kill();

  expect(await remediesOf('--quorum', ...connection.flatMap((url) => ['--url', url]))).toEqual(
    stopped.map(() => expect.stringContaining('running')),
  );
});

it('the CLI advises its flag if a quorum has nodes of a Cluster', async () => {
  const nodes = await Promise.all([startBareCluster(), startBareCluster(), startBareCluster()]);
  const flags = ['--quorum', ...nodes.flatMap(({ url }) => ['--url', url])];

  expect((await run(['inspect', 'a', ...flags])).stderr).toContain('--cluster');
  expect(await remediesOf(...flags)).toEqual(nodes.map(() => expect.stringContaining('--cluster')));
});
